package immutable

import (
	"maps"
	"math/rand/v2"
	"testing"
)

func TestVersionsAgreeWithBuiltInMaps(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var m Map[int, int]
	want := map[int]int{}
	for range 300 {
		old, wantOld, changes := m, maps.Clone(want), 1+r.IntN(10)
		for range changes {
			if key := r.IntN(1000); r.IntN(3) == 0 {
				m = m.Without(key)
				delete(want, key)
			} else {
				want[key] = 1 + r.IntN(9)
				m = m.With(key, want[key])
			}
		}
		if !maps.Equal(maps.Collect(m.All()), want) || !maps.Equal(maps.Collect(old.All()), wantOld) || m.Len() != len(want) {
			t.Fatal("a version has the wrong entries")
		}
		unshared := maps.Collect(m.Unshared(old))
		if len(unshared) > changes*(leafMax+1) {
			t.Fatalf("%d entries are unshared after %d changes", len(unshared), changes)
		}
		for key := range 1000 {
			if m.Get(key) != want[key] || want[key] != wantOld[key] && unshared[key] != want[key] {
				t.Fatalf("key %d has %d, unshared %d, want %d", key, m.Get(key), unshared[key], want[key])
			}
		}
	}
	for key := range want {
		m = m.Without(key)
	}
	if m != (Map[int, int]{}) {
		t.Error("an empty map keeps nodes")
	}
}

func TestEqualHashes(t *testing.T) {
	var n *node[int, int]
	for key := range 3 * leafMax {
		n = n.replace(0, nil, &entry[int, int]{hash: 7, key: key})
	}
	for key := range 3 * leafMax {
		if e := n.find(7, key); e == nil || e.key != key {
			t.Errorf("key %d: %v", key, e)
		}
	}
}
