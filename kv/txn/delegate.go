package txn

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/schema"
)

// A provisional statement whose group is led by another node is delegated to that node, the site. The
// site runs and commits it under the coordinator's transaction ID. The coordinator keeps the table locks
// and answers for the transaction, so fencing and sweeping work as for any other.
//
// It is one stream. The site's first message begins with one of the reply bytes:
//
//	replyDeclined     the site has committed nothing and never will; the rest says why
//	replyRead         the statement had nothing to commit; the rest is its result and its read timestamp
//	replyCommitting   the rest is its result, and replyCommitted or replyDeclined follows
//	replyCommitted    the rest is the commit timestamp and the result, which was as predicted
//
// The result precedes the commit so that it survives a site which dies while committing. That message is
// saved if the coordinator has predicted the result, because the site then commits with no other result.

const methodDelegate = "site.statement"

const (
	replyDeclined = iota + 1
	replyRead
	replyCommitting
	replyCommitted
)

// siteLockWait is how long a site waits for a row lock. The coordinator does any longer waiting, so
// that lock_timeout and deadlocks concern ordinary statements only.
const siteLockWait = 100 * time.Millisecond

// DeclinedError says that a statement's site has not run it. It unwraps to ErrConflict, because the
// coordinator can run the statement itself, in a new transaction.
type DeclinedError struct {
	// Reason is 0, unless the site's Job has returned a *DeclinedError with another.
	Reason byte
	Text   string
}

func (e *DeclinedError) Error() string { return "txn: the leader has not run the statement: " + e.Text }

// Unwrap lets errors.Is(err, ErrConflict) hold.
func (e *DeclinedError) Unwrap() error { return ErrConflict }

// delegation is the coordinator's side of a statement that has been sent.
type delegation struct {
	p       *provisional
	node    schema.NodeID
	attempt schema.Timestamp
	// stream is nil once it is closed, which closeStream does.
	stream *siteStream
	// mayCommit is set until the site has said that it commits nothing.
	mayCommit bool
	// hasResult says that the result has arrived, or was predicted.
	hasResult bool
	// isCommitted says that the outcome has come with the result.
	isCommitted bool
	// isOverdue says that the site has not answered within learnTimeout of a cancellation.
	isOverdue bool
	// lost says why the outcome is missing, if the stream has ended with the result known.
	lost error
	// confirmedAt is the timestamp whose metadata revision has confirmed the statement, or 0.
	confirmedAt schema.Timestamp
}

// Expectation says what a delegated statement will probably do.
type Expectation uint8

const (
	// ExpectWrite is right for any statement.
	ExpectWrite Expectation = iota
	// ExpectNoWrite saves a round trip if the statement writes nothing, and wastes a call if it does.
	ExpectNoWrite
	// ExpectPredicted must be used for a job that has a Prediction. If the site's reply is lost, Delegate
	// returns a nil result, which stands for the predicted one.
	ExpectPredicted
)

// Delegate sends a job to the leader of the statement's group, and returns its result. BeginProvisional
// has asked for that. The result of a query is final. That of a statement which writes counts only when
// Commit has succeeded, and ctx must last until then. Delegate does not keep job.
//
// If ctx ends and the site commits all the same, Delegate still returns the result and Commit succeeds.
// A caller that has a result should therefore go on to Commit, whether or not ctx has ended.
//
// After a *DeclinedError with a Reason, Delegate may be called again.
func (t *Txn) Delegate(ctx context.Context, job []byte, expected Expectation) (result []byte, wrote bool, err error) {
	p, db := t.provisional, t.db
	if err := t.LockWritten(ctx); err != nil {
		return nil, false, err
	}
	node, err := p.group.Leader(ctx)
	if err != nil {
		return nil, false, &DeclinedError{Text: err.Error()}
	}
	if ctx.Err() != nil {
		db.Admission().NoteAbandoned()
		return nil, false, context.Cause(ctx)
	}
	both := &struct { // one allocation
		delegation
		siteStream
	}{delegation: delegation{p: p, node: node, attempt: t.lastStamp, mayCommit: len(p.footprint.Written) > 0}}
	d, stream := &both.delegation, &both.siteStream
	if d.mayCommit {
		t.register()
	}
	admission.StepAside(ctx) // the site admits it
	p.delegation = d

	var confirmation error
	if err = d.openStream(ctx, stream, job, d.mayCommit && expected != ExpectPredicted); err == nil {
		if expected == ExpectNoWrite { // the oracle answers while the site works
			confirmation = d.confirm(ctx)
		}
		result, err = stream.Recv()
	}
	if ctx.Err() != nil {
		db.Admission().NoteAbandoned() // it has probably waited at its site, which cannot pace this node's logins
		cause := context.Cause(stream.ctx)
		d.mayCommit, d.isOverdue = d.mayCommit && !errors.Is(cause, errAbortWon), err != nil && errors.Is(cause, errSiteSilent)
	}
	if err == nil && len(result) > 0 && result[0] == replyCommitting {
		d.noteResult(ctx)
		return result[1:], true, nil
	}
	d.closeStream()
	if r := wire.NewReader(result); err == nil && r.Uint() == replyCommitted {
		t.committedAt, d.hasResult, d.isCommitted = route.ReadTimestamp(r), true, true
		return r.Rest(), true, r.Err()
	}
	if err != nil || len(result) == 0 || result[0] != replyRead {
		if err = d.decline(ctx, result, err); d.mayCommit && expected == ExpectPredicted {
			d.hasResult, d.lost = true, err // Commit finds out what has happened
			return nil, true, nil
		}
		return nil, false, err
	}
	if d.mayCommit = false; confirmation != nil {
		return nil, false, confirmation
	}
	result, err = d.acceptRead(ctx, result)
	return result, false, err
}

// acceptRead returns the result in a replyRead. It confirms the metadata, unless that was done with a
// timestamp at or above the site's read timestamp. A lower one does not suffice: the site may have read rows
// that came with a later change of the catalog, or missed rows in later shards, and its own metadata may lag.
func (d *delegation) acceptRead(ctx context.Context, reply []byte) ([]byte, error) {
	end := len(reply) - 8
	if end < 1 {
		return nil, wire.ErrCorrupt
	}
	if readTS := schema.Timestamp(binary.BigEndian.Uint64(reply[end:])); d.confirmedAt == 0 || readTS > d.confirmedAt {
		return reply[1:end], d.confirm(ctx)
	}
	return reply[1:end], nil
}

// request encodes the statement for runDelegated.
func (d *delegation) request(job []byte) []byte {
	p, t := d.p, d.p.t
	w := wire.Writer{B: make([]byte, 0, 64+len(job))}
	p.group.WriteTarget(&w)
	w.Raw(t.id[:])
	w.Uint(uint64(t.Session))
	w.Uint(uint64(d.attempt))
	w.Int(p.basis.Definitions)
	w.Int(p.footprint.shardsRev(t.view))
	w.Raw(job)
	return w.B
}

// confirm checks the metadata of a statement that commits nothing. The site has confirmed its own term.
func (d *delegation) confirm(ctx context.Context) error {
	db := d.p.t.db
	s, err := db.confirmBasis(ctx, &d.p.basis)
	d.confirmedAt = s.first
	if err == nil && db.opts.Peers.Registry.View().Banned(d.node) {
		err = errStale
	}
	return err
}

// decline returns the error for a reply that is no success, and notes whether it is final.
func (d *delegation) decline(ctx context.Context, reply []byte, err error) error {
	switch {
	case err == nil && len(reply) >= 2 && reply[0] == replyDeclined:
		if d.mayCommit = false; ctx.Err() == nil {
			return &DeclinedError{Reason: reply[1], Text: string(reply[2:])}
		}
	case err == nil:
		err = wire.ErrCorrupt
	case errors.Is(err, wire.ErrUnreachable):
		d.mayCommit = false
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return &DeclinedError{Text: err.Error()}
}

// end ends the transaction. With wantsCommit it is Commit. Otherwise the statement has failed here, and
// it returns nil if the site has not committed, or ErrUnknown.
func (d *delegation) end(ctx context.Context, wantsCommit bool) error {
	t := d.p.t
	isCommitted, err := d.outcome(ctx, wantsCommit)
	switch {
	case errors.Is(err, ErrUnknown):
		t.endUnknown(false)
		return err
	case isCommitted && (!wantsCommit || !d.hasResult):
		// The caller would report a failure, and its client would run the statement a second time.
		err = fmt.Errorf("%w: transaction %s has committed, but its result is lost", ErrUnknown, t.id)
	case isCommitted:
		t.db.noteFresh(t.committedAt)
	case !wantsCommit:
		err = nil
	}
	t.end()
	return err
}

// outcome returns whether the site has committed. The error is ErrUnknown, or says why it has not.
func (d *delegation) outcome(ctx context.Context, wantsCommit bool) (isCommitted bool, err error) {
	t := d.p.t
	if d.isCommitted {
		return true, nil
	}
	if err = d.lost; d.stream != nil && wantsCommit {
		var reply []byte
		reply, err = d.stream.Recv()
		if r := wire.NewReader(reply); err == nil && r.Uint() == replyCommitted {
			t.committedAt = route.ReadTimestamp(r)
			d.closeStream()
			return true, nil
		}
		err = d.decline(ctx, reply, err)
	}
	if d.closeStream(); !d.mayCommit {
		return false, err
	}
	// The site may commit yet, or its request may still be on its way. The first decision in the log stands.
	limit := learnTimeout
	if d.isOverdue {
		limit = 0 // interrupt has used up the time
	}
	o, failure := t.learnWithin(limit, d.p.group, d.attempt, func(context.Context) (replica.Outcome, error) { return replica.Outcome{}, errStale })
	if t.committedAt = o.TS; o.Committed {
		return true, nil
	}
	if errors.Is(failure, ErrUnknown) || err == nil {
		err = failure
	}
	return false, err
}

// Job is a delegated statement at its site.
type Job interface {
	// Footprint must agree with the coordinator's.
	Footprint() *Footprint
	// Run runs the statement in t, and appends its result to dst. It does not end t.
	Run(ctx context.Context, t *Txn, dst []byte) ([]byte, error)
	// Prediction reports, after Run, whether the coordinator has predicted the result, and whether it was right.
	Prediction() (isMade, isRight bool)
}

// ServeDelegated runs the statements that other nodes delegate to this one, until remove is called. open
// decodes the argument of Delegate.
func (db *DB) ServeDelegated(open func(job []byte) (Job, error)) (remove func()) {
	mux := db.router.Mux()
	removeSingle := mux.HandleExchange(methodDelegate, func(ctx context.Context, request []byte, pipe wire.Pipe) ([]byte, error) {
		return db.serveDelegated(ctx, request, pipe, open)
	})
	removeBatch := mux.HandleExchange(methodDelegateBatch, func(ctx context.Context, request []byte, _ wire.Pipe) ([]byte, error) {
		return db.serveBatch(ctx, request, open)
	})
	removeLock := mux.Handle(methodDelegateLock, func(ctx context.Context, request []byte) (_ []byte, err error) {
		defer db.sites.SurvivePanic(&err)
		return orDeclined(db.runDelegatedLock(ctx, request, open))
	})
	return func() {
		removeLock()
		removeSingle()
		removeBatch()
	}
}

// serveDelegated runs a statement, and returns its last reply. pipe is nil for a query of a batch.
func (db *DB) serveDelegated(ctx context.Context, request []byte, pipe wire.Pipe, open func([]byte) (Job, error)) (last []byte, err error) {
	defer db.sites.SurvivePanic(&err)
	return orDeclined(db.runDelegated(ctx, request, pipe, open))
}

// orDeclined returns the last reply of a site, which is a refusal after any error but ErrUnknown.
func orDeclined(last []byte, err error) ([]byte, error) {
	if err == nil || errors.Is(err, ErrUnknown) {
		return last, err
	}
	reply := []byte{replyDeclined, 0}
	if declined, ok := errors.AsType[*DeclinedError](err); ok {
		reply[1] = declined.Reason
	}
	return append(reply, err.Error()...), nil
}

// runDelegated returns the last message of the stream. After any error but ErrUnknown nothing is committed.
func (db *DB) runDelegated(ctx context.Context, request []byte, pipe wire.Pipe, open func([]byte) (Job, error)) ([]byte, error) {
	r := wire.NewReader(request)
	id, witness := route.ReadTarget(r)
	t := &Txn{db: db, id: route.ReadTxnID(r)}
	t.Locking = Locking{Session: replica.SessionID(r.Uint()), CallerRetries: true, Keys: FirstKeysAtCommit, Timeout: siteLockWait}
	p := &provisional{t: t, group: db.leader(id), attempt: route.ReadTimestamp(r)}
	definitions, shardsRev, encoded := r.Int(), r.Int(), r.Rest()
	if r.Err() != nil || p.attempt == 0 {
		return nil, wire.ErrCorrupt
	}
	job, err := open(encoded)
	if err != nil {
		return nil, err
	}
	task := db.Admission().NewTask()
	defer task.Finish()
	// The queries of a batch do not wait, because each coordinator has only a few batches on their way.
	if ctx = admission.WithTask(ctx, task); pipe != nil {
		if err := task.Admit(ctx, admission.Ticket{Kind: job.Footprint().kind(), BeforeWait: wire.WatchCaller}); err != nil {
			return nil, err
		}
	}
	t.locks.Txn, t.buffered, p.footprint = t.id, db.buffers.NewSet(t.id), job.Footprint()
	defer func() { _ = t.Rollback(db.halted) }() // it does nothing after Commit, and the sweeper makes up for a failure
	if err := p.beginVisit(ctx, definitions, shardsRev); err != nil {
		return nil, err
	}
	result, err := job.Run(ctx, t, append(make([]byte, 0, 512), replyRead))
	switch {
	case err != nil:
		return nil, err
	case t.outdated:
		return nil, errStale
	case t.buffered.Bytes() == 0:
		// The witness is from after the statement began, like the coordinator's check of the metadata.
		return binary.BigEndian.AppendUint64(result, uint64(t.readTS)), p.confirmTerm(replica.WithWitness(ctx, id, witness))
	case pipe == nil:
		return nil, errors.New("a statement of a batch must not write")
	}
	if isMade, isRight := job.Prediction(); !isMade {
		result[0] = replyCommitting
		if err := pipe.Send(result); err != nil {
			return nil, err
		}
		result = result[:1]
	} else if !isRight {
		return nil, errors.New("the result is not the predicted one")
	}
	if err := t.Commit(ctx); err != nil {
		return nil, err
	}
	w := wire.Writer{B: []byte{replyCommitted}}
	w.Uint(uint64(t.committedAt))
	w.Raw(result[1:])
	return w.B, nil
}

// beginVisit begins a delegated statement at its site, with metadata at least as new as the coordinator's.
func (p *provisional) beginVisit(ctx context.Context, definitions, shardsRev int64) error {
	t, db := p.t, p.t.db
	if !(site{db}).Serving() {
		return ErrClosed
	}
	view, err := db.awaitViews(ctx, max(definitions, shardsRev))
	if err != nil {
		return err
	}
	local := p.group.Local()
	if _, own := db.opts.Peers.Catalog(); own != definitions || local == nil || p.footprint.group(view) != p.group.ID() {
		return errStale
	}
	p.home = p.footprint.homeIn(view)
	// Even if the statement takes a timestamp here, it is confirmed like a provisional one.
	err = p.begin(ctx, definitions, view, local)
	t.provisional = p
	if err == nil && p.term == 0 {
		err = errStale
	}
	return err
}
