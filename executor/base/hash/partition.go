package hash

import (
	"errors"

	"github.com/dejaq/fasti/executor/base/spool"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// Parts is into how many files Partitions spreads rows.
const Parts = 16

// Partitions keeps rows in files by the hash of their keys: equal keys, NULL
// being one of them, are in one file. It belongs to one goroutine.
type Partitions struct {
	hasher *Hasher
	kinds  []vector.Kind
	space  *spool.Space
	files  [Parts]*spool.File

	written int64
	sel     [Parts][]uint16
}

// NewPartitions returns Partitions of rows with columns of these kinds. Equal
// seeds spread equal keys alike; rows that came from one file go apart under
// another seed.
func NewPartitions(space *spool.Space, kinds []vector.Kind, keys []types.Type, seed uint64) *Partitions {
	return &Partitions{hasher: NewHasher(keys, seed), kinds: kinds, space: space}
}

// Append writes the named rows of b, which have these keys.
func (p *Partitions) Append(b *vector.Batch, keys []*vector.Vector, rows vector.Rows) error {
	if rows.Count() == 0 {
		return nil
	}
	p.hasher.hash(keys, rows)
	for i := range p.sel {
		p.sel[i] = p.sel[i][:0]
	}
	for _, r := range rows.Selection() {
		i := p.hasher.hashes[r] % Parts
		p.sel[i] = append(p.sel[i], r)
	}
	for i, sel := range p.sel {
		if len(sel) == 0 {
			continue
		}
		if p.files[i] == nil {
			p.files[i] = p.space.File(p.kinds...)
		}
		if err := p.files[i].Append(&vector.Batch{Len: b.Len, Sel: sel, Cols: b.Cols}); err != nil {
			return err
		}
	}
	return nil
}

// Finish ends the writing.
func (p *Partitions) Finish() error {
	for _, f := range p.files {
		if f == nil {
			continue
		}
		if err := f.Finish(); err != nil {
			return err
		}
		p.written += f.OnDisk()
	}
	return nil
}

// Take returns file i < Parts, or nil if it has no rows. The caller must close it.
func (p *Partitions) Take(i int) *spool.File {
	f := p.files[i]
	p.files[i] = nil
	return f
}

// Written returns the bytes that went to files, those taken since included.
func (p *Partitions) Written() int64 { return p.written }

// Memory returns the bytes that the files hold in memory.
func (p *Partitions) Memory() int64 {
	var n int64
	for _, f := range p.files {
		if f != nil {
			n += f.Memory()
		}
	}
	return n
}

// Close removes the files that were not taken. It may be called on nil.
func (p *Partitions) Close() error {
	if p == nil {
		return nil
	}
	var errs []error
	for i := range p.files {
		errs = append(errs, p.Take(i).Close())
	}
	return errors.Join(errs...)
}
