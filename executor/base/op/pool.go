package op

import (
	"math/bits"
	"sync"

	"github.com/dejaq/fasti/kv/base/invariants"
)

// poolBytesMax is the most memory a Pool keeps; what is put beyond is left to
// the collector.
const poolBytesMax = 16 << 20

// Pool is the statement's free list of row and group numbers, by power-of-two
// capacity. A fresh slice per batch costs more than a pass over it.
// The pool dies with its statement, so nothing leaks from one to the next.
// The zero value is ready; it may be used by several goroutines.
type Pool struct {
	mu   sync.Mutex
	kept int          // bytes in free
	free [][][]uint32 // by bits.Len of capacity-1
}

// Get returns n elements of dirty memory; its capacity is a power of two.
func (p *Pool) Get(n int) []uint32 {
	if n == 0 {
		return nil
	}
	class := bits.Len(uint(n - 1))
	p.mu.Lock()
	defer p.mu.Unlock()
	if class < len(p.free) {
		if l := p.free[class]; len(l) > 0 {
			s := l[len(l)-1]
			p.free[class] = l[:len(l)-1]
			p.kept -= 4 * cap(s)
			return s[:n]
		}
	}
	return make([]uint32, n, 1<<class)
}

// Put gives s back; its user must not touch it again. A slice that did not come
// from Get is dropped.
func (p *Pool) Put(s []uint32) {
	n := cap(s)
	if n == 0 || n&(n-1) != 0 {
		return
	}
	if invariants.Enabled {
		for i := range s[:n] {
			s[:n][i] = 0xdbdbdbdb
		}
	}
	class := bits.Len(uint(n - 1))
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.kept+4*n > poolBytesMax {
		return
	}
	for class >= len(p.free) {
		p.free = append(p.free, nil)
	}
	p.kept += 4 * n
	p.free[class] = append(p.free[class], s[:0])
}
