package backup

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// Retention says which backups a prune keeps. A backup is kept if any rule keeps it.
type Retention struct {
	Last int // the newest complete backups; at least one is always kept
	// Within counts back from the newest backup, so that a wrong clock or a stopped schedule expires nothing.
	Within time.Duration
	// Grace is the longest time for which a running backup writes nothing.
	Grace            time.Duration
	DeleteLastCopies bool
}

// DefaultGrace is the usual Retention.Grace.
const DefaultGrace = 24 * time.Hour

// keeper applies a Retention to backups, from the newest to the oldest.
type keeper struct {
	Retention
	location  Location
	load      Load
	inventory inventory
	now       time.Time
	read      bool // false trusts every chunk that is present

	newest    time.Time
	complete  map[string]int    // by scope
	partial   map[string]int    // by scope
	copied    map[origin]bool   // partitions with an intact copy that is kept
	pointedTo map[string]string // backups that are the Earlier of a partition's last copy
	corrupt   map[string]bool   // backups with a last copy that is not intact
	verified  sync.Map          // by chunk key: whether it is intact

	// A run continues each topic from the newest backup that it finds, and is invisible until its first checkpoint.
	// Runs that started within Grace cannot go back past these.
	settledTopics  map[string]bool
	settledCluster bool
}

// byPolicy returns which of the operator's rules keeps a finished backup, or "". Only backups that cover as much
// count against it, so a selective or partial one never displaces a complete one.
func (k *keeper) byPolicy(m *Manifest) string {
	const everything = ""
	scope := everything
	switch {
	case !m.wholeCluster():
		scope = fmt.Sprint(m.summary().Topics, m.skipped())
	case m.skipped() != Skip{}:
		scope = fmt.Sprint(m.skipped())
	}
	newer := k.complete[scope]
	if scope != everything {
		newer += k.complete[everything]
	}
	if m.Partial {
		newer += k.partial[scope]
		k.partial[scope]++
	} else {
		k.complete[scope]++
	}
	if k.newest.IsZero() {
		k.newest = m.Started
	}
	switch age := min(k.newest.Sub(m.Started), k.now.Sub(m.Started)); {
	case newer == 0:
		return "the newest of its scope"
	case newer < k.Last:
		return "--keep-last"
	case k.Within > 0 && age <= k.Within:
		return "--keep-within"
	}
	return ""
}

// asLastCopy returns a partition of which m has the last records, or "". It reads those copies, because a corrupt one
// must not displace an intact one.
func (k *keeper) asLastCopy(ctx context.Context, m *Manifest) (why string, err error) {
	if k.DeleteLastCopies {
		return "", nil
	}
	type job struct {
		origin
		chunks []Chunk
	}
	var jobs []job
	why = k.pointedTo[m.ID]
	for _, t := range m.Topics {
		for i, p := range t.Partitions {
			o := origin{t.ID, int32(i)}
			if k.copied[o] || p.failed() {
				continue
			}
			if p.Earlier != nil {
				k.pointedTo[p.Earlier.Backup] = fmt.Sprintf("the last copy of %s-%d before it was emptied", t.Name, i)
			}
			if p.records() > 0 {
				why, jobs = fmt.Sprintf("the last copy of %s-%d", t.Name, i), append(jobs, job{o, p.Chunks})
			}
		}
	}
	var mu sync.Mutex
	return why, each(ctx, k.location, k.load, jobs, func(ctx context.Context, r *reader, j job) error {
		intact, err := k.intact(ctx, r, j.origin, j.chunks)
		mu.Lock()
		defer mu.Unlock()
		k.copied[j.origin], k.corrupt[m.ID] = intact, k.corrupt[m.ID] || !intact
		return err
	})
}

func (k *keeper) intact(ctx context.Context, r *reader, o origin, chunks []Chunk) (bool, error) {
	if k.inventory.usable(chunks) != nil {
		return false, nil
	}
	if !k.read {
		return true, nil
	}
	for _, c := range chunks {
		good, known := k.verified.Load(c.Key)
		if !known {
			_, err := r.read(ctx, o, c)
			if err != nil && !errors.Is(err, ErrCorrupt) {
				return false, err
			}
			good = err == nil
			k.verified.Store(c.Key, good)
			if err := k.load.Meter.advance(ctx, 0, c.Size); err != nil {
				return false, err
			}
		}
		if !good.(bool) {
			return false, nil
		}
	}
	return true, nil
}

func (k *keeper) recent(written time.Time) bool { return k.Grace > 0 && k.now.Sub(written) < k.Grace }

// continuable returns the chunks of m that a running backup may reuse, although it has not listed them in a checkpoint yet.
func (k *keeper) continuable(m *Manifest, written time.Time) (chunks []Chunk) {
	for _, t := range m.Topics {
		if k.settledCluster || k.settledTopics[t.Name] {
			continue
		}
		for _, p := range t.Partitions {
			chunks = append(chunks, p.Chunks...)
		}
		k.settledTopics[t.Name] = m.finished() && !k.recent(written)
	}
	if m.finished() && m.wholeCluster() && !k.recent(written) {
		k.settledCluster = true
	}
	return chunks
}
