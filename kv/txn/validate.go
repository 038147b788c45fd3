package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/tablelock"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// This file is the coordinator's side of validating a serializable transaction, and
// validate_site.go is the leaders' side. docs/commit-protocol.md explains why it is correct.

// ErrReadChanged means that another transaction has changed what a serializable transaction has
// read. It wraps ErrConflict.
var ErrReadChanged = fmt.Errorf("%w: rows that the transaction has read were changed", ErrConflict)

// shareWait is how long a serializable transaction with DDL waits for the writers of a table that
// it has read.
const shareWait = 3 * time.Second

// validator checks a copy of a transaction's read set. It is safe for concurrent use, because the
// anchor's call may outlive the commit that caused it.
type validator struct {
	db     *DB
	txn    replica.TxnID
	since  schema.Timestamp
	tables []tableReads
	// failure is why the last validation failed. The anchor only reports that it has.
	failure atomic.Pointer[error]
}

// newValidator returns nil if the transaction has recorded no reads.
func (t *Txn) newValidator() *validator {
	tables := t.reads.list()
	if len(tables) == 0 {
		return nil
	}
	return &validator{db: t.db, txn: t.id, since: t.readsSince, tables: tables}
}

// readsOnlyWrittenRows reports whether the transaction has read nothing but single rows that it
// also replaces or deletes. The commit checks those rows under their locks, so a transaction such as
// UPDATE … WHERE id = 1 needs no validation and can commit in one phase.
func (v *validator) readsOnlyWrittenRows(parts []participant) bool {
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
	for _, p := range parts {
		for it := mvcc.ReadWrites(p.rest); len(unchecked) > 0 && it.Next(); {
			if w := &it.Write; !w.Index && w.Check == mvcc.Unchanged && w.CheckTS == v.since {
				delete(unchecked, row{w.Shard.Table, string(w.Key)})
			}
		}
	}
	return len(unchecked) == 0
}

// validate returns ErrReadChanged if a transaction that commits after the snapshot and before
// commit writes something that was read.
func (v *validator) validate(ctx context.Context, commit schema.Timestamp) error {
	// The view of a later timestamp has every shard that was written before commit (X1).
	_, view, err := v.db.stamp(ctx, 1)
	if err == nil {
		err = inParallel(ctx, len(v.tables), func(ctx context.Context, i int) error {
			return v.validateTable(ctx, view, v.tables[i], commit)
		})
	}
	if err != nil {
		v.failure.Store(&err)
	}
	return err
}

// explain replaces the anchor's refusal of a commit with the validator's reason, if there is one.
func (v *validator) explain(refusal error) error {
	if v != nil && errors.Is(refusal, replica.ErrAborted) {
		if failure := v.failure.Load(); failure != nil && errors.Is(*failure, ErrReadChanged) {
			return ErrReadChanged
		}
	}
	return refusal
}

func (v *validator) validateTable(ctx context.Context, view *cluster.View, reads tableReads, commit schema.Timestamp) error {
	q := readQuery{
		point: readPoint{txn: v.txn, at: commit - 1, present: v.since, rev: v.db.neededRev(), storage: reads.storage, locked: true},
		spans: reads.spans,
	}
	// The first round may find index entries whose rows are in other groups. The second checks those rows.
	for len(q.spans) > 0 {
		more, err := v.askGroups(ctx, view, &q)
		if err != nil {
			return err
		}
		// The catalog is read after the rows, because a table or an index loses them only after the
		// catalog has changed. TRUNCATE and rewrites also give a table another storage ID.
		tbl := v.db.opts.Table(reads.storage)
		if tbl == nil {
			return ErrReadChanged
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
func (v *validator) askGroups(ctx context.Context, view *cluster.View, q *readQuery) ([]readSpan, error) {
	all, apart := q.spans[0], false
	for i := range q.spans {
		all, apart = all.merge(&q.spans[i]), apart || q.spans[i].apart
	}
	groups, _ := view.ShardGroups(q.point.storage, all.times.Lo, all.times.Hi, all.nulls)
	if apart {
		for _, s := range view.AllShards(q.point.storage) {
			if !slices.Contains(groups, s.Group) {
				groups = append(groups, s.Group)
			}
		}
	}
	answers := make([]readAnswer, len(groups))
	err := inParallel(ctx, len(groups), func(ctx context.Context, i int) error {
		err := v.db.atLeader(ctx, groups[i], methodValidateReads, func(g *replica.Group) (err error) {
			answers[i], err = v.db.validateHere(ctx, g, q)
			return err
		}, q.write, func(r *wire.Reader) { answers[i] = decodeReadAnswer(r) })
		if err == nil && answers[i].changed {
			return ErrReadChanged
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	rows := newReadSet()
	for _, a := range answers {
		if a.tooManyRows {
			return []readSpan{wholeTable}, nil
		}
		for _, locator := range a.rows {
			rows.add(q.point.storage, spanOfRow(locator))
		}
	}
	return sortedSpans(rows.tables[q.point.storage]), nil
}

// validateNow validates the reads against all that has been committed so far.
func (v *validator) validateNow(ctx context.Context) error {
	now, err := v.db.Now(ctx)
	if err != nil {
		return err
	}
	return v.validate(ctx, now)
}

// protectReads validates the reads of a transaction with DDL. Its commit point comes before its
// timestamp, so no anchor can validate it. Instead it locks the tables that it has read against
// writers, and then the reads stay valid until it ends.
func (t *Txn) protectReads(ctx context.Context) error {
	v := t.newValidator()
	if v == nil || t.done {
		return nil
	}
	for _, reads := range v.tables {
		if t.locks.Has(reads.storage, tablelock.Share) {
			continue
		}
		err := t.lockTable(ctx, reads.storage, tablelock.Share, 0, lockWait{shareWait, ErrReadChanged})
		if errors.As(err, new(*replica.DeadlockError)) {
			return ErrReadChanged // each of two transactions has written a table that the other has read
		} else if err != nil {
			return err
		}
	}
	return v.validateNow(ctx)
}

// explainDuplicate handles the error of a write in a serializable transaction. Keys are checked
// against the newest rows, so a key that the transaction has found free may turn out to be taken.
// The client then has to get a serialization failure, which it retries, as in PostgreSQL.
func (t *Txn) explainDuplicate(ctx context.Context, err error) error {
	duplicate, ok := errors.AsType[*DuplicateKeyError](err)
	if t.reads == nil || !ok {
		return err
	}
	tbl := duplicate.Table
	if v := t.newValidator(); v != nil {
		v.tables = slices.DeleteFunc(v.tables, func(r tableReads) bool { return r.storage != tbl.Storage() })
		if errors.Is(v.validateNow(ctx), ErrReadChanged) {
			return ErrReadChanged
		}
	}
	// The client may roll back to a savepoint and rely on the key being taken, so that is a read.
	spec := Spec{Table: tbl, Lo: allTimes.Lo, Hi: allTimes.Hi, Nulls: true, Key: duplicate.Key}
	if duplicate.Index != nil {
		spec.Key, spec.Index, spec.Ranges = nil, duplicate.Index.ID, []IndexRange{{Equal: duplicate.Key}}
	}
	return cmp.Or(t.noteScan(&spec), err)
}
