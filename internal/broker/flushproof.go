package broker

import (
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"sync"

	"tidemark/internal/recovery"
	"tidemark/internal/vfs"
)

// FlushProofFile, in the state directory, is empty, and the proofs of the replicas count only while it is there. An operator
// deletes it after restoring a snapshot. Release 0.7 lists its own proofs in it. It does not replay the write-ahead log, so
// it must find none.
const FlushProofFile = "flushed-replicas"

// proofWorkers is how many proofs change concurrently, so that the file system combines their syncs.
const proofWorkers = 32

// flushProofs decides which replicas have the proof that they have acknowledged only durable records. After a crash those
// remain electable. The topic's configuration alone proves nothing, since flush.messages may have changed after the records
// were lost. A replica gets its proof after a sync while it is in the ISR, and loses it before it stops syncing on
// acknowledgement. The log stores it (commitlog/walmark.go).
type flushProofs struct {
	b    *Broker
	kick chan struct{}
	// trusted: FlushProofFile was in order at startup, and the logs are still being loaded. Guarded by Broker.apply.
	trusted bool
	mu      struct {
		sync.Mutex
		waiting map[*hosted]struct{}
	}
}

func openFlushProofs(b *Broker) *flushProofs {
	f := &flushProofs{b: b, kick: make(chan struct{}, 1)}
	f.mu.waiting = map[*hosted]struct{}{}
	if b.cfg.StateDir != "" {
		e, err := b.cfg.FS.Stat(f.path())
		f.trusted = err == nil && e.Size == 0
	}
	return f
}

func (f *flushProofs) path() string { return filepath.Join(f.b.cfg.StateDir, FlushProofFile) }

// proves reports whether a replica that is being loaded has a proof from a process that crashed. A directory that was closed
// cleanly may be an old copy, which the broker epoch reveals.
func (f *flushProofs) proves(h *hosted) bool {
	return f.trusted && !h.Dir().WasClosedCleanly() && h.P.Log().HasProof()
}

// loaded revokes the proofs that no longer hold, before any replica takes a role.
func (f *flushProofs) loaded(all []*hosted) {
	forEachConcurrently(slices.DeleteFunc(slices.Clone(all), func(h *hosted) bool {
		return f.trusted && h.P.Log().HasProof() && h.recovery.Proof() != recovery.NoProof && h.P.Settings().FlushOnAck
	}), (*hosted).RevokeProof)
	if !f.trusted && f.b.cfg.StateDir != "" {
		f.resetFile()
	}
	f.trusted = false
}

func (f *flushProofs) resetFile() {
	cfg := &f.b.cfg
	if vfs.WriteFileAtomic(vfs.WithoutReserve(cfg.FS), f.path(), nil) == nil { // a full disk must not stall the startup
		return
	}
	err := cfg.FS.Remove(f.path()) // no proof is always safe
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		err = cfg.FS.SyncDir(cfg.StateDir)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cfg.Log.Error("cannot reset the list of flushed replicas; delete it before the next startup", "file", f.path(), "error", err)
	}
}

// grant gives a replica its proof in the background, if it qualifies.
func (f *flushProofs) grant(h *hosted) {
	qualifies := h.P.Settings().FlushOnAck && h.recovery.InSync() && !h.lacksRecords()
	if !qualifies || f.b.cfg.StateDir == "" || h.P.Log().HasProof() {
		return
	}
	h.proofDue.Store(true)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.waiting[h] = struct{}{}
	select {
	case f.kick <- struct{}{}:
	default:
	}
}

// holders returns those of the replicas that have a proof, or are about to get one.
func (f *flushProofs) holders(replicas []*hosted) (out []*hosted) {
	for _, h := range replicas {
		if h.proofDue.Load() || h.P.Log().HasProof() {
			out = append(out, h)
		}
	}
	return out
}

// revoke durably takes the proofs of the replicas.
func (f *flushProofs) revoke(replicas []*hosted) {
	forEachConcurrently(replicas, func(h *hosted) {
		h.proofDue.Store(false) // first: a running grant checks it under the lock that RevokeProof takes
		h.RevokeProof()
	})
}

func (f *flushProofs) run() {
	for {
		select {
		case <-f.b.ctx.Done():
			return
		case <-f.kick:
		}
		f.mu.Lock()
		waiting := slices.Collect(maps.Keys(f.mu.waiting))
		clear(f.mu.waiting)
		f.mu.Unlock()
		forEachConcurrently(waiting, func(h *hosted) {
			if f.b.ctx.Err() == nil {
				h.GrantProof(h.proofDue.Load)
			}
		})
	}
}

func forEachConcurrently(replicas []*hosted, do func(*hosted)) {
	var wg sync.WaitGroup
	work := make(chan *hosted)
	for range min(len(replicas), proofWorkers) {
		wg.Go(func() {
			for h := range work {
				do(h)
			}
		})
	}
	for _, h := range replicas {
		work <- h
	}
	close(work)
	wg.Wait()
}
