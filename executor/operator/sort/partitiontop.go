package sort

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

const (
	// maxPartitionTop is the largest count for which PartitionTop drops rows. It keeps that many words
	// for each partition in a sorted list.
	maxPartitionTop = 1000
	// maxPartitionTopBytes bounds the memory of one PartitionTop.
	maxPartitionTopBytes = 32 << 20
	// trialRows is the number of rows after which PartitionTop gives up if it has dropped few.
	trialRows = 512 << 10
)

// PartitionTop is the operator of physical.PartitionTop. It compares rows by their leading words, and
// drops a row once it has seen enough smaller words in the row's partition.
type PartitionTop struct {
	input op.Operator
	node  *physical.PartitionTop
	exprs *compute.Program // the order's key, and then the partition's

	q          *op.Context
	account    *op.Account
	leading    *Leading
	partitions *hash.Table // nil for one partition
	count      int         // 0 if all rows pass
	best       []uint64    // the count smallest words of each partition, ascending

	read, dropped int64
	ids           []uint32
	sel           []uint16
	out           vector.Batch
}

// NewPartitionTop returns the operator of n over input, whose columns have the types in.
func NewPartitionTop(input op.Operator, in []types.Type, n *physical.PartitionTop) (*PartitionTop, error) {
	exprs, err := compute.Compile(append([]expr.Expr{n.Order.Expr}, n.Partition...), in)
	return &PartitionTop{input: input, node: n, exprs: exprs}, err
}

// Open opens the input.
func (p *PartitionTop) Open(q *op.Context) error {
	p.q, p.account, p.leading = q, q.Memory.Child("sort"), NewLeading(q, p.node.Order)
	p.read, p.dropped = 0, 0
	// The condition from which the count comes reports its errors, if there are any rows.
	if count, err := compute.Eval(q, p.node.Count); err == nil && count.I <= maxPartitionTop {
		p.count = int(max(count.I, 1))
	}
	keys := expr.Types(p.node.Partition)
	if len(keys) > 0 {
		p.partitions = hash.NewNumbers(keys)
		p.partitions.Watch(q.Check)
	}
	return p.input.Open(q)
}

// Next returns the next rows that may be among the first of their partitions.
func (p *PartitionTop) Next() (*vector.Batch, error) {
	for {
		b, err := p.input.Next()
		if b == nil || err != nil || p.count == 0 {
			return b, err
		}
		values, err := p.exprs.Run(p.q, b)
		if err != nil {
			return nil, err
		}
		fits, err := p.number(values[1:], b.Rows())
		if err != nil {
			return nil, p.q.Explain(err)
		}
		if !fits || p.read > trialRows && p.dropped < p.read/8 {
			p.giveUp()
			return b, nil
		}
		all := b.Rows().Selection()
		p.choose(all, p.leading.Words(values[0], all))
		if p.read, p.dropped = p.read+int64(len(all)), p.dropped+int64(len(all)-len(p.sel)); len(p.sel) > 0 {
			p.out = vector.Batch{Len: b.Len, Sel: p.sel, Cols: b.Cols, Seq: b.Seq}
			return &p.out, nil
		}
	}
}

// number finds the partitions of some rows, and reports whether there is memory for the new ones.
func (p *PartitionTop) number(keys []*vector.Vector, rows vector.Rows) (fits bool, err error) {
	p.ids = slices.Grow(p.ids[:0], rows.N)[:rows.N]
	words, bytes := p.count, int64(0)
	if p.partitions != nil {
		if err := p.partitions.Map(p.ids, keys, rows); err != nil {
			return false, err
		}
		words, bytes = p.count*p.partitions.Len(), p.partitions.Bytes()
	}
	bytes += 8 * int64(max(words, cap(p.best)))
	// The operators above need the memory more, because they cannot do without it.
	if bytes > min(maxPartitionTopBytes, p.q.Memory.Room()/int64(2*p.q.Workers)) || p.account.Set(bytes) != nil {
		return false, nil
	}
	for len(p.best) < words {
		p.best = append(p.best, math.MaxUint64)
	}
	return true, nil
}

// choose selects the rows that may still be among the first. It notes all words beforehand, so that a
// later row of the batch can rule out an earlier one.
func (p *PartitionTop) choose(rows []uint16, words []uint64) {
	best, ids, count := p.best, p.ids, p.count
	// Times mostly ascend, and few words enter the lists if the best come first.
	i, step := 0, 1
	if p.node.Order.Desc {
		i, step = len(rows)-1, -1
	}
	for ; uint(i) < uint(len(rows)); i += step {
		if end := (int(ids[rows[i]]) + 1) * count; words[i] < best[end-1] {
			list := best[end-count : end]
			if at, isKnown := slices.BinarySearch(list, words[i]); !isKnown || !p.node.IsDense {
				copy(list[at+1:], list[at:])
				list[at] = words[i]
			}
		}
	}
	p.sel = p.sel[:0]
	for i, r := range rows {
		if words[i] <= best[(int(ids[r])+1)*count-1] {
			p.sel = append(p.sel, r)
		}
	}
}

func (p *PartitionTop) giveUp() {
	p.account.Close()
	p.count, p.partitions, p.best = 0, nil, nil
}

// Reusable reports whether it has read few rows.
func (p *PartitionTop) Reusable() bool {
	return cap(p.ids) <= 2*op.ReusedRows && p.exprs.Text() <= op.ReusedBytes && op.CanReuse(p.input)
}

// Close closes the input.
func (p *PartitionTop) Close() error {
	p.giveUp()
	return p.input.Close()
}
