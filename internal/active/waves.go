package active

import (
	"context"
	"time"

	"tidemark/internal/controller"
)

// pacingMax is how long after its arrival a request for maintenance mode waits for paced waves. The CLI waits
// 10 s for the response, and the request's broker forwards no other meanwhile.
const pacingMax = 7 * time.Second

// awaitWaves returns when demoted brokers have lost every leadership that has a successor.
func (c *Controller) awaitWaves(ctx context.Context, arrived time.Time) error {
	for {
		pending, err := c.enqueue(ctx, &controller.WavesPending{SkipPause: c.now().Sub(arrived) >= pacingMax})
		if err != nil || !pending.(bool) {
			return err
		}
		if !c.rest(observePoll) {
			return ErrNotController
		}
	}
}
