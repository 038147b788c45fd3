package txn

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/schema"
)

// A consumer on another node would fetch candidates and then ask for their locks. In a crowd, others have taken
// those rows by then, and it has to fetch more and more. So the leader runs the part of the plan that searches
// and locks, with one request. It reads at the coordinator's snapshot and locks in the coordinator's name. It
// releases nothing, because a late copy of the request could otherwise release later locks.
//
// The reply is that of a declined statement, or replyRead, the term of the locks (0 for none) and the result.

const methodDelegateLock = "site.lock"

// MayDelegateLock reports whether DelegateLock is possible and of use for a plan that reads and locks one table.
func (t *Txn) MayDelegateLock(f *Footprint) bool {
	if !t.db.shared() || t.isolation != ReadCommitted || t.reads != nil || t.provisional != nil || t.guarded || t.readTS == 0 {
		return false
	}
	// The leader knows neither the transaction's writes nor its own descriptors.
	storage := f.Storages[0]
	if t.HasWritten(storage) && t.buffered.Bytes() > 0 || t.isChanging(storage) {
		return false
	}
	id := f.group(t.view)
	return id != schema.SystemGroup && t.db.leader(id).Local() == nil
}

// DelegateLock has the leader run a job that only reads, and locks with replica.SkipLocked. After a *DeclinedError
// the caller can run the plan itself, at the same snapshot. Any rows that the leader has locked stay locked.
func (t *Txn) DelegateLock(ctx context.Context, f *Footprint, job []byte) ([]byte, error) {
	// The table's lock keeps its shards in their group.
	w, err := t.locksRows(ctx, f.Written[0])
	if err != nil {
		return nil, err
	}
	id := f.group(t.view)
	if id == schema.SystemGroup {
		return nil, &DeclinedError{Text: "the table has several groups"}
	}
	group, groups := t.db.leader(id), len(t.locked)
	t.lockedIn(group) // the group must be unlocked whatever becomes of the request
	w.lockedRows = true

	request := wire.Writer{B: make([]byte, 0, 64+len(job))}
	group.WriteTarget(&request)
	request.Raw(t.id[:])
	request.Uint(uint64(t.Session))
	request.Uint(uint64(t.lockLevel))
	request.Uint(uint64(t.readTS))
	request.Int(t.statement().Point(w.tbl.Storage()).Rev)
	request.Raw(job)
	reply, err := t.db.callLeader(ctx, group, methodDelegateLock, request.B)
	r := wire.NewReader(reply)
	if err != nil || r.Uint() != replyRead {
		return nil, new(delegation).decline(ctx, reply, err)
	}
	if term := r.Uint(); term != 0 {
		k := locker{w: w, wait: replica.SkipLocked, only: true, list: t.buffer(id)}
		t.statementLocks.spent++
		err = k.record(lockAnswer{term: term})
	} else {
		t.locked = slices.Delete(t.locked, groups, len(t.locked)) // the end of an empty poll need not call the group
	}
	return r.Rest(), errors.Join(err, r.Err())
}

// callLeader makes one attempt. It does not search for the leader, because the caller has another way.
func (db *DB) callLeader(ctx context.Context, group *route.Group, method string, request []byte) ([]byte, error) {
	node, err := group.Leader(ctx)
	if err != nil {
		return nil, err
	}
	if node == db.opts.Node {
		// The site would end a second Txn with the same ID here, and leaders would take the first for ended too.
		return nil, errStale
	}
	watched, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer group.Watch(watched, node, cancel)()
	return db.Network().Call(watched, node, method, request)
}

// runDelegatedLock is the leader's side of DelegateLock.
func (db *DB) runDelegatedLock(ctx context.Context, request []byte, open func([]byte) (Job, error)) ([]byte, error) {
	r := wire.NewReader(request)
	id, witness := route.ReadTarget(r)
	t := &Txn{db: db, id: route.ReadTxnID(r), guarded: true}
	t.Locking = Locking{Session: replica.SessionID(r.Uint()), Early: true}
	t.lockLevel, t.readTS = uint32(r.UintMax(math.MaxUint32)), route.ReadTimestamp(r)
	rev, encoded := r.Int(), r.Rest()
	if r.Err() != nil || t.readTS == 0 {
		return nil, wire.ErrCorrupt
	}
	job, err := open(encoded)
	if err != nil {
		return nil, err
	}
	if !(site{db}).Serving() {
		return nil, ErrClosed
	}
	if t.view, err = db.awaitViews(ctx, rev); err != nil {
		return nil, err
	}
	if job.Footprint().group(t.view) != id || db.leader(id).Local() == nil {
		return nil, errStale
	}
	task := db.Admission().NewTask()
	defer task.Finish()
	if err := task.Admit(ctx, admission.Ticket{IsUnderway: true, BeforeWait: wire.WatchCaller}); err != nil {
		return nil, err
	}
	t.present, t.moment = t.readTS, db.Leaders.Emptied.Now()
	t.locks.Txn, t.buffered = t.id, db.buffers.NewSet(t.id)
	defer func() {
		t.locked = nil // they are the coordinator's
		t.end()
	}()
	result, err := job.Run(replica.WithWitness(admission.WithTask(ctx, task), id, witness), t, nil)
	switch {
	case err != nil:
		return nil, err
	case t.outdated || t.buffered.Bytes() > 0 || slices.ContainsFunc(t.locked, func(l lockedGroup) bool { return l.group.ID() != id }):
		return nil, errStale
	}
	term := uint64(0)
	if len(t.locked) > 0 {
		term = t.locked[0].term
	}
	reply := wire.Writer{B: append(make([]byte, 0, 16+len(result)), replyRead)}
	reply.Uint(term)
	reply.Raw(result)
	return reply.B, nil
}
