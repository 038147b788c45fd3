package catalog

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// A batch takes further changes while it stays below these limits, which are far below etcd's.
const (
	maxBatchOps   = 1024
	maxBatchBytes = 512 << 10
)

// commitRequest is the request of one Tx.Commit.
type commitRequest struct {
	tx   *Tx
	rows Rows
}

// member is a request within a batch.
type member struct {
	*job[commitRequest]
	// point is the change upon the catalog and the earlier members.
	point Point
}

// batchCommit stores the changes of several transactions with one etcd transaction. The result is
// the same as if they had committed one after the other.
type batchCommit struct {
	catalog *Catalog
	// candidates are the jobs that the next attempt may take, and members those of the last attempt.
	candidates []*job[commitRequest]
	members    []member
	// mark tells this batch from any other after an unknown outcome.
	mark []byte

	uncertain bool  // a transaction may have taken place
	delayed   bool  // a transaction was not answered, so it may still take place later
	on        int64 // the revision of revisionKey that it needed
	lost      bool  // nobody can tell any more
}

// commitBatch commits the first of the jobs, and as many others as fit beside it. Only one batch runs
// at a time, because an unknown outcome is found out by what is stored next.
func (c *Catalog) commitBatch(jobs []*job[commitRequest]) {
	b := &batchCommit{catalog: c, candidates: jobs, mark: []byte(rand.Text())}
	var err error
	for {
		err = c.commits.retryInTurn(c.halted, c, b.attempt)
		if !b.uncertain || b.lost || !errors.Is(err, etcd.ErrUnavailable) {
			break
		}
	}
	if err != nil && !b.uncertain {
		err = notWritten(err)
	}
	for _, m := range b.members {
		if m.request.tx.inDoubt = err != nil && b.uncertain; err == nil {
			m.request.tx.Point = m.point
		}
		m.finish(err)
	}
	if err != nil && len(b.members) == 0 { // the store could not be read, and each job would wait as long again
		for _, j := range jobs {
			if !j.isFinished() {
				j.finish(err)
			}
		}
	}
}

// notWritten marks the errors after which a caller would otherwise doubt the outcome. It would then end
// all sessions of the node to settle it.
func notWritten(err error) error {
	if errors.Is(err, etcd.ErrUnavailable) || errors.Is(err, etcd.ErrClosed) {
		return fmt.Errorf("%w (%w)", err, etcd.ErrNotWritten)
	}
	return err
}

func (b *batchCommit) attempt(ctx context.Context, v *View) error {
	c := b.catalog
	if b.uncertain {
		// The view was taken first. If it shows another change of the catalog, the earlier attempts
		// can no longer succeed, so a missing mark is final.
		kv, _, _, err := c.store.Get(ctx, c.doneKey())
		if err != nil {
			return err
		}
		if bytes.Equal(kv.Value, b.mark) {
			_, err = c.mirror.Wait(ctx, kv.ModRev)
			return err
		}
		b.delayed = b.delayed && v.definitionsKeyRev == b.on
		b.uncertain = b.delayed // otherwise it is now certain that nothing was stored
	}
	txn, err := b.compose(ctx, v)
	if err != nil || len(b.members) == 0 {
		return err
	}
	if v.isUnused() {
		txn.Then = append(txn.Then, etcd.Put(postgresKey, nil))
	}
	txn.If = append(txn.If, etcd.Cond{Key: revisionKey, ModRev: v.definitionsKeyRev})
	txn.Then = append(txn.Then, etcd.Put(revisionKey, b.mark), etcd.Put(c.doneKey(), b.mark))
	res, err := c.send(ctx, c.txn, txn)
	switch {
	case errors.Is(err, etcd.ErrUncertain):
		b.uncertain, b.on = true, v.definitionsKeyRev
		b.delayed = b.delayed || !errors.Is(err, etcd.ErrNoSpace)
		return err
	case err != nil && b.uncertain:
		b.lost = true                                         // the refusal does not speak for the attempts before
		return fmt.Errorf("%w: %v", etcd.ErrUnavailable, err) //nolint:errorlint // Callers must not take it for that refusal.
	case errors.Is(err, etcd.ErrClosed):
		b.uncertain = true // the store may have closed after it had sent the transaction
		return err
	case err != nil:
		return err
	case !res.OK:
		return etcd.ErrConflict
	}
	// The changes are stored. If the wait fails, nobody may take that for a refusal.
	b.uncertain, b.on = true, v.definitionsKeyRev
	_, err = c.mirror.Wait(ctx, res.Rev)
	return err
}

// compose chooses the members, and returns their conditions and operations. It fails the jobs that
// cannot commit upon v. A job that conflicts only with an earlier member waits for the next batch,
// because that member may yet fail.
func (b *batchCommit) compose(ctx context.Context, v *View) (txn etcd.Txn, err error) {
	var members []member
	keys, size := map[string]bool{}, 0
	candidates := b.candidates
	if b.uncertain { // the mark must go on standing for the same changes
		candidates = nil
		for _, m := range b.members {
			candidates = append(candidates, m.job)
		}
	}
	for _, j := range candidates {
		if j.isFinished() {
			continue
		}
		point, part, err := j.request.tx.prepare(ctx, v, j.request.rows)
		switch {
		case err != nil && b.uncertain:
			return txn, err
		case err != nil && len(members) == 0:
			j.finish(notWritten(err))
			continue
		case err != nil:
			continue
		}
		partSize := 0
		for _, op := range part.Then {
			partSize += op.Size()
		}
		if len(members) > 0 {
			// A condition of one change must not fail the others, and etcd takes each key only once.
			if len(txn.If)+len(part.If) > 0 || len(txn.Then)+len(part.Then) > maxBatchOps || size+partSize > maxBatchBytes {
				break
			}
			if slices.ContainsFunc(part.Then, func(op etcd.Op) bool { return keys[op.Key()] }) {
				continue
			}
		}
		for _, op := range part.Then {
			keys[op.Key()] = true
		}
		txn.If, txn.Then, size = append(txn.If, part.If...), append(txn.Then, part.Then...), size+partSize
		members, v = append(members, member{j, point}), point.view
	}
	b.members = members
	return txn, nil
}

// prepare returns the change upon v, and the part of an etcd transaction that stores it.
func (t *Tx) prepare(ctx context.Context, v *View, rows Rows) (p Point, txn etcd.Txn, err error) {
	if p, err = t.upon(ctx, v); err != nil {
		return p, txn, err
	}
	for id, version := range rows.Tables {
		if x := v.TableByID(id); x == nil || x.Version != version {
			return p, txn, ErrChanged
		}
	}
	if txn, err = t.catalog.transaction(ctx, v, p.complete(rows.Since)); err != nil {
		return p, txn, err
	}
	for id, draft := range t.drafts {
		txn.Then = append(txn.Then, etcd.Delete(DraftKey(schema.TableID(id))))
		if draft == nil && p.view.ObjectByID(id) == nil {
			txn.Then = append(txn.Then, etcd.DeletePrefix(countersPrefix(id)))
		}
	}
	if rows.Decision != "" {
		txn.Then = append(txn.Then, etcd.Put(live.DecisionKey(rows.Decision), []byte(rows.Decision)))
	}
	return p, txn, nil
}
