package catalog

import (
	"iter"
	"slices"
)

// maxNodeSize bounds the elements of a leaf of a sortedList, and the children of any other node.
const maxNodeSize = 32

// sortedList is an immutable ordered set, stored as a B+ tree. A changed copy shares all nodes with the
// original but those on the path to one leaf, so creating a table costs about the same beside 10 tables and
// beside 10,000. The zero value is empty.
//
// The methods take a function that compares an element with the one that is sought, and returns a
// negative number if the element sorts before it.
type sortedList[T any] struct {
	root   *listNode[T]
	length int
}

// listNode is never empty. Small nodes are not merged, so the height of a tree follows its greatest size.
type listNode[T any] struct {
	// items has the elements of a leaf, or the last element below each child.
	items    []T
	children []*listNode[T]
}

// newSortedList takes over a slice that is in order.
func newSortedList[T any](all []T) sortedList[T] {
	var leaves []*listNode[T]
	for items := range slices.Chunk(all, maxNodeSize) {
		leaves = append(leaves, &listNode[T]{items: items})
	}
	return sortedList[T]{rootOf(leaves), len(all)}
}

// rootOf returns the root of a tree that has the given nodes on one level, or nil if there are none.
func rootOf[T any](level []*listNode[T]) *listNode[T] {
	if len(level) == 0 {
		return nil
	}
	for len(level) > 1 {
		var parents []*listNode[T]
		for children := range slices.Chunk(level, maxNodeSize) {
			parents = append(parents, &listNode[T]{lastItems(children), children})
		}
		level = parents
	}
	root := level[0]
	for len(root.children) == 1 {
		root = root.children[0]
	}
	return root
}

func lastItems[T any](nodes []*listNode[T]) []T {
	items := make([]T, len(nodes))
	for i, n := range nodes {
		items[i] = n.items[len(n.items)-1]
	}
	return items
}

// search returns the position of the first item that does not sort before the sought one.
func (n *listNode[T]) search(compare func(T) int) (i int) {
	for end := len(n.items); i < end; {
		if middle := (i + end) / 2; compare(n.items[middle]) < 0 {
			i = middle + 1
		} else {
			end = middle
		}
	}
	return i
}

// lookup returns the first element that compare accepts as the sought one.
func (l *sortedList[T]) lookup(compare func(T) int) (x T, found bool) {
	for n := l.root; n != nil; {
		switch i := n.search(compare); {
		case i == len(n.items):
			return x, false
		case n.children != nil:
			n = n.children[i]
		case compare(n.items[i]) == 0:
			return n.items[i], true
		default:
			return x, false
		}
	}
	return x, false
}

// find returns the sought element, or the zero value.
func (l *sortedList[T]) find(compare func(T) int) T {
	x, _ := l.lookup(compare)
	return x
}

// all yields the elements in order.
func (l *sortedList[T]) all(yield func(T) bool) { l.root.walk(nil, yield) }

// from yields the elements that do not sort before the sought one.
func (l *sortedList[T]) from(compare func(T) int) iter.Seq[T] {
	root := l.root
	return func(yield func(T) bool) { root.walk(compare, yield) }
}

// walk yields the elements below n from the sought one on, or all if compare is nil. It returns false if
// yield has stopped it.
func (n *listNode[T]) walk(compare func(T) int, yield func(T) bool) bool {
	if n == nil {
		return true
	}
	first := 0
	if compare != nil {
		first = n.search(compare)
	}
	if n.children == nil {
		for _, x := range n.items[first:] {
			if !yield(x) {
				return false
			}
		}
		return true
	}
	for _, child := range n.children[first:] {
		if !child.walk(compare, yield) {
			return false
		}
		compare = nil
	}
	return true
}

// with returns the list with x, which compare seeks. x replaces an equal element.
func (l *sortedList[T]) with(x T, compare func(T) int) sortedList[T] {
	if l.root == nil {
		return newSortedList([]T{x})
	}
	length := l.length
	if _, found := l.lookup(compare); !found {
		length++
	}
	return sortedList[T]{rootOf(l.root.replace(compare, []T{x})), length}
}

// without returns the list without the sought element.
func (l *sortedList[T]) without(compare func(T) int) sortedList[T] {
	if _, found := l.lookup(compare); !found {
		return *l
	}
	return sortedList[T]{rootOf(l.root.replace(compare, nil)), l.length - 1}
}

// replace returns a copy of n that has at most one new element in the place of the sought one. The result
// is two nodes if the copy is too large, and none if it is empty.
func (n *listNode[T]) replace(compare func(T) int, by []T) []*listNode[T] {
	var c listNode[T]
	if i := n.search(compare); n.children == nil {
		end := i
		if i < len(n.items) && compare(n.items[i]) == 0 {
			end++
		}
		c.items = slices.Concat(n.items[:i], by, n.items[end:])
	} else {
		i = min(i, len(n.items)-1) // a new last element goes to the last child
		parts := n.children[i].replace(compare, by)
		c.items = slices.Concat(n.items[:i], lastItems(parts), n.items[i+1:])
		c.children = slices.Concat(n.children[:i], parts, n.children[i+1:])
	}
	switch {
	case len(c.items) == 0:
		return nil
	case len(c.items) <= maxNodeSize:
		return []*listNode[T]{&c}
	}
	half := len(c.items) / 2
	left, right := &listNode[T]{items: c.items[:half]}, &listNode[T]{items: c.items[half:]}
	if c.children != nil {
		left.children, right.children = c.children[:half], c.children[half:]
	}
	return []*listNode[T]{left, right}
}
