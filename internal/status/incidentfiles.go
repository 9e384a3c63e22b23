package status

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"tidemark/internal/diagnosis/incident"
	"tidemark/internal/environ"
	"tidemark/internal/vfs"
)

const (
	incidentArchive, incidentCurrent = "incidents.jsonl", "incidents-current.jsonl"
	// saveInterval is the least time between two writes, unless an incident has begun or ended.
	saveInterval = 10 * time.Second
	// closePatience keeps a stalled disk from delaying the exit.
	closePatience = time.Second
)

// incidentFiles stores the history in the background. A failure is reported, and stops nothing. Safe for concurrent use.
type incidentFiles struct {
	env     environ.Env
	dir     string // "" stores nothing
	cluster string
	log     *slog.Logger

	writing  chan struct{} // semaphore
	archived string        // History.ArchiveKey of the archive on disk; guarded by writing

	mu       sync.Mutex
	snapshot func() incident.History // nil unless a write is pending
	timer    *time.Timer
	written  time.Time
	lost     []string // at startup
	failure  error    // of the latest write
}

func openIncidentFiles(env environ.Env, dir, cluster string, log *slog.Logger) (*incidentFiles, incident.History) {
	f := &incidentFiles{env: env, dir: dir, cluster: cluster, log: log, writing: make(chan struct{}, 1)}
	if dir == "" {
		return f, incident.History{}
	}
	h, archiveIntact, currentIntact := incident.Decode(f.read(incidentArchive), f.read(incidentCurrent))
	f.archived = h.ArchiveKey()
	if !archiveIntact {
		f.reportLoss(incidentArchive)
		f.archived = "invalid"
	}
	if !currentIntact {
		f.reportLoss(incidentCurrent)
	}
	return f, h
}

// read returns nil only for a missing file, or one of another cluster.
func (f *incidentFiles) read(name string) []byte {
	file, err := f.env.ReadOnly().Open(filepath.Join(f.dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return []byte{}
	}
	defer file.Close()
	text, _ := io.ReadAll(io.NewSectionReader(file, 0, incident.FileMax)) // Decode notices what is missing
	if incident.OfAnotherCluster(text, f.cluster) {
		return nil
	}
	return text
}

func (f *incidentFiles) reportLoss(name string) {
	path := filepath.Join(f.dir, name)
	f.log.Warn("the incident history is missing or unreadable in part; the node keeps the rest, and copies what other nodes have",
		"file", path)
	f.lost = append(f.lost, fmt.Sprintf("incidents that only %s had: the file was missing or unreadable in part at startup", path))
}

func (f *incidentFiles) problems() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failure != nil {
		return append(slices.Clone(f.lost), "this node cannot store incidents: "+f.failure.Error())
	}
	return f.lost
}

// save has the result of snapshot written, immediately if urgent.
func (f *incidentFiles) save(snapshot func() incident.History, urgent bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.dir == "" {
		return
	}
	delay := time.Until(f.written.Add(saveInterval))
	if urgent {
		delay = 0
	}
	switch pending := f.snapshot != nil; {
	case !pending:
		f.timer = time.AfterFunc(delay, f.flush)
	case urgent && f.timer.Stop(): // otherwise flush is waiting for the disk, and will take the latest snapshot
		f.timer.Reset(0)
	}
	f.snapshot = snapshot
}

func (f *incidentFiles) flush() {
	f.writing <- struct{}{}
	defer func() { <-f.writing }()
	f.mu.Lock()
	snapshot := f.snapshot
	f.snapshot, f.written = nil, time.Now()
	dir := f.dir
	f.mu.Unlock()
	if snapshot == nil || dir == "" {
		return
	}
	err := f.write(dir, snapshot())
	f.mu.Lock()
	defer f.mu.Unlock()
	if err != nil && f.failure == nil {
		f.log.Warn("cannot store the incident history; other nodes keep their copies", "error", err)
	}
	f.failure = err
}

func (f *incidentFiles) write(dir string, h incident.History) error {
	h.Cluster = f.cluster
	if key := h.ArchiveKey(); key != f.archived {
		if err := vfs.WriteFileAtomic(f.env.FS(), filepath.Join(dir, incidentArchive), h.EncodeArchive()); err != nil {
			return err
		}
		f.archived = key
	}
	return vfs.WriteFileAtomic(f.env.FS(), filepath.Join(dir, incidentCurrent), h.EncodeCurrent())
}

// close writes what is pending. No write begins after it has returned.
func (f *incidentFiles) close() {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f.flush()
		f.stop()
		f.flush() // waits for a write that began in between
	}()
	select {
	case <-done:
	case <-time.After(closePatience):
		f.stop()
	}
}

func (f *incidentFiles) stop() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dir = ""
}
