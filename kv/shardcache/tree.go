package shardcache

import (
	"bytes"
	"encoding/binary"

	"github.com/dejaq/fasti/kv/keys"
)

// A search in a large tree spends its time waiting for memory. General-purpose B-trees follow a
// pointer for each comparison. This one compares integers that lie next to each other in the node,
// and reads a key only to break a tie.

const (
	// fanout is the most items in a node. A node with fewer than fanout/4 is merged if possible.
	fanout = 64
	// maxPrefix bounds the bytes that a node skips because all its keys share them.
	maxPrefix = 40
)

// tree is a B+tree of the keys of one kind in one shard, so they agree up to keys.RowOffset. Keys
// have no suffix. A pointer to an item is valid until the next insert or remove.
type tree struct {
	root  *node
	count int
}

// node is a leaf, or an inner node whose item i has a key that is at or below all keys of child i,
// and above all keys of child i-1.
type node struct {
	count    int
	children *[fanout]*node // nil in a leaf
	// All keys have prefix[:skip] after keys.RowOffset, and heads has the eight bytes that follow.
	skip   int
	prefix [maxPrefix]byte
	heads  [fanout]uint64
	items  [fanout]item
}

func newTree() *tree { return &tree{root: new(node)} }

func (n *node) head(key []byte) uint64 {
	rest := key[keys.RowOffset+n.skip:]
	if len(rest) >= 8 {
		return binary.BigEndian.Uint64(rest)
	}
	var padded [8]byte
	copy(padded[:], rest)
	return binary.BigEndian.Uint64(padded[:])
}

// comparePrefix returns 0 if a key has the node's prefix, and otherwise compares it with all keys.
func (n *node) comparePrefix(key []byte) int {
	rest := key[keys.RowOffset:]
	return bytes.Compare(rest[:min(len(rest), n.skip)], n.prefix[:n.skip])
}

// search returns the position of the first item at or above a key, and whether that has the key.
func (n *node) search(key []byte) (i int, found bool) {
	switch c := n.comparePrefix(key); {
	case c < 0:
		return 0, false
	case c > 0:
		return n.count, false
	}
	// A linear search lets the processor fetch all heads at once.
	head, heads := n.head(key), n.heads[:n.count]
	for i+8 < len(heads) && heads[i+7] < head {
		i += 8
	}
	for i < len(heads) && heads[i] < head {
		i++
	}
	end := i
	for end < len(heads) && heads[end] == head {
		end++
	}
	for from := keys.RowOffset + n.skip; i < end; {
		middle := (i + end) / 2
		switch c := bytes.Compare(n.items[middle].data[from:], key[from:]); {
		case c == 0:
			return middle, true
		case c < 0:
			i = middle + 1
		default:
			end = middle
		}
	}
	return i, false
}

// route returns the child that has the key if any does, or -1 if the key is below all of them.
func (n *node) route(key []byte) int {
	i, found := n.search(key)
	if !found {
		i--
	}
	return i
}

// renewHeads sets the prefix to what the first and the last key share.
func (n *node) renewHeads() {
	first, last := n.items[0].data[keys.RowOffset:], n.items[n.count-1].data[keys.RowOffset:]
	n.skip = 0
	for n.skip < min(len(first), len(last), maxPrefix) && first[n.skip] == last[n.skip] {
		n.skip++
	}
	copy(n.prefix[:], first[:n.skip])
	for i := range n.count {
		n.heads[i] = n.head(n.items[i].data)
	}
}

func (n *node) insertAt(i int, x item, child *node) {
	copy(n.items[i+1:], n.items[i:n.count])
	copy(n.heads[i+1:], n.heads[i:n.count])
	if n.children != nil {
		copy(n.children[i+1:], n.children[i:n.count])
		n.children[i] = child
	}
	n.count++
	n.setAt(i, x)
}

func (n *node) setAt(i int, x item) {
	if n.items[i] = x; n.comparePrefix(x.data) == 0 {
		n.heads[i] = n.head(x.data)
	} else {
		n.renewHeads()
	}
}

func (n *node) removeAt(i int) {
	copy(n.items[i:], n.items[i+1:n.count])
	copy(n.heads[i:], n.heads[i+1:n.count])
	n.count--
	n.items[n.count] = item{}
	if n.children != nil {
		copy(n.children[i:], n.children[i+1:])
		n.children[n.count] = nil
	}
}

// takeFrom moves the items of another node, from a position on, to the end of n.
func (n *node) takeFrom(other *node, from int) {
	copy(n.items[n.count:], other.items[from:other.count])
	clear(other.items[from:])
	if n.children != nil {
		copy(n.children[n.count:], other.children[from:other.count])
		clear(other.children[from:])
	}
	n.count, other.count = n.count+other.count-from, from
	if n.count > 0 {
		n.renewHeads()
	}
}

// separator returns an item for an inner node. It copies the key, so that it keeps no value alive.
func separator(key []byte) item { return item{Version: Version{data: bytes.Clone(key)}} }

// split divides child i, which is full.
func (n *node) split(i int) {
	left, right := n.children[i], new(node)
	if left.children != nil {
		right.children = new([fanout]*node)
	}
	right.takeFrom(left, fanout/2)
	left.renewHeads()
	n.insertAt(i+1, separator(right.items[0].data), right)
}

// get returns the item of a key, or nil.
func (t *tree) get(key []byte) *item {
	n := t.root
	for n.children != nil {
		n = n.children[max(n.route(key), 0)]
	}
	if i, found := n.search(key); found {
		return &n.items[i]
	}
	return nil
}

// insert adds an item and returns nil. If the tree has its key already, it returns that item instead.
func (t *tree) insert(x item) *item {
	if old := t.root; old.count == fanout {
		t.root = &node{children: new([fanout]*node)}
		t.root.insertAt(0, separator(old.items[0].data), old)
	}
	n := t.root
	for n.children != nil {
		i := n.route(x.data)
		if i < 0 {
			i = 0
			n.setAt(0, separator(x.data))
		}
		// Splitting on the way down leaves room in each parent for the next split.
		if n.children[i].count == fanout {
			n.split(i)
			i = n.route(x.data)
		}
		n = n.children[i]
	}
	i, found := n.search(x.data)
	if found {
		return &n.items[i]
	}
	n.insertAt(i, x, nil)
	t.count++
	return nil
}

// remove removes a key that the tree has.
func (t *tree) remove(key []byte) {
	t.root.remove(key)
	t.count--
	for t.root.children != nil && t.root.count == 1 {
		t.root = t.root.children[0]
	}
}

func (n *node) remove(key []byte) {
	i := n.route(key)
	if n.children == nil {
		n.removeAt(i)
		return
	}
	child := n.children[i]
	child.remove(key)
	fits := func(j int) bool { return j >= 0 && j < n.count && child.count+n.children[j].count <= fanout*3/4 }
	switch {
	case child.count == 0:
		n.removeAt(i)
	case child.count >= fanout/4:
	case fits(i - 1):
		n.children[i-1].takeFrom(child, 0)
		n.removeAt(i)
	case fits(i + 1):
		child.takeFrom(n.children[i+1], 0)
		n.removeAt(i + 1)
	}
}

// walk calls visit with the items in [from, to), until it returns false. A nil bound is open.
func (n *node) walk(from, to []byte, backward bool, visit func(*item) bool) bool {
	first, end := 0, n.count
	switch {
	case from != nil && n.children != nil:
		first = max(n.route(from), 0)
	case from != nil:
		first, _ = n.search(from)
	}
	if to != nil {
		end, _ = n.search(to)
	}
	for step := range end - first {
		i := first + step
		if backward {
			i = end - 1 - step
		}
		if n.children == nil {
			if !visit(&n.items[i]) {
				return false
			}
			continue
		}
		// Only the outermost children can have keys beyond the bounds.
		var lower, upper []byte
		if i == first {
			lower = from
		}
		if i == end-1 {
			upper = to
		}
		if !n.children[i].walk(lower, upper, backward, visit) {
			return false
		}
	}
	return true
}
