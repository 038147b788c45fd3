package bucket

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/base/spool"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// buckets is the number of buckets in a Store, so that a bucket's number is one byte.
const buckets = 256

// The bounds of a block. A task reads a small part of each block, so larger blocks give it fuller batches.
const (
	blockRows     = 64 << 10
	maxBlockBytes = 2 << 20
	minBlockBytes = 256 << 10 // unless the statement itself has very little memory
)

// Store holds rows in buckets. It can be read after Finish.
type Store struct {
	kinds      []vector.Kind
	workMem    int64 // bounds the blocks in memory
	blockBytes int64
	written    atomic.Int64

	mu      sync.Mutex
	account *op.Account
	writers []*Writer
	blocks  []*block
	sizes   [buckets]size
	// notNull is the number of leading columns that have had no NULL.
	notNull int
}

// size is an amount of rows.
type size struct{ rows, bytes int64 }

func (s *size) add(other size) { s.rows, s.bytes = s.rows+other.rows, s.bytes+other.bytes }

// block has rows in the order of their buckets, either in cols or in file.
type block struct {
	starts [buckets + 1]int32 // the first row of each bucket, and then the number of rows
	cols   []*vector.Vector
	bytes  int64 // of cols

	file    *spool.File
	offsets []int64 // like starts, in file
}

// NewStore returns an empty Store that keeps at most a share of work_mem in memory.
func NewStore(q *op.Context, columns []types.Type, share float64) *Store {
	s := &Store{notNull: len(columns), account: q.Memory.Child("repartitioning"), workMem: int64(min(share*float64(q.OperatorMemory()), math.MaxInt64/2))}
	s.kinds = vector.KindsOf(columns)
	// The buffers of all writers take at most an eighth of the memory, because they grow by doubling.
	parts := 16 * int64(q.Workers)
	s.blockBytes = min(max(q.OperatorMemory()/parts, minBlockBytes), max(q.Memory.Room()/parts, spool.PieceSize), maxBlockBytes)
	return s
}

// Written returns the size of the rows that have been added so far.
func (s *Store) Written() int64 { return s.written.Load() }

// InMemory returns the memory that a finished Store uses.
func (s *Store) InMemory() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.account.Used()
}

// HasFiles reports whether a finished Store has rows on disk.
func (s *Store) HasFiles() bool {
	return slices.ContainsFunc(s.writers, func(w *Writer) bool { return w.file != nil })
}

// Writer adds rows to a Store, which owns it.
type Writer struct {
	store   *Store
	account *op.Account
	rows    *vector.Builder // those of the next block
	buckets []uint8         // by row
	order   []uint32
	sorted  []vector.Scratch
	file    *spool.File
}

// Writer returns a new Writer.
func (s *Store) Writer() *Writer {
	s.mu.Lock()
	defer s.mu.Unlock()
	w := &Writer{store: s, account: s.account.Child("repartitioning"), rows: vector.RecycledBuilder(s.kinds...)}
	s.writers = append(s.writers, w)
	return w
}

// Add copies the selected rows of b. Row i goes to the bucket to[i], or to the first bucket if to is nil.
func (w *Writer) Add(q *op.Context, b *vector.Batch, to []uint8) error {
	before := w.rows.Used()
	if err := w.rows.Append(b); err != nil {
		return q.Explain(err)
	}
	switch {
	case to == nil:
		w.buckets = append(w.buckets, make([]uint8, b.Count())...)
	case b.Sel == nil:
		w.buckets = append(w.buckets, to[:b.Len]...)
	default:
		for _, r := range b.Sel {
			w.buckets = append(w.buckets, to[r])
		}
	}
	used := w.rows.Used()
	w.store.written.Add(used - before)
	w.account.Overshoot(2*used + int64(cap(w.buckets)+4*cap(w.order)))
	if w.rows.Len() <= blockRows-vector.MaxRows && used < w.store.blockBytes {
		return q.Check()
	}
	return w.Flush(q)
}

// Flush turns the rows that w has collected into a block.
func (w *Writer) Flush(q *op.Context) error {
	if w.rows.Len() == 0 {
		return nil
	}
	b := w.sortByBucket()
	isKept, err := w.store.add(q, b)
	switch {
	case err != nil:
		return err
	case isKept: // the block takes the buffers along, and must not share its text with the next rows
		w.sorted = nil
		for _, v := range b.cols {
			v.Arena = slices.Clone(v.Arena)
		}
	default:
		if err := w.spill(q, b); err != nil {
			return err
		}
	}
	w.rows.Reset()
	w.buckets = w.buckets[:0]
	return q.Check()
}

// sortByBucket returns the collected rows as a block. It is a stable counting sort.
func (w *Writer) sortByBucket() *block {
	b := &block{bytes: w.rows.Used()}
	if w.sorted == nil {
		w.sorted = make([]vector.Scratch, len(w.store.kinds))
	}
	if n := len(w.buckets); bytes.Count(w.buckets, w.buckets[:1]) == n {
		vector.Fill(b.starts[int(w.buckets[0])+1:], int32(n))
		for i, v := range w.rows.Columns() {
			b.cols = append(b.cols, w.sorted[i].Copy(v, 0, n))
		}
		return b
	}
	var next [buckets]int32
	for _, i := range w.buckets {
		next[i]++
	}
	for i, rows := range next {
		next[i], b.starts[i+1] = b.starts[i], b.starts[i]+rows
	}
	order := slices.Grow(w.order[:0], len(w.buckets))[:len(w.buckets)]
	for row, i := range w.buckets {
		order[next[i]] = uint32(row)
		next[i]++
	}
	w.order = order
	for i, v := range w.rows.Columns() {
		b.cols = append(b.cols, w.sorted[i].GatherAll(v, order))
	}
	return b
}

// sizeOf returns about how much memory a copy of the rows [from, to) takes.
func (b *block) sizeOf(from, to int) size {
	bytes := 8 * len(b.cols) * (to - from)
	for _, v := range b.cols {
		switch {
		case v.Kind != vector.Bytes:
		case v.Form == vector.Flat:
			for _, s := range v.Spans[from:to] {
				bytes += int(s.Len)
			}
		case v.Form == vector.Dict && v.Dict.Values.Len > 0:
			for _, code := range v.Codes[from:to] {
				bytes += int(v.Dict.Values.Spans[code].Len)
			}
		}
	}
	return size{int64(to - from), int64(bytes)}
}

// add registers a block, and reports whether it may stay in memory.
func (s *Store) add(q *op.Context, b *block) (isKept bool, err error) {
	var sizes [buckets]size
	for i := range sizes {
		sizes[i] = b.sizeOf(int(b.starts[i]), int(b.starts[i+1]))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocks = append(s.blocks, b)
	if i := slices.IndexFunc(b.cols[:s.notNull], func(v *vector.Vector) bool { return v.Nulls != nil }); i >= 0 {
		s.notNull = i
	}
	for i := range sizes {
		s.sizes[i].add(sizes[i])
	}
	total := s.account.Used() + b.bytes
	if q.Spool == nil {
		return true, s.account.Set(total)
	}
	return total <= min(s.workMem, q.Memory.Room()) && s.account.Grow(b.bytes), nil
}

// spill moves the rows of a block to the file.
func (w *Writer) spill(q *op.Context, b *block) error {
	if w.file == nil {
		w.file = q.Spool.File(w.store.kinds...)
	}
	b.file, b.offsets = w.file, append(make([]int64, 0, buckets+1), w.file.Size())
	var window vector.Window
	for i := range buckets {
		for from, end := int(b.starts[i]), int(b.starts[i+1]); from < end; {
			// Rows may share one long text in memory, but each has its own copy in the file.
			rows := min(end-from, q.BatchRows)
			for rows > 1 && b.sizeOf(from, from+rows).bytes > spool.PieceSize {
				rows /= 2
			}
			if err := w.file.Append(window.Slice(b.cols, from, from+rows)); err != nil {
				return err
			}
			if err := q.Check(); err != nil {
				return err
			}
			from += rows
		}
		b.offsets = append(b.offsets, w.file.Size())
	}
	b.cols, b.bytes = nil, 0
	return nil
}

// uniteFewRows puts all rows into one bucket if they make only one task, before Finish. That saves sorting
// them by bucket, and groups then come in the same order as without buckets.
func (s *Store) uniteFewRows() {
	var total size
	for _, w := range s.writers {
		total.add(size{int64(w.rows.Len()), w.rows.Used()})
	}
	if len(s.blocks) > 0 || total.rows > taskRows || total.bytes > taskBytes {
		return
	}
	for _, w := range s.writers {
		clear(w.buckets)
	}
}

// Finish ends the writing. No Writer may be in use any more.
func (s *Store) Finish(q *op.Context) error {
	// A goroutine does not pay for a few rows, which the second loop flushes.
	long := slices.DeleteFunc(slices.Clone(s.writers), func(w *Writer) bool { return w.rows.Len() < taskRows/2 })
	if err := q.InParallel(len(long), func(_, i int) error { return long[i].Flush(q) }); err != nil {
		return err
	}
	for _, w := range s.writers {
		if err := w.Flush(q); err != nil {
			return err
		}
		w.account.Close()
		w.rows.Recycle()
		if *w = (Writer{file: w.file}); w.file != nil {
			if err := w.file.Finish(); err != nil {
				return err
			}
		}
	}
	return nil
}

// sizeOf returns the size of the buckets [from, to).
func (s *Store) sizeOf(from, to int) (total size) {
	for _, one := range s.sizes[from:to] {
		total.add(one)
	}
	return total
}

// release frees the memory of a block that will not be read again.
func (s *Store) release(b *block) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.account.Shrink(b.bytes)
	b.cols, b.bytes = nil, 0
}

// Figures returns the memory and the disk space that a finished Store has used.
func (s *Store) Figures() []op.Figure {
	disk := int64(0)
	for _, w := range s.writers {
		if w.file != nil {
			disk += w.file.OnDisk()
		}
	}
	return op.MemoryFigures(s.account, disk)
}

// Close releases the rows. It may be called again, and on nil.
func (s *Store) Close() (err error) {
	if s == nil {
		return nil
	}
	for _, w := range s.writers {
		w.account.Close()
		err = errors.Join(err, w.file.Close())
	}
	s.account.Close()
	s.writers, s.blocks = nil, nil
	return err
}
