// Package immutable provides a map whose versions share memory, so that a change copies only a few nodes.
package immutable

import (
	"cmp"
	"hash/maphash"
	"iter"
	"slices"
)

// Map is a hash trie that is never modified, and so is safe for concurrent use. The zero value is empty.
// Two Maps are == if they are the same version. As with a built-in map, the order of iteration is unspecified.
type Map[K comparable, V any] struct {
	root *node[K, V]
	size int
}

const (
	levelBits = 4
	fanout    = 1 << levelBits
	hashBits  = 64
	leafMax   = 4
)

// seed is random, so that clients cannot choose keys that collide.
var seed = maphash.MakeSeed()

// node is a branch or a leaf. A nil node is an empty leaf.
type node[K comparable, V any] struct {
	children *[fanout]*node[K, V] // nil in a leaf
	entries  []*entry[K, V]       // sorted by hash
}

type entry[K comparable, V any] struct {
	hash  uint64
	key   K
	value V
}

// Len returns the number of entries.
func (m Map[K, V]) Len() int { return m.size }

// Get returns the value of a key, or the zero value.
func (m Map[K, V]) Get(key K) (value V) {
	if m.root != nil {
		if e := m.root.find(maphash.Comparable(seed, key), key); e != nil {
			return e.value
		}
	}
	return value
}

// With returns a map in which key has that value.
func (m Map[K, V]) With(key K, value V) Map[K, V] {
	hash := maphash.Comparable(seed, key)
	old := m.root.find(hash, key)
	if old == nil {
		m.size++
	}
	m.root = m.root.replace(0, old, &entry[K, V]{hash, key, value})
	return m
}

// Without returns a map that lacks key.
func (m Map[K, V]) Without(key K) Map[K, V] {
	if old := m.root.find(maphash.Comparable(seed, key), key); old != nil {
		m.root, m.size = m.root.replace(0, old, nil), m.size-1
	}
	return m
}

// All yields the entries.
func (m Map[K, V]) All() iter.Seq2[K, V] { return m.Unshared(Map[K, V]{}) }

// Unshared yields every entry of m that other lacks or has with another value, and possibly others. If one map
// derives from the other, their number follows the changes between them.
func (m Map[K, V]) Unshared(other Map[K, V]) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) { m.root.walk(other.root, yield) }
}

func (n *node[K, V]) find(hash uint64, key K) *entry[K, V] {
	for rest := hash; n != nil && n.children != nil; rest >>= levelBits {
		n = n.children[rest%fanout]
	}
	if n == nil {
		return nil
	}
	for _, e := range n.entries {
		if e.hash == hash && e.key == key {
			return e
		}
	}
	return nil
}

// replace returns a copy of n without old and with next, which have the same key. One of them may be nil.
// The levels above n have used shift bits of the hash.
func (n *node[K, V]) replace(shift int, old, next *entry[K, V]) *node[K, V] {
	if n != nil && n.children != nil {
		children, i := *n.children, cmp.Or(old, next).hash>>shift%fanout
		children[i] = children[i].replace(shift+levelBits, old, next)
		if children == [fanout]*node[K, V]{} {
			return nil
		}
		return &node[K, V]{children: &children}
	}
	var entries []*entry[K, V]
	if n != nil {
		entries = n.entries
	}
	entries = slices.Concat(entries, []*entry[K, V]{next})
	entries = slices.DeleteFunc(entries, func(e *entry[K, V]) bool { return e == nil || e == old })
	slices.SortFunc(entries, func(a, b *entry[K, V]) int { return cmp.Compare(a.hash, b.hash) })
	return newNode(shift, entries)
}

func newNode[K comparable, V any](shift int, entries []*entry[K, V]) *node[K, V] {
	switch {
	case len(entries) == 0:
		return nil
	case len(entries) <= leafMax || shift == hashBits:
		return &node[K, V]{entries: entries}
	}
	var children [fanout]*node[K, V]
	for _, e := range entries {
		i := e.hash >> shift % fanout
		children[i] = children[i].replace(shift+levelBits, nil, e)
	}
	return &node[K, V]{children: &children}
}

// walk skips the subtrees that n shares with other. It returns false if yield did.
func (n *node[K, V]) walk(other *node[K, V], yield func(K, V) bool) bool {
	if n == nil || n == other {
		return true
	}
	for _, e := range n.entries {
		if !yield(e.key, e.value) {
			return false
		}
	}
	if n.children == nil {
		return true
	}
	for i, child := range n.children {
		var counterpart *node[K, V]
		if other != nil && other.children != nil {
			counterpart = other.children[i]
		}
		if !child.walk(counterpart, yield) {
			return false
		}
	}
	return true
}
