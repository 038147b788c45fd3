package catalog

import (
	"iter"
	"slices"
)

// maxChunk bounds the elements in one chunk of a sortedList.
const maxChunk = 128

// sortedList is an immutable ordered set. A changed copy shares all chunks but one with the original,
// so creating a table costs about the same beside 10 tables and beside 10,000. The zero value is empty.
//
// The methods take a function that compares an element with the one that is sought, and returns a
// negative number if the element sorts before it.
type sortedList[T any] struct {
	chunks [][]T // none is empty
	length int
}

// newSortedList takes over a slice that is in order.
func newSortedList[T any](all []T) sortedList[T] {
	return sortedList[T]{slices.Collect(slices.Chunk(all, maxChunk)), len(all)}
}

// search returns the position of the first element that does not sort before the sought one. If there
// is none, that is the position after the last element.
func (l *sortedList[T]) search(compare func(T) int) (chunk, i int, found bool) {
	if l.length == 0 {
		return 0, 0, false
	}
	for last := len(l.chunks) - 1; chunk < last; {
		middle := (chunk + last) / 2
		if c := l.chunks[middle]; compare(c[len(c)-1]) < 0 {
			chunk = middle + 1
		} else {
			last = middle
		}
	}
	c := l.chunks[chunk]
	for end := len(c); i < end; {
		switch middle := (i + end) / 2; {
		case compare(c[middle]) < 0:
			i = middle + 1
		default:
			end = middle
		}
	}
	return chunk, i, i < len(c) && compare(c[i]) == 0
}

// find returns the sought element, or the zero value.
func (l *sortedList[T]) find(compare func(T) int) (x T) {
	if chunk, i, found := l.search(compare); found {
		return l.chunks[chunk][i]
	}
	return x
}

// all yields the elements in order.
func (l *sortedList[T]) all(yield func(T) bool) { l.walk(0, 0, yield) }

// from yields the elements that do not sort before the sought one.
func (l *sortedList[T]) from(compare func(T) int) iter.Seq[T] {
	chunk, i, _ := l.search(compare)
	return func(yield func(T) bool) { l.walk(chunk, i, yield) }
}

func (l *sortedList[T]) walk(chunk, i int, yield func(T) bool) {
	for _, c := range l.chunks[chunk:] {
		for _, x := range c[i:] {
			if !yield(x) {
				return
			}
		}
		i = 0
	}
}

// with returns the list with x, which compare seeks. x replaces an equal element.
func (l *sortedList[T]) with(x T, compare func(T) int) sortedList[T] {
	if l.length == 0 {
		return newSortedList([]T{x})
	}
	chunk, i, found := l.search(compare)
	c, end := l.chunks[chunk], i
	if found {
		end++
	}
	return l.replaceChunk(chunk, slices.Concat(c[:i], []T{x}, c[end:]))
}

// without returns the list without the sought element.
func (l *sortedList[T]) without(compare func(T) int) sortedList[T] {
	chunk, i, found := l.search(compare)
	if !found {
		return *l
	}
	return l.replaceChunk(chunk, slices.Concat(l.chunks[chunk][:i], l.chunks[chunk][i+1:]))
}

func (l *sortedList[T]) replaceChunk(chunk int, c []T) sortedList[T] {
	var parts [][]T
	switch half := len(c) / 2; {
	case len(c) > maxChunk:
		parts = [][]T{c[:half], c[half:]}
	case len(c) > 0:
		parts = [][]T{c}
	}
	return sortedList[T]{slices.Concat(l.chunks[:chunk], parts, l.chunks[chunk+1:]), l.length + len(c) - len(l.chunks[chunk])}
}
