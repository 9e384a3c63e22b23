package tier

import (
	"testing"

	"tidemark/internal/model"
)

func TestCopyBackStart(t *testing.T) {
	expired, second, third := seg(1, 0, 10, DeleteFinished), seg(2, 10, 20, CopyFinished), seg(3, 20, 30, CopyFinished)
	for name, c := range map[string]struct {
		segments   []Segment
		localStart model.Offset
		cutoff     Cutoff
		want       model.Offset
	}{
		"expired":              {[]Segment{expired, second, third}, 30, 0, 10},
		"expired, but local":   {[]Segment{expired, second, third}, 5, 0, 5},
		"uploaded again":       {[]Segment{expired, seg(4, 0, 10, CopyFinished), second, third}, 30, 0, 0},
		"lost metadata":        {[]Segment{second, third}, 30, 0, 0},
		"expired, then a hole": {[]Segment{expired, third}, 30, 0, 10},
		"purged":               {[]Segment{expired, second, third}, 30, 1, 0},
	} {
		log := Log{Epochs: []Epoch{{0, 0}}, LocalStart: c.localStart, End: 40, Cutoff: c.cutoff}
		if got := index(c.segments...).Lineage(log).CopyBackStart(); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
