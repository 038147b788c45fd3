package recovery

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// sequenceGap is how many values a sequence skips if its last reservations may be lost. The manager
// reserves at most 8,192 values at a time, unless CACHE asks for more.
const sequenceGap = 100_000

// advanceSequences moves each sequence past the values in the columns that it fills, and past a gap
// for the values that were handed out and are in no surviving row.
func (r *repair) advanceSequences(ctx context.Context) error {
	view := r.node.Catalog.View()
	for _, o := range view.Objects(schema.SequenceObject) {
		stored, err := r.furthestValues(ctx, view, o)
		if err == nil {
			err = r.node.Catalog.MoveCounter(ctx, o, func(now catalog.Counter, written bool) (catalog.Counter, error) {
				if !written {
					now = catalog.Counter{Last: o.Sequence.Restart}
				}
				return advanceCounter(o.Sequence, now, stored), nil
			})
		}
		if err != nil {
			return fmt.Errorf("sequence %s: %w", printable(o.Name), err)
		}
	}
	return nil
}

// furthestValues returns, for each integer column whose default uses a sequence, the value in the
// sequence's range that the sequence reaches last.
func (r *repair) furthestValues(ctx context.Context, view *catalog.View, o *schema.Object) (values []int64, err error) {
	aggregate := "max"
	if o.Sequence.Increment < 0 {
		aggregate = "min"
	}
	for _, t := range view.Tables() {
		for i := range t.Columns {
			c := &t.Columns[i]
			uses := c.Sequence == o.ID || slices.ContainsFunc(c.Depends, func(d schema.Dependency) bool { return d.ID == o.ID })
			if !uses || o.Sequence.Cycle || !slices.Contains([]types.ID{types.Int2, types.Int4, types.Int8}, c.Type.ID) {
				continue
			}
			rows, err := r.query(ctx, t, fmt.Sprintf("SELECT pg_catalog.%s(%s) FROM %s WHERE %[2]s BETWEEN '%[4]d'::int8 AND '%[5]d'::int8",
				aggregate, lex.QuoteIdent(c.Name), quoteTable(t), o.Sequence.Min, o.Sequence.Max))
			if err != nil {
				return nil, err
			}
			if rows[0][0] == nil {
				continue
			}
			v, err := strconv.ParseInt(string(rows[0][0]), 10, 64)
			if err != nil {
				return nil, err
			}
			values = append(values, v)
		}
	}
	return values, nil
}

// advanceCounter returns a counter whose next value lies beyond the stored values and the gap. The
// gap takes at most a hundredth of the remaining values, so that it never exhausts a small sequence.
func advanceCounter(s *schema.Sequence, now catalog.Counter, stored []int64) catalog.Counter {
	// Distances are unsigned, because they may not fit into an int64.
	stride, end := uint64(s.Increment), s.Max
	if s.Increment < 0 {
		stride, end = -stride, s.Min
	}
	stepsTo := func(v int64) (steps uint64, ahead bool) {
		if s.Increment < 0 {
			return (uint64(now.Last) - uint64(v)) / stride, v <= now.Last
		}
		return (uint64(v) - uint64(now.Last)) / stride, v >= now.Last
	}
	left, ahead := stepsTo(end)
	if !ahead {
		return now
	}
	var steps uint64
	for _, v := range stored {
		if n, ahead := stepsTo(v); ahead {
			steps = max(steps, min(n, left))
		}
	}
	steps += min(sequenceGap, (left-steps)/100)
	return catalog.Counter{Last: now.Last + int64(steps*uint64(s.Increment)), Used: true}
}
