package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

const (
	switchDistance = 60 // ms
	fencedName     = "from the fence to a writable standby, s"
)

// mirrorSwitch runs the command next to the standby, so its requests to the source cross the link, as the mirror's do.
func mirrorSwitch(ctx context.Context, m *mirrored) (metrics, error) {
	tp := topic("switch", m.opt.mirrorPartitions, 1)
	if err := m.mirror(ctx, tp, 3); err != nil {
		return nil, err
	}
	if err := errors.Join(writeToEach(ctx, m.source, tp, false), pause(ctx, settle)); err != nil {
		return nil, err
	}
	began := time.Now()
	out, err := m.output(ctx, "switch", tp.Name, "--yes", "-o", "json")
	if err != nil {
		return nil, err
	}
	elapsed := time.Since(began)
	var result struct{ Plan struct{ FencedMs float64 } }
	if err := json.Unmarshal(out, &result); err != nil || result.Plan.FencedMs <= 0 {
		return nil, errors.Join(err, fmt.Errorf("the switch reports no duration: %s", out))
	}
	err = writeToEach(ctx, m.destination, tp, false)
	return metrics{{fencedName, result.Plan.FencedMs / 1000}, {"the command, s", elapsed.Seconds()}}, err
}
