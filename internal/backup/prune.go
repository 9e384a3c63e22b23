package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Prune is a validated deletion of backups. Nothing has been changed yet.
type Prune struct {
	Backups []PrunedBackup `json:"backups"` // oldest first
	Files   int            `json:"files"`   // chunks that no kept backup uses
	Bytes   int64          `json:"bytes"`

	location Location
	seen     map[entry]bool
	unused   inventory
	corrupt  []string // chunks that failed their checksum
}

// PrunedBackup is the decision about one backup.
type PrunedBackup struct {
	ID      string `json:"id"`
	State   string `json:"state"`
	Delete  bool   `json:"delete"`
	Reason  string `json:"reason,omitempty"` // why it is kept
	Corrupt bool   `json:"corrupt,omitempty"`
}

var chunkFile = regexp.MustCompile(`^` + chunkDir + `(` + idPattern + `)/\d+\.chunk(\` + corruptSuffix + `)?$`)

// PlanPrune decides which backups and chunks to delete. It fails if a manifest is unreadable, because its chunks are unknown.
func (l Location) PlanPrune(ctx context.Context, r Retention, load Load, now time.Time) (*Prune, error) {
	// Reading the last copies can only keep more, so it is needed only if something would be deleted.
	p, err := l.planPrune(ctx, &keeper{Retention: r, location: l, load: load, now: now})
	if err != nil || !slices.ContainsFunc(p.Backups, func(b PrunedBackup) bool { return b.Delete }) {
		return p, err
	}
	load.Meter.begin("verifying the last copies", 0)
	return l.planPrune(ctx, &keeper{Retention: r, location: l, load: load, now: now, read: true})
}

func (l Location) planPrune(ctx context.Context, k *keeper) (*Prune, error) {
	// A run writes its checkpoint before its first chunk, so the entries that are listed later cover these files.
	inv, written, err := l.listFiles(ctx)
	if err != nil {
		return nil, err
	}
	k.inventory, k.complete, k.partial, k.copied = inv, map[string]int{}, map[string]int{}, map[origin]bool{}
	k.pointedTo, k.settledTopics, k.corrupt = map[string]string{}, map[string]bool{}, map[string]bool{}
	p := &Prune{location: l, seen: map[entry]bool{}, unused: maps.Clone(inv)}
	deleted, running := map[string]bool{}, map[string]bool{}
	err = p.visitUnseen(ctx, func(m *Manifest) error {
		last := written[m.ID]
		if last.Before(m.Started) {
			last = m.Started
		}
		why, err := p.reasonToKeep(ctx, k, m, last)
		if why != "" {
			p.keepChunks(m)
		}
		deleted[m.ID], running[m.ID] = why == "", why != "" && !m.finished()
		p.Backups = append(p.Backups, PrunedBackup{m.ID, m.summary().State, why == "", why, k.corrupt[m.ID]})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("nothing was deleted: %w", err)
	}
	if k.newest.IsZero() {
		return nil, fmt.Errorf("%s has no complete or partial backup; nothing was deleted", l.Store)
	}
	for key, intact := range k.verified.Range {
		if !intact.(bool) {
			p.corrupt = append(p.corrupt, key.(string))
		}
	}
	slices.Reverse(p.Backups)
	for key, size := range p.unused {
		run := chunkFile.FindStringSubmatch(key)[1]
		if running[run] || !deleted[run] && k.recent(written[run]) {
			delete(p.unused, key)
			continue
		}
		p.Files, p.Bytes = p.Files+1, p.Bytes+size
	}
	return p, nil
}

func (p *Prune) reasonToKeep(ctx context.Context, k *keeper, m *Manifest, written time.Time) (why string, err error) {
	if m.finished() {
		why, err = k.asLastCopy(ctx, m)
		why = cmp.Or(k.byPolicy(m), why)
	} else if k.recent(written) || k.newest.IsZero() {
		why = "it may still be running"
	}
	for _, c := range k.continuable(m, written) {
		if _, onlyHere := p.unused[c.Key]; onlyHere {
			why = cmp.Or(why, "a running backup may continue it")
		}
	}
	return why, err
}

// listFiles returns the chunks, and when each run last wrote a file. Other files in the location are never touched.
func (l Location) listFiles(ctx context.Context) (inventory, map[string]time.Time, error) {
	inv, written := inventory{}, map[string]time.Time{}
	for _, dir := range []string{chunkDir, manifestDir} {
		for o, err := range l.Store.List(ctx, dir) {
			if err != nil {
				return nil, nil, err
			}
			run, _, _ := strings.Cut(strings.TrimPrefix(o.Key, manifestDir), ".")
			if match := chunkFile.FindStringSubmatch(o.Key); match != nil {
				run, inv[o.Key] = match[1], o.Size
			}
			if o.Modified.After(written[run]) {
				written[run] = o.Modified
			}
		}
	}
	return inv, written, nil
}

// visitUnseen loads each backup and checkpoint that the prune has not seen yet, newest first.
func (p *Prune) visitUnseen(ctx context.Context, visit func(*Manifest) error) error {
	all, err := p.location.entries(ctx)
	if err != nil {
		return err
	}
	for _, e := range all {
		if p.seen[e] {
			continue
		}
		p.seen[e] = true
		m, err := p.location.load(ctx, e)
		if !e.complete && errors.Is(err, ErrCorrupt) {
			if completed, again := p.location.load(ctx, entry{e.id, true}); again == nil {
				m, err = completed, nil
			}
		}
		if errors.Is(err, ErrCorrupt) {
			return fmt.Errorf("%w; its chunks are unknown, so repair or remove %s", err, e.key())
		}
		if err == nil {
			err = visit(m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *Prune) keepChunks(m *Manifest) {
	for _, t := range m.Topics {
		for _, part := range t.Partitions {
			for _, c := range part.Chunks {
				delete(p.unused, c.Key)
				delete(p.unused, c.Key+corruptSuffix)
			}
		}
	}
}

// Apply deletes the backups, and then the chunks (invariant 9). After an interruption, a new plan finishes the work.
func (p *Prune) Apply(ctx context.Context) error {
	if err := p.apply(ctx); err != nil {
		return fmt.Errorf("the prune is incomplete; run the command again to finish: %w", err)
	}
	return nil
}

func (p *Prune) apply(ctx context.Context) error {
	l := p.location
	remove := func(ctx context.Context, _ *reader, key string) error {
		return retryStore(ctx, func() error { return l.Store.Delete(ctx, key) })
	}
	if err := p.checkKept(ctx); err != nil {
		return err
	}
	for _, key := range p.corrupt { // so that the next backup copies the partition again
		if err := l.put(ctx, key+corruptSuffix, nil); err != nil {
			return err
		}
	}
	for _, b := range p.Backups {
		if !b.Delete {
			continue
		}
		// A leftover checkpoint goes first, or it would appear as an interrupted backup.
		err := remove(ctx, nil, entry{id: b.ID}.key())
		if err == nil && b.State == Complete {
			err = remove(ctx, nil, entry{b.ID, true}.key())
		}
		if err != nil {
			return err
		}
		delete(p.seen, entry{id: b.ID})
	}
	// Backups may have started or completed since the plan was made. One listing can miss a run that replaces its
	// checkpoint by its manifest meanwhile.
	for range 2 {
		if err := p.visitUnseen(ctx, func(m *Manifest) error { p.keepChunks(m); return nil }); err != nil {
			return err
		}
	}
	return each(ctx, l, requests, slices.Sorted(maps.Keys(p.unused)), remove)
}

// checkKept fails if a backup on which the plan relies is gone, as after a prune with another policy.
func (p *Prune) checkKept(ctx context.Context) error {
	all, err := p.location.entries(ctx)
	if err != nil {
		return err
	}
	for _, b := range p.Backups {
		if !b.Delete && b.State != Incomplete && !slices.Contains(all, entry{b.ID, b.State == Complete}) {
			return fmt.Errorf("backup %s was deleted since the plan was made", b.ID)
		}
	}
	return nil
}
