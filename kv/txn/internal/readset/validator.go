package readset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// ErrChanged means that another transaction has changed what a serializable transaction has read.
var ErrChanged = fmt.Errorf("%w: rows that the transaction has read were changed", txnerr.ErrConflict)

// Env has what validation needs of a node, as a coordinator and as a leader.
type Env struct {
	Sites *remotescan.Env
	// Now returns a new timestamp.
	Now func(context.Context) (schema.Timestamp, error)
	// Stamp reserves n timestamps. It returns the first, and a view that is new enough for it.
	Stamp func(ctx context.Context, n int) (schema.Timestamp, *cluster.View, error)
	// NeededRev returns a revision that another node must have reached before it acts for this one.
	NeededRev func() int64
}

// Validator checks a copy of a transaction's read set. It is safe for concurrent use, because the
// anchor's call may outlive the commit that caused it.
type Validator struct {
	env    *Env
	txn    replica.TxnID
	since  schema.Timestamp
	tables []tableReads
	// failure is why the last validation failed. The anchor only reports that it has.
	failure atomic.Pointer[error]
}

// NewValidator returns a Validator of what a transaction has read since its snapshot, or nil if it
// has recorded nothing. reads may be nil.
func (e *Env) NewValidator(reads *Set, txn replica.TxnID, since schema.Timestamp) *Validator {
	tables := reads.list()
	if len(tables) == 0 {
		return nil
	}
	return &Validator{env: e, txn: txn, since: since, tables: tables}
}

// ReadsOnlyWrittenRows reports whether the transaction has read nothing but single rows that it
// also replaces or deletes. The commit checks those rows under their locks, so a transaction such as
// UPDATE … WHERE id = 1 needs no validation and can commit in one phase.
func (v *Validator) ReadsOnlyWrittenRows(writeSets [][]byte) bool {
	const maxRows = 64
	type row struct {
		storage schema.TableID
		key     string
	}
	unchecked := map[row]struct{}{}
	for _, reads := range v.tables {
		for i := range reads.spans {
			if !reads.spans[i].point || len(unchecked) == maxRows {
				return false
			}
			unchecked[row{reads.storage, string(reads.spans[i].rowKey())}] = struct{}{}
		}
	}
	for _, ws := range writeSets {
		for it := mvcc.ReadWrites(ws); len(unchecked) > 0 && it.Next(); {
			if w := &it.Write; !w.Index && w.Check == mvcc.Unchanged && w.CheckTS == v.since {
				delete(unchecked, row{w.Shard.Table, string(w.Key)})
			}
		}
	}
	return len(unchecked) == 0
}

// Validate returns ErrChanged if a transaction that commits after the snapshot and before
// commit writes something that was read.
func (v *Validator) Validate(ctx context.Context, commit schema.Timestamp) error {
	// The view of a later timestamp has every shard that was written before commit (X1).
	_, view, err := v.env.Stamp(ctx, 1)
	if err == nil {
		err = remotescan.InParallel(ctx, len(v.tables), func(ctx context.Context, i int) error {
			return v.validateTable(ctx, view, v.tables[i], commit)
		})
	}
	if err != nil {
		v.failure.Store(&err)
	}
	return err
}

// Explain replaces the anchor's refusal of a commit with the validator's reason, if there is one.
func (v *Validator) Explain(refusal error) error {
	if v != nil && errors.Is(refusal, replica.ErrAborted) {
		if failure := v.failure.Load(); failure != nil && errors.Is(*failure, ErrChanged) {
			return ErrChanged
		}
	}
	return refusal
}

func (v *Validator) validateTable(ctx context.Context, view *cluster.View, reads tableReads, commit schema.Timestamp) error {
	// Dropped slices leave no versions.
	for _, d := range view.Drops(reads.storage) {
		if d.At > v.since && slices.ContainsFunc(reads.spans, func(s readSpan) bool { return s.times.Lo < d.Before && d.From < s.times.Hi }) {
			return ErrChanged
		}
	}
	q := readQuery{
		point: read.Point{Txn: v.txn, At: commit - 1, Present: v.since, Rev: v.env.NeededRev(), Storage: reads.storage, Locked: true},
		spans: reads.spans,
	}
	q.point.Placement, q.point.Rev = view.PlacementRev(), max(q.point.Rev, view.PlacementRev())
	// The first round may find index entries whose rows are in other groups. The second checks those rows.
	for len(q.spans) > 0 {
		more, err := v.askGroups(ctx, view, &q)
		if err != nil {
			return err
		}
		// The catalog is read after the rows, because a table or an index loses them only after the
		// catalog has changed. TRUNCATE and rewrites also give a table another storage ID.
		tbl := v.env.Sites.Local.Table(reads.storage)
		if tbl == nil || tbl.Kept != nil {
			return ErrChanged
		}
		if slices.ContainsFunc(q.spans, func(s readSpan) bool { return s.index != 0 && tbl.Index(s.index) == nil }) {
			more = []readSpan{wholeTable} // writers have not kept the index up to date
		}
		q.spans = more
	}
	return nil
}

// askGroups sends a query to all groups that may store something in its spans. It returns the spans
// that remain to be checked.
func (v *Validator) askGroups(ctx context.Context, view *cluster.View, q *readQuery) ([]readSpan, error) {
	all, apart := q.spans[0], false
	for i := range q.spans {
		all, apart = all.merge(&q.spans[i]), apart || q.spans[i].apart
	}
	groups, _ := view.ShardGroups(q.point.Storage, all.times.Lo, all.times.Hi, all.nulls)
	if apart {
		for _, s := range view.AllShards(q.point.Storage) {
			if !slices.Contains(groups, s.Group) {
				groups = append(groups, s.Group)
			}
		}
	}
	answers := make([]readAnswer, len(groups))
	err := route.ForEach(ctx, v.env.Sites.Router.Groups(groups), func(ctx context.Context, i int) error {
		err := v.env.Sites.AtLeader(ctx, groups[i], methodValidateReads, func(g *replica.Group) (err error) {
			answers[i], err = v.env.validateHere(ctx, g, q)
			return err
		}, q.write, func(r *wire.Reader) { answers[i] = decodeReadAnswer(r) })
		if err == nil && answers[i].changed {
			return ErrChanged
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	rows := New()
	for _, a := range answers {
		if a.tooManyRows {
			return []readSpan{wholeTable}, nil
		}
		for _, locator := range a.rows {
			rows.add(q.point.Storage, spanOfRow(locator))
		}
	}
	return sortedSpans(rows.tables[q.point.Storage]), nil
}

// ValidateNow validates the reads against all that has been committed so far.
func (v *Validator) ValidateNow(ctx context.Context) error {
	now, err := v.env.Now(ctx)
	if err != nil {
		return err
	}
	return v.Validate(ctx, now)
}

// Storages returns the storage IDs of the tables that were read, in ascending order.
func (v *Validator) Storages() (ids []schema.TableID) {
	for _, reads := range v.tables {
		ids = append(ids, reads.storage)
	}
	return ids
}

// Restrict makes the Validator ignore all tables but one.
func (v *Validator) Restrict(storage schema.TableID) {
	v.tables = slices.DeleteFunc(v.tables, func(r tableReads) bool { return r.storage != storage })
}
