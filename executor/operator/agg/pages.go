package agg

import (
	"math"

	"github.com/dejaq/fasti/kv/column/vector"
)

// pageLen is how many elements, or bytes, a page has; the first one grows up to that.
const pageLen = 1 << 15

// pages is a list that grows by pages and copies none: what it takes with the next rows is
// little, and is charged before it takes more.
type pages[T any] struct {
	list [][]T
	n    int
	room int // capacity of all pages
}

// add appends v, whose place is the length before.
func (p *pages[T]) add(v T) {
	if p.n%pageLen == 0 {
		p.list = append(p.list, nil)
	}
	last := &p.list[len(p.list)-1]
	if len(*last) == cap(*last) {
		size := min(max(2*cap(*last), 16), pageLen)
		if p.n >= pageLen {
			size = pageLen
		}
		p.room += size - cap(*last)
		*last = append(make([]T, 0, size), *last...)
	}
	*last = append(*last, v)
	p.n++
}

// at returns the element at place i.
func (p *pages[T]) at(i uint32) *T { return &p.list[i/pageLen][i%pageLen] }

// texts is a list of byte strings in pages. A long one has a page of its own.
type texts struct {
	pages [][]byte
	room  int          // capacity of all pages
	asked int          // room when grown was asked last
	grown func() error // may refuse more memory within a batch of rows; nil for nobody
}

// askLen is after how much new room texts ask, in bytes.
const askLen = 1 << 20

// text is a place in texts.
type text struct{ page, from, size uint32 }

// word and textAt pack a place into two words.
func (t text) word() [2]uint64 { return [2]uint64{uint64(t.page)<<32 | uint64(t.from), uint64(t.size)} }

func textAt(w [2]uint64) text { return text{uint32(w[0] >> 32), uint32(w[0]), uint32(w[1])} }

// add appends the string that parts make. Errors: vector.ErrTooLarge, those of grown.
func (t *texts) add(parts ...[]byte) (at text, err error) {
	size := 0
	for _, p := range parts {
		size += len(p)
	}
	if size > math.MaxUint32 {
		return at, vector.ErrTooLarge
	}
	n := len(t.pages)
	if n == 0 || len(t.pages[n-1])+size > cap(t.pages[n-1]) {
		t.grow(size)
		n = len(t.pages)
		if t.room-t.asked >= askLen && t.grown != nil {
			t.asked = t.room
			if err := t.grown(); err != nil {
				return at, err
			}
		}
	}
	page := &t.pages[n-1]
	at = text{uint32(n - 1), uint32(len(*page)), uint32(size)}
	for _, p := range parts {
		*page = append(*page, p...)
	}
	return at, nil
}

// grow makes room for size more bytes on the last page.
func (t *texts) grow(size int) {
	if len(t.pages) == 1 && len(t.pages[0])+size <= pageLen {
		page := &t.pages[0]
		more := min(max(2*cap(*page), len(*page)+size), pageLen)
		t.room += more - cap(*page)
		*page = append(make([]byte, 0, more), *page...)
		return
	}
	more := max(size, pageLen)
	if len(t.pages) == 0 {
		more = max(size, 64)
	}
	t.room += more
	t.pages = append(t.pages, make([]byte, 0, more))
}

func (t *texts) get(at text) []byte { return t.pages[at.page][at.from : at.from+at.size] }
