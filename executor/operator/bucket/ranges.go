package bucket

import (
	"cmp"
	"math/bits"
	"slices"
	"sync"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/expr"
)

// maxSample bounds the words in a sample.
const maxSample = 32 * buckets

// sample has the leading words of evenly spaced rows; see sort.Leading.
type sample struct {
	mu    sync.Mutex
	words []uint64
	gap   int // the rows between two sampled ones
	next  int // the rows before the next sampled one
}

// add samples the selected rows of a key column.
func (s *sample) add(leading *sort.Leading, key *vector.Vector, rows vector.Rows) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var some []uint16
	for all := rows.Selection(); s.next < len(all); s.next += s.gap + 1 {
		some = append(some, all[s.next])
	}
	if s.next -= rows.Count(); some != nil {
		s.words = append(s.words, leading.Words(key, some)...)
	}
	if len(s.words) > maxSample {
		for i := range len(s.words) / 2 {
			s.words[i] = s.words[2*i]
		}
		// An odd step is less likely to fall in with a period of the rows.
		s.words, s.gap = s.words[:len(s.words)/2], 2*s.gap+2
	}
}

// splitters has the least word of each bucket.
type splitters [buckets]uint64

// splitters divides the sample, which must not be empty, into equal parts.
func (s *sample) splitters() *splitters {
	slices.Sort(s.words)
	var least splitters
	for i := 1; i < buckets; i++ {
		least[i] = s.words[i*len(s.words)/buckets]
	}
	return &least
}

// find sets the bucket of each word. It does one step of a binary search for all words at a time and
// without branches, so that the processor neither guesses nor waits for the previous step.
func (s *splitters) find(to []uint8, words []uint64) {
	to = to[:len(words)]
	clear(to)
	for step := uint8(buckets / 2); step > 0; step /= 2 {
		for i, w := range words {
			_, isLess := bits.Sub64(w, s[to[i]+step], 0)
			to[i] += step & uint8(isLess-1)
		}
	}
}

// fillByRange copies the rows twice, because even ranges are known only after the last row.
func (r *Repartition) fillByRange() (err error) {
	var sampled sample
	q, key, arrived := r.q, *r.node.Range, r.store
	err = op.Drain(q, r.input, func() (op.Sink, error) {
		w, leading := arrived.Writer(), sort.NewLeading(q, key)
		return WithKeys([]expr.Expr{key.Expr}, r.columns, func(q *op.Context, b *vector.Batch, keys []*vector.Vector) error {
			sampled.add(leading, keys[0], b.Rows())
			return w.Add(q, b, nil)
		})
	})
	if err != nil {
		return err
	}
	if err := arrived.Finish(q); err != nil {
		return err
	}
	if rows := arrived.sizes[0].rows; rows == 0 || rows <= 2*taskRows && !r.options.IsForced {
		return nil
	}
	least := sampled.splitters()
	if least[1] == least[buckets-1] { // nearly all rows would end up in one bucket again
		return nil
	}
	r.store = NewStore(q, r.columns, storeShare)
	defer func() { err = cmp.Or(err, arrived.Close()) }()
	sinks := make([]op.Sink, q.Workers)
	err = q.InParallel(len(arrived.blocks), func(worker, i int) (err error) {
		if sinks[worker] == nil {
			if sinks[worker], err = r.rangeSink(least); err != nil {
				return err
			}
		}
		defer arrived.release(arrived.blocks[i])
		rows := readBlocks(arrived.blocks[i:i+1], 0, 1)
		if err = rows.Open(q); err == nil {
			err = op.Drain(q, rows, func() (op.Sink, error) { return sinks[worker], nil })
		}
		return cmp.Or(err, rows.Close())
	})
	if err != nil {
		return err
	}
	return r.store.Finish(q)
}

// rangeSink returns a Sink that writes rows to the buckets of their ranges.
func (r *Repartition) rangeSink(least *splitters) (op.Sink, error) {
	w, leading, to := r.store.Writer(), sort.NewLeading(r.q, *r.node.Range), make([]uint8, vector.MaxRows)
	return WithKeys([]expr.Expr{r.node.Range.Expr}, r.columns, func(q *op.Context, b *vector.Batch, keys []*vector.Vector) error {
		least.find(to, leading.Words(keys[0], b.Rows().Selection()))
		for i, row := range slices.Backward(b.Sel) {
			to[row] = to[i]
		}
		return w.Add(q, b, to)
	})
}
