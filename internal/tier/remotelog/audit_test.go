package remotelog

import (
	"context"
	"iter"
	"strings"
	"testing"
	"time"

	"tidemark/internal/objstore"
	"tidemark/internal/tier/layout"
)

func TestAuditReportsShortenedObjects(t *testing.T) {
	for _, suffix := range []string{layout.LogSuffix, layout.IndexesSuffix, layout.ManifestSuffix} {
		story(t, func(w *world) {
			b, _ := w.tiered(audited)
			if suffix != layout.LogSuffix { // only an earlier listing has their sizes
				w.pass(6 * time.Minute)
			}
			key := w.keysWith(suffix)[1]
			whole, _ := objstore.ReadAll(w.t.Context(), w.store, key, 1<<20)
			_ = w.store.Put(w.t.Context(), key, objstore.Bytes(whole[:len(whole)-1]))
			w.pass(11 * time.Minute)
			w.wantFailure(b.partition().Check, objstore.Corrupt, "shortened objects of 1 segment(s) within offsets 10 to 19")
			_ = w.store.Put(w.t.Context(), key, objstore.Bytes(whole))
			w.pass(6 * time.Minute)
			w.want("the failure after a restore", b.partition().Check, nil)
		})
	}
}

// archiving lists the segment at offset 10 as archived.
type archiving struct{ objstore.Store }

func (a archiving) List(ctx context.Context, prefix string) iter.Seq2[objstore.Object, error] {
	return func(yield func(objstore.Object, error) bool) {
		for o, err := range a.Store.List(ctx, prefix) {
			o.Archived = strings.Contains(o.Key, "/00000000000000000010-")
			if !yield(o, err) {
				return
			}
		}
	}
}

func TestAuditReportsArchivedObjects(t *testing.T) {
	story(t, func(w *world) {
		b, _ := w.tiered(audited, func(c *Config) { c.Bucket.Store = archiving{c.Bucket.Store} })
		w.pass(6 * time.Minute)
		w.wantFailure(b.partition().Check, objstore.Archived, "archived objects of 1 segment(s) within offsets 10 to 19")
	})
}
