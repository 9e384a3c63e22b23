package layout

import (
	"bytes"
	"context"
	"strings"

	"tidemark/internal/model"
	"tidemark/internal/objstore"
	"tidemark/internal/tier"
)

// PageObjects is how many objects S3 lists in one request.
const PageObjects = 1000

// Missing lists the store, and returns the expected segments that lack an object or have an empty one. The segments belong to
// one topic, and must have been finished before the call. One may expire meanwhile, so the caller checks its state afterwards.
// pace, unless nil, is called before each page of a listing.
func (b Bucket) Missing(ctx context.Context, expected map[tier.Partition][]tier.Segment, pace func()) (map[model.UUID]bool, error) {
	folders := map[string]map[string]model.UUID{}
	for p, segments := range expected {
		for _, s := range segments {
			name := string(b.Name(p, s))
			folder := parentFolder(name)
			if len(expected) > 1 && 3*len(segments) < PageObjects { // small partitions share the pages of their topic
				folder = parentFolder(folder)
			}
			if folders[folder] == nil {
				folders[folder] = map[string]model.UUID{}
			}
			folders[folder][name+ManifestSuffix], folders[folder][name+IndexesSuffix] = s.ID, s.ID
			if s.Size > 0 {
				folders[folder][name+LogSuffix] = s.ID
			}
		}
	}
	if pace == nil {
		pace = func() {}
	}
	missing := map[model.UUID]bool{}
	for folder, unseen := range folders {
		pace()
		listed := 0
		for o, err := range b.Store.List(ctx, folder) {
			if err != nil {
				return nil, err
			}
			if o.Size > 0 {
				delete(unseen, o.Key)
			}
			listed++
			if listed%PageObjects == 0 {
				pace()
			}
		}
		for _, id := range unseen {
			missing[id] = true
		}
	}
	return missing, nil
}

func parentFolder(key string) string {
	return key[:strings.LastIndex(strings.TrimSuffix(key, "/"), "/")+1]
}

// Probe proves with two small reads that a segment's .log and .indexes objects are readable up to their ends.
// It reports whether the stored log ends with the bytes of tail.
func (b Bucket) Probe(ctx context.Context, m *Manifest, tail []byte) (matches bool, err error) {
	log, indexes := m.StoredBytes()
	read := func(suffix string, size, n int64) ([]byte, error) {
		p := make([]byte, min(size, n))
		return p, objstore.ReadRange(ctx, b.Store, string(m.Name)+suffix, size-int64(len(p)), p)
	}
	if _, err := read(IndexesSuffix, indexes, 1); err != nil {
		return false, err
	}
	got, err := read(LogSuffix, log, max(int64(len(tail)), 1))
	return err == nil && bytes.Equal(got, tail), err
}
