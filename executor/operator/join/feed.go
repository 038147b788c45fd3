package join

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/executor/base/keyfilter"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// FilterScans makes Feed pass the keys to the scans below the left side; see package keyfilter. It must
// be called before Open, and only if neither side has side effects.
func (b *Build) FilterScans() {
	if b.targets = keyfilter.Targets(b.node); b.targets != nil && !b.late {
		b.table = b.newTable()
	}
}

// NewFeed returns a Build that only computes the Feed of a choice from its probe.
func NewFeed(probe op.Operator, n *physical.Choose) (*Build, error) {
	j := &physical.Join{Kind: physical.Semi, Right: n.Probes[0], Feed: n.Feed}
	if n.Most == 0 {
		j.RightKeys = []expr.Expr{n.Feed.Values[0].Value}
	}
	b, err := NewBuild(probe, j)
	if err == nil {
		b.feeder.mayStop = n.Most == 0
	}
	return b, err
}

// stopsEarly reports whether a Build that only serves a Feed has read too many keys for it.
func (b *Build) stopsEarly(q *op.Context) bool {
	const share = 16 // the scan that gets the keys and the operators above it keep several larger copies
	f := &b.feeder
	f.hasStopped = f.mayStop && (b.table.Len() > b.node.Feed.Most || b.bytes() > q.OperatorMemory()/share && b.table.Len() > op.ReusedRows)
	return f.hasStopped
}

// Feed opens the Build, and returns the context in which the left side is to be opened, once. If the join
// has a physical.Feed or key filters, it reads the right side, and the context has them until Close.
func (b *Build) Feed(q *op.Context) (*op.Context, error) {
	f := b.node.Feed
	if err := b.Open(q); err != nil || f == nil && (b.targets == nil || keyfilter.IsUnread(q.Go)) {
		return q, err
	}
	// Read keeps its error. Without a Feed it is reported only if somebody asks the join for rows, and maybe
	// only if the left side has one.
	err := b.Read(q)
	switch {
	case err != nil && f != nil:
		return nil, err
	case err != nil || b.matchesNothing():
		b.fed = q.Child(keyfilter.Unread(q.Go))
	default:
		b.fed = q.Child(b.withFilters(q))
	}
	if f != nil {
		b.setParameters(b.fed, f)
	}
	return b.fed, nil
}

// withFilters adds the key filters of the join to the Go context of q.
func (b *Build) withFilters(q *op.Context) context.Context {
	if b.targets == nil || b.parts != nil {
		return q.Go
	}
	for i, key := range b.node.RightKeys {
		switch column, _ := key.(expr.Column); {
		case !keyfilter.IsInteger(key.Type()):
			b.sets = append(b.sets, keyfilter.OfTable(b.table))
		case b.late:
			b.sets = append(b.sets, keyfilter.OfIntegers(q, b.rows.Columns()[column.Index]))
		default:
			b.sets = append(b.sets, keyfilter.OfIntegers(q, b.table.Keys()[i]))
		}
	}
	filters := make([]keyfilter.Filter, len(b.targets))
	for i, t := range b.targets {
		filters[i] = keyfilter.Filter{Target: t, Set: b.sets[t.Key]}
	}
	return keyfilter.With(q.Go, filters)
}

// maxFedBytes bounds the size of each parameter of a Feed.
const maxFedBytes = 16 << 20

// feeder computes the parameters of a physical.Feed.
type feeder struct {
	// keys has the position of each value among the join's keys. If one is no key, keys is nil, and values
	// computes them all from the right rows.
	keys   []int
	values *compute.Program
	// mayStop says that nothing else needs the right rows, and hasStopped that some have been left unread.
	mayStop, hasStopped bool
}

// prepareFeed decides where the values of the Feed come from. in has the types of the right columns.
func (b *Build) prepareFeed(in []types.Type) (err error) {
	f := b.node.Feed
	if f == nil {
		return nil
	}
	values := make([]expr.Expr, len(f.Values))
	for i, v := range f.Values {
		values[i] = v.Value
		b.feeder.keys = append(b.feeder.keys, slices.IndexFunc(b.node.RightKeys, func(k expr.Expr) bool { return expr.Equal(k, v.Value) }))
	}
	if slices.Contains(b.feeder.keys, -1) {
		b.feeder.keys = nil
		b.feeder.values, err = compute.Compile(values, in)
	}
	return err
}

// setParameters gives fed the parameters of f.
func (b *Build) setParameters(fed *op.Context, f *physical.Feed) {
	arrays := b.fedArrays(fed, f)
	params := slices.Clone(fed.Params)
	for i, v := range f.Values {
		params = append(params, make([]vector.Datum, max(0, v.Param-len(params)))...)
		// The zero Datum is no array, so a scan takes it for unknown.
		if params[v.Param-1] = (vector.Datum{}); arrays != nil {
			params[v.Param-1] = vector.StringDatum(string(arrays[i].AppendTo(nil)))
		}
	}
	fed.Params = params
}

// fedArrays returns an array for each value of f, or nil if the Feed gives up. It does so if a value fails,
// because the error is the statement's only if the join computes that value for a left row.
func (b *Build) fedArrays(q *op.Context, f *physical.Feed) []nested.Builder {
	if b.parts != nil || b.feeder.hasStopped {
		return nil
	}
	arrays := make([]nested.Builder, len(f.Values))
	for i, v := range f.Values {
		arrays[i].Reset(vector.KindOf(v.Value.Type()))
	}
	add := func(i int, column *vector.Vector, rows int) (fits bool) {
		for row := 0; row < rows && arrays[i].Size() <= maxFedBytes; row++ {
			arrays[i].AppendRow(column, row)
		}
		return arrays[i].Size() <= maxFedBytes
	}
	for i, key := range b.feeder.keys {
		if b.table.Len() > f.Most || !add(i, b.table.Keys()[key], b.table.Len()) {
			return nil
		}
	}
	if b.feeder.keys != nil {
		return arrays
	}
	if b.rows.Len() > f.Most {
		return nil
	}
	var w vector.Window
	for at := 0; at < b.rows.Len(); at += q.BatchRows {
		batch := w.Slice(b.rows.Columns(), at, min(at+q.BatchRows, b.rows.Len()))
		columns, err := b.feeder.values.Run(q, batch)
		if err != nil {
			return nil
		}
		for i, column := range columns {
			if !add(i, column, batch.Len) {
				return nil
			}
		}
	}
	return arrays
}
