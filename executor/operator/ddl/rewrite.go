package ddl

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/operator/write"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// rewriter writes rows of tables anew: each into a draft, which the change of the catalog
// makes the storage of its table. Others see the old rows until that is committed.
type rewriter struct {
	q       *op.Context
	catalog Catalog
	db      DB
	build   Build
	change  *schema.Change // its own
	made    newSequences
}

// run writes the rows of all rewrites, makes the change, and returns it as Catalog.Apply does.
func (r *rewriter) run(all []physical.Rewrite) (*schema.Change, error) {
	r.made = newSequences{Sequences: r.q.Session.Sequences, new: map[uint32]*newSequence{}}
	for _, o := range r.change.Objects {
		if len(all) > 0 && o.ID >= schema.NewID && o.Sequence != nil {
			r.made.new[uint32(o.ID)] = &newSequence{object: o}
		}
	}
	for i := range all {
		if err := r.rewrite(&all[i], r.change.Tables[all[i].Table]); err != nil {
			return nil, err
		}
	}
	r.made.settle()
	made, err := r.catalog.Apply(r.q.Go, r.change)
	if err != nil {
		return nil, changeError(err)
	}
	r.made.tell(r.q.Go, r.change, made)
	return made, nil
}

// rewrite fills a draft with the rows of w and makes it the storage of t, which is in the
// change.
func (r *rewriter) rewrite(w *physical.Rewrite, t *schema.Table) (err error) {
	draft, err := r.catalog.Draft(r.q.Go, t)
	if err != nil {
		return Error(err, t)
	}
	q := r.q.Child(r.q.Go)
	defer q.Close()
	q.Session.Sequences = &r.made
	in, err := r.build(w.Input)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	rules, err := newRowRules(t, w.Checks)
	if err != nil {
		return err
	}
	deriver, err := write.NewDeriver(t, w.Derived)
	if err != nil {
		return err
	}
	if err := in.Open(q); err != nil {
		return err
	}
	_, err = r.db.Fill(q.Go, draft, func() (*vector.Batch, error) {
		if err := q.Check(); err != nil {
			return nil, err
		}
		b, err := in.Next()
		if b == nil || err != nil {
			return nil, err
		}
		if err := rules.verify(q, b); err != nil {
			return nil, err
		}
		return deriver.Derive(q, b)
	})
	if err != nil {
		return duplicate(err, q)
	}
	UseDraft(t, draft)
	return nil
}

// UseDraft makes a filled draft the storage of t, which must be a copy of the table's descriptor.
func UseDraft(t, draft *schema.Table) {
	t.StorageID, t.Since, t.Indexes = draft.ID, 0, draft.Indexes
	t.Origin = draft.Origin                                     // the catalog gives a draft one if the table has none
	t.OrderBy, t.OrderSource = draft.OrderBy, draft.OrderSource // the indexes may have chosen it
}

// rowRules are what new rows must not fulfil.
type rowRules struct {
	checks []physical.NewRowCheck
	conds  *compute.Program // nil without checks
}

func newRowRules(t *schema.Table, checks []physical.NewRowCheck) (r rowRules, err error) {
	if len(checks) == 0 {
		return r, nil
	}
	conds, in := make([]expr.Expr, len(checks)), make([]types.Type, len(t.Columns))
	for i := range checks {
		conds[i] = checks[i].Cond
	}
	for i := range t.Columns {
		in[i] = t.Columns[i].Type
	}
	r.checks = checks
	r.conds, err = compute.Compile(conds, in)
	return r, err
}

func (r *rowRules) verify(q *op.Context, b *vector.Batch) error {
	if r.conds == nil {
		return nil
	}
	found, err := r.conds.Run(q, b)
	if err != nil {
		return err
	}
	for k, v := range found {
		for _, row := range b.Rows().Selection() {
			if !v.IsNull(int(row)) && v.Bool(int(row)) {
				return rowError(&r.checks[k].RowError)
			}
		}
	}
	return nil
}

// newSequences gives the values of sequences that a change makes, which the catalog does
// not have yet, and of all others.
type newSequences struct {
	op.Sequences
	new map[uint32]*newSequence // by placeholder
}

type newSequence struct {
	object *schema.Object // of the change
	at     catalog.Counter
}

// Next gives n values of a sequence.
func (s *newSequences) Next(ctx context.Context, id uint32, n int, give func(i int, v int64)) error {
	m := s.new[id]
	if m == nil {
		return s.Sequences.Next(ctx, id, n, give)
	}
	step := m.object.Sequence.Increment
	for i := 0; i < n; {
		first, count, err := m.at.Advance(m.object, m.at.Used, int64(n-i))
		if err != nil {
			return err
		}
		for k := range count {
			give(i, first+k*step)
			i++
		}
		m.at = catalog.Counter{Last: first + (count-1)*step, Used: true}
	}
	return nil
}

// settle makes the sequences go on behind what they have given.
func (s *newSequences) settle() {
	for _, m := range s.new {
		if m.at.Used {
			m.object.Sequence.Restart = m.at.Last + m.object.Sequence.Increment
		}
	}
}

// tell notes in the session what the sequences have given, now that they have their ids:
// made is the change as the catalog has made it. They go on in the same way without it.
func (s *newSequences) tell(ctx context.Context, change, made *schema.Change) {
	for i, o := range change.Objects {
		if m := s.new[uint32(o.ID)]; m != nil && m.at.Used {
			_ = s.Set(ctx, uint32(made.Objects[i].ID), m.at.Last, true)
		}
	}
}
