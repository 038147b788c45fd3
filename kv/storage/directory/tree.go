package directory

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/keys"
)

// A search in a large tree spends its time waiting for memory. General-purpose B-trees follow a
// pointer for each comparison. This one compares integers that lie next to each other in the node,
// and reads a key only to break a tie.

const (
	// fanout is the most items in a node. A node with fewer than fanout/4 is merged if possible.
	fanout = 64
	// maxPrefix bounds the bytes that a node skips because all its keys share them.
	maxPrefix = 40
	// nodeBytes is the memory of a leaf. Inner nodes are too few to count.
	nodeBytes = 1152
	// fetchAhead is about how many loads from memory a processor can wait for at once.
	fetchAhead = 16
)

// tree is a B+tree of the keys of one kind in one shard, so they agree up to keys.RowOffset. Keys
// have no suffix. It maps each to a record of an arena, which also holds the key.
type tree struct {
	arena         *arena
	root          *node
	count, leaves int
	height        int // 0 if the root is a leaf
	// hasTails says that leaves may have tails, whose memory counts from then on.
	hasTails atomic.Bool
	// written is the leaf of the last insert or remove. Index entries are mostly written in order.
	written *node
}

type node struct {
	// branches is nil in a leaf. The pointers come first, so the garbage collector reads no further.
	branches *branches
	tails    atomic.Pointer[tails] // nil until a read with a TailFilter visits the leaf
	count    int
	// All keys have prefix[:skip] after keys.RowOffset, and heads has the eight bytes that follow.
	skip   int
	prefix [maxPrefix]byte
	heads  [fanout]uint64
	refs   [fanout]ref // of a leaf
}

// branches are the children of an inner node. Key i is at or below all keys of child i, and above
// all keys of child i-1. The keys are copies, so that they keep no record alive.
type branches struct {
	keys     [fanout][]byte
	children [fanout]*node
}

func newTree(a *arena) *tree { return &tree{arena: a, root: new(node), leaves: 1} }

// size returns the memory of the tree, without its records and its root.
func (t *tree) size() int {
	size := nodeBytes * (t.leaves - 1)
	if t.hasTails.Load() {
		size += tailsBytes * (t.leaves - 1)
	}
	return size
}

func (t *tree) key(n *node, i int) []byte {
	if n.branches != nil {
		return n.branches.keys[i]
	}
	return t.arena.record(n.refs[i]).key()
}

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

// firstHead returns the position of the first head that is at least the given one. A linear search
// lets the processor fetch all heads at once.
func (n *node) firstHead(head uint64) (i int) {
	heads := n.heads[:n.count]
	for i+8 < len(heads) && heads[i+7] < head {
		i += 8
	}
	for i < len(heads) && heads[i] < head {
		i++
	}
	return i
}

// search returns the position of the first key of a node at or above a key, and whether it is equal.
func (t *tree) search(n *node, key []byte) (i int, found bool) {
	switch c := n.comparePrefix(key); {
	case c < 0:
		return 0, false
	case c > 0:
		return n.count, false
	}
	head, heads := n.head(key), n.heads[:n.count]
	i = n.firstHead(head)
	end := i
	for end < len(heads) && heads[end] == head {
		end++
	}
	for from := keys.RowOffset + n.skip; i < end; {
		middle := (i + end) / 2
		switch c := bytes.Compare(t.key(n, middle)[from:], key[from:]); {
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
func (t *tree) route(n *node, key []byte) int {
	i, found := t.search(n, key)
	if !found {
		i--
	}
	return i
}

// renewHeads sets the prefix to what the first and the last key share.
func (t *tree) renewHeads(n *node) {
	first, last := t.key(n, 0)[keys.RowOffset:], t.key(n, n.count-1)[keys.RowOffset:]
	n.skip = 0
	for n.skip < min(len(first), len(last), maxPrefix) && first[n.skip] == last[n.skip] {
		n.skip++
	}
	copy(n.prefix[:], first[:n.skip])
	t.fetch(n, 0, n.count)
	for i := range n.count {
		n.heads[i] = n.head(t.key(n, i))
	}
}

// fetch brings records of a leaf into the processor's cache. In a loop this short the processor waits
// for all of them at once. The result only keeps the compiler from dropping the loads.
//
//go:noinline
func (t *tree) fetch(n *node, from, to int) (sum byte) { //nolint:unparam // See above.
	if n.branches == nil {
		for _, x := range n.refs[from:to] {
			sum += t.arena.record(x).fetch()
		}
	}
	return sum
}

// tied reports whether some heads are equal, so that a longer prefix might make searches faster.
func (n *node) tied() bool {
	for i := 1; i < n.count; i++ {
		if n.heads[i-1] == n.heads[i] {
			return true
		}
	}
	return false
}

// copyKeys copies count keys, with their heads and what they refer to. Both ranges may overlap.
func copyKeys(dst *node, to int, src *node, from, count int) {
	copy(dst.heads[to:], src.heads[from:from+count])
	if src.branches == nil {
		copy(dst.refs[to:], src.refs[from:from+count])
		copyTails(dst, to, src, from, count)
		return
	}
	copy(dst.branches.keys[to:], src.branches.keys[from:from+count])
	copy(dst.branches.children[to:], src.branches.children[from:from+count])
}

func (n *node) truncate(count int) {
	if n.branches != nil {
		clear(n.branches.keys[count:n.count])
		clear(n.branches.children[count:n.count])
	}
	n.count = count
}

// openAt makes room for a key. The caller stores it and calls setHead.
func (n *node) openAt(i int) {
	copyKeys(n, i+1, n, i, n.count-i)
	n.forgetTail(i)
	n.count++
}

func (n *node) removeAt(i int) {
	copyKeys(n, i, n, i+1, n.count-i-1)
	n.truncate(n.count - 1)
}

func (t *tree) setHead(n *node, i int, key []byte) {
	if n.comparePrefix(key) == 0 {
		n.heads[i] = n.head(key)
	} else {
		t.renewHeads(n)
	}
}

func (t *tree) setBranch(n *node, i int, key []byte, child *node) {
	n.branches.keys[i], n.branches.children[i] = bytes.Clone(key), child
	t.setHead(n, i, key)
}

// splitPoint returns how many keys of a full node stay in it. Tied heads mean that the node has
// groups of similar keys, such as the end of one queue and the start of the next. If it is split
// between two groups, each half gets a long prefix, and its heads tell its keys apart again.
func (n *node) splitPoint() int {
	best, shared := fanout/2, 64
	if !n.tied() {
		return best
	}
	for i := fanout / 8; i <= fanout-fanout/8; i++ {
		if same := bits.LeadingZeros64(n.heads[i-1] ^ n.heads[i]); same < shared {
			best, shared = i, same
		}
	}
	return best
}

// split divides child i, which is full.
func (t *tree) split(n *node, i int) {
	left := n.branches.children[i]
	kept := left.splitPoint()
	right := &node{count: fanout - kept, skip: left.skip, prefix: left.prefix}
	if left.branches != nil {
		right.branches = new(branches)
	} else {
		t.leaves++
	}
	copyKeys(right, 0, left, kept, right.count)
	left.truncate(kept)
	for _, half := range []*node{left, right} {
		if half.tied() {
			t.renewHeads(half)
		}
	}
	n.openAt(i + 1)
	t.setBranch(n, i+1, t.key(right, 0), right)
}

// merge moves the keys of child i+1 to child i.
func (t *tree) merge(n *node, i int) {
	left, right := n.branches.children[i], n.branches.children[i+1]
	copyKeys(left, left.count, right, 0, right.count)
	left.count += right.count
	if !bytes.Equal(left.prefix[:left.skip], right.prefix[:right.skip]) {
		t.renewHeads(left)
	}
	t.removeChild(n, i+1)
}

func (t *tree) removeChild(n *node, i int) {
	if n.branches.children[i].branches == nil {
		t.leaves--
		n.branches.children[i].count = 0 // hints may still refer to it
	}
	n.removeAt(i)
}

// leaf returns the leaf that has the key if any does.
func (t *tree) leaf(key []byte) *node {
	n := t.root
	for range t.height {
		n = n.branches.children[max(t.route(n, key), 0)]
	}
	return n
}

// get returns the place of a key's ref, or nil. It is valid until the next insert or remove.
func (t *tree) get(key []byte) *ref {
	n := t.leaf(key)
	if i, found := t.search(n, key); found {
		return &n.refs[i]
	}
	return nil
}

// searchLeaf is search in a leaf that may be nil, or the wrong one. It is the right one if it has the
// key, or keys on both sides of it. A leaf that has left the tree has no keys.
func (t *tree) searchLeaf(leaf *node, key []byte) (i int, found, right bool) {
	if leaf == nil {
		return 0, false, false
	}
	i, found = t.search(leaf, key)
	return i, found, found || i > 0 && i < leaf.count
}

// insert adds a key with the record that create returns, unless the tree has it. It returns the key's place.
// hint is the leaf in which the key probably belongs, or nil.
func (t *tree) insert(key []byte, hint *node, create func() ref) (n *node, i int, found bool) {
	if n = hint; n == nil {
		n = t.written
	}
	i, found, right := t.searchLeaf(n, key)
	if !right || !found && n.count == fanout {
		n = t.leafWithRoom(key)
		i, found = t.search(n, key)
	}
	if t.written = n; !found {
		n.openAt(i)
		n.refs[i] = create()
		t.setHead(n, i, key)
		t.count++
	}
	return n, i, found
}

// leafWithRoom returns the leaf in which a key belongs, and makes sure that it is not full.
func (t *tree) leafWithRoom(key []byte) *node {
	if old := t.root; old.count == fanout {
		t.root = &node{branches: new(branches), count: 1}
		t.height++
		t.setBranch(t.root, 0, t.key(old, 0), old)
	}
	n := t.root
	for n.branches != nil {
		i := t.route(n, key)
		if i < 0 {
			i = 0
			t.setBranch(n, 0, key, n.branches.children[0])
		}
		// Splitting on the way down leaves room in each parent for the next split.
		if n.branches.children[i].count == fanout {
			t.split(n, i)
			i = t.route(n, key)
		}
		n = n.branches.children[i]
	}
	return n
}

// remove removes a key that the tree has. Its record must still be in the arena. hint is the leaf
// that probably has it, or nil.
func (t *tree) remove(key []byte, hint *node) {
	t.count--
	if hint == nil {
		hint = t.written
	}
	// The parent is needed only when the leaf becomes small enough for a merge, or empty.
	if i, found, _ := t.searchLeaf(hint, key); found && hint.count != fanout/4 && hint.count > 2 {
		hint.removeAt(i)
		return
	}
	t.removeBelow(t.root, key)
	for t.root.branches != nil && t.root.count == 1 {
		t.root = t.root.branches.children[0]
		t.height--
	}
}

func (t *tree) removeBelow(n *node, key []byte) {
	i := t.route(n, key)
	if n.branches == nil {
		n.removeAt(i)
		t.written = n
		return
	}
	children := n.branches.children[:n.count]
	child := children[i]
	t.removeBelow(child, key)
	fits := func(j int) bool { return j >= 0 && j < n.count && child.count+children[j].count <= fanout*3/4 }
	switch {
	case child.count == 0:
		t.removeChild(n, i)
	case child.count >= fanout/4:
	case fits(i + 1): // first, because what precedes the start of a queue is another queue
		t.merge(n, i)
	case fits(i - 1):
		t.merge(n, i-1)
	}
}

// walk calls visit with the records of the keys in [from, to) below a node, until it returns false.
// A nil bound is open.
func (t *tree) walk(n *node, from, to []byte, backward bool, visit func(ref) bool) bool {
	first, end := 0, n.count
	switch {
	case from != nil && n.branches != nil:
		first = max(t.route(n, from), 0)
	case from != nil:
		first, _ = t.search(n, from)
	}
	if to != nil {
		end, _ = t.search(n, to)
	}
	for step := range end - first {
		i := first + step
		if backward {
			i = end - 1 - step
		}
		if n.branches == nil {
			switch {
			case step%fetchAhead != 0:
			case backward:
				t.fetch(n, max(i+1-fetchAhead, first), i+1)
			default:
				t.fetch(n, i, min(i+fetchAhead, end))
			}
			if !visit(n.refs[i]) {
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
		if !t.walk(n.branches.children[i], lower, upper, backward, visit) {
			return false
		}
	}
	return true
}
