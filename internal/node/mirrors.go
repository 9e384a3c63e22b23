package node

import (
	"context"
	"time"

	"tidemark/internal/mirror"
	"tidemark/internal/mirror/mirrorfetch"
)

// openMirrors starts nothing until this broker leads a mirror topic.
func (b *brokers) openMirrors(o Options) *mirrorfetch.Mirrors {
	reports := b.channel("mirror-reports")
	b.sourceMemory = mirrorfetch.NewMemory(b.budget.MirrorSources)
	return mirrorfetch.New(mirrorfetch.Config{
		Source: b.cfg.MirrorPeer, Memory: b.sourceMemory, Now: time.Now, Log: o.Log.With("logger", "mirror"),
		Report: func(ctx context.Context, all []mirror.Report) error {
			return reports.ReportMirrors(ctx, b.cfg.NodeID, b.lifecycle.Epoch(), all)
		},
	})
}
