package txn

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// ticketLife is how long after its arrival a job may commit under its ticket. Groups refuse a commit whose
// attempt is older than their records, so a slower job agrees on a new attempt with its origin.
const ticketLife = 500 * time.Millisecond

// maxUnblockedSend is a size of message that fits into the buffers of any connection.
const maxUnblockedSend = 4 << 10

// Guest is a job that another node has forwarded to this one; see forward.go. It belongs to the job's goroutine.
type Guest struct {
	// ReturnsNoRows lets the reply wait for the outcome of its commit. If this machine fails in between,
	// the client gets an unknown outcome, but misses no rows that the statement has taken from a queue.
	ReturnsNoRows bool

	db     *DB
	origin schema.NodeID
	pipe   wire.Pipe
	cancel context.CancelCauseFunc
	// loan is nil unless the origin has lent its transaction.
	loan *borrowed
	// ticket names the commit that the origin expects, and arrived is when it came. hasBegun says that a
	// transaction has got its ID.
	ticket   commitName
	arrived  time.Time
	hasBegun bool

	reply []byte
	// isAnnounced says that reply has been sent with a commit.
	isAnnounced bool
	// witnessed has the terms that the origin has to confirm. basis, unless nil, is the metadata that it has
	// to confirm for a provisional statement that has read at readTS.
	witnessed []witnessedTerm
	basis     *replica.Basis
	readTS    schema.Timestamp
}

type witnessedTerm struct {
	group   schema.GroupID
	witness replica.Witness
}

// ServeForwarded runs the jobs that other nodes forward to this one, until remove is called.
//
// run calls Guest.SetReply before each commit, and again if that fails. An error makes the origin find the
// outcome out by itself.
func (db *DB) ServeForwarded(run func(ctx context.Context, g *Guest, job []byte) error) (remove func()) {
	var running sync.Map // the Guests by the IDs of their requests
	stopWatching := db.endGuestsOfFenced(&running)
	mux := db.router.Mux()
	removeRun := mux.HandleExchange(methodForward, func(ctx context.Context, request []byte, pipe wire.Pipe) (_ []byte, err error) {
		defer db.sites.SurvivePanic(&err)
		r := wire.NewReader(request)
		id := route.ReadTxnID(r)
		g := &Guest{db: db, origin: id.Node(), pipe: pipe, ticket: readCommitName(r), arrived: time.Now()}
		job, isLent := r.Bytes(), r.Bool()
		if r.Err() != nil {
			return nil, r.Err()
		}
		ctx, g.cancel = context.WithCancelCause(ctx)
		defer g.cancel(nil)
		running.Store(id, g)
		defer running.Delete(id)
		if db.isFenced(id) { // the watcher may have passed already
			return nil, ErrNotForwarded
		}
		var state wire.Writer
		if isLent {
			err = g.runLent(r, &state, func() error { return run(ctx, g, job) })
		} else {
			err = run(ctx, g, job)
		}
		if err != nil {
			return nil, err
		}
		return g.lastMessage(state.B), nil
	})
	removeCancel := mux.Handle(methodCancelForward, func(_ context.Context, request []byte) ([]byte, error) {
		found, _ := running.Load(route.ReadTxnID(wire.NewReader(request)))
		if g, ok := found.(*Guest); ok {
			g.cancel(nil)
		}
		return nil, nil
	})
	return func() {
		removeRun()
		removeCancel()
		stopWatching()
	}
}

// endGuestsOfFenced ends the running Guests of each coordinator that is fenced, until stop is called. Their locks
// may be this node's, so the leaders would not release them, and a silent origin closes no connection.
func (db *DB) endGuestsOfFenced(running *sync.Map) (stop func()) {
	if db.opts.Peers == nil {
		return func() {}
	}
	return db.Background().Start(db.halted, background.Job{
		Name: "forwarded_statements", Class: admission.Vital, Watch: db.watchRegistry(),
		Run: db.ifShared(func(context.Context) {
			for key, value := range running.Range {
				id, _ := key.(replica.TxnID)
				if g, ok := value.(*Guest); ok && db.isFenced(id) {
					g.cancel(nil)
					wire.HangUp(g.pipe) // it may be waiting for the origin's answer
				}
			}
		}),
	})
}

// isFenced reports whether the coordinator that has made an ID is fenced.
func (db *DB) isFenced(id replica.TxnID) bool {
	return db.opts.Peers != nil && db.opts.Peers.Registry.View().Dead(live.Coordinator{Node: id.Node(), Epoch: id.Epoch()})
}

// runLent calls run between borrowing the origin's transaction and giving it back, even after a panic.
func (g *Guest) runLent(r *wire.Reader, state *wire.Writer, run func() error) (err error) {
	defer func() { err = errors.Join(err, g.loan.giveBack(state)) }()
	if g.borrow(r) == nil { // else the empty reply has the origin run the statement
		err = run()
	}
	return err
}

// IsLent reports whether the job is one statement of an open transaction, which its origin will end.
func (g *Guest) IsLent() bool { return g.loan != nil }

// NeedOrigin returns ErrNeedsOrigin. It also cancels the job, so that no exception handler lets it go on. Any
// goroutine may call it.
func (g *Guest) NeedOrigin() error {
	g.cancel(ErrNeedsOrigin)
	return ErrNeedsOrigin
}

// Begin is DB.Begin for a transaction of the job. The first gets the ID that the origin knows. If the job IsLent,
// it returns the origin's transaction, which must not be committed.
func (g *Guest) Begin(i Isolation) *Txn {
	if g.loan != nil {
		return g.loan.t
	}
	id, db := g.ticket.txn, g.db
	// The ticket's ID serves only one transaction, and only if this run of this node has issued it.
	if g.hasBegun || id.Node() != db.opts.Node || id.Epoch() != db.opts.Epoch {
		id = db.ids.Next()
	}
	t := db.beginAs(id, i)
	t.guest, g.hasBegun = g, true
	return t
}

// Advisory is DB.Advisory for the locks of the job's transaction. They show in DB.GuestLocks.
func (g *Guest) Advisory(session replica.SessionID) *Advisory {
	if g.loan != nil {
		g.loan.advisory.session = session
		return g.loan.advisory
	}
	a := g.db.Advisory(session, func() {}) // the commit notices a loss
	a.isGuest = true
	return a
}

// GuestLocks returns the advisory locks of the running Guests, by their sessions.
func (db *DB) GuestLocks() map[replica.SessionID][]AdvisoryLock {
	locks := map[replica.SessionID][]AdvisoryLock{}
	db.peers.mu.Lock()
	defer db.peers.mu.Unlock()
	for _, a := range db.peers.open {
		if a != nil && a.isGuest {
			locks[a.session] = a.List()
		}
	}
	return locks
}

// SetReply sets what the origin gets, which must not be empty. It keeps reply.
func (g *Guest) SetReply(reply []byte) {
	g.reply, g.isAnnounced, g.witnessed, g.basis = reply, false, nil, nil
}

// GroupElsewhere returns a group that the transaction has written or locked, if this node leads none of those.
// Otherwise it returns the system group.
func (t *Txn) GroupElsewhere() schema.GroupID {
	if all := t.buffered.Buffers; len(all) > 0 && !slices.ContainsFunc(all, func(b *writebuf.Buffer) bool { return b.Group.Local() != nil }) {
		return all[0].Group.ID()
	}
	return schema.SystemGroup
}

// announce tells the origin of a commit that is about to begin, and returns its attempt. The reply goes along, so
// that it survives a leader which dies while committing.
func (g *Guest) announce(ctx context.Context, t *Txn, anchor *route.Group) (_ schema.Timestamp, err error) {
	name := commitName{t.id, anchor.ID(), g.ticket.attempt}
	// If the origin could not derive this commit's name from its ticket, it must receive the name first.
	awaitsAnswer := name != g.ticket || name.attempt == 0 || time.Since(g.arrived) > ticketLife
	if awaitsAnswer {
		if name.attempt, err = t.Committer.freshAttempt(ctx); err != nil {
			return 0, err
		}
	}
	w := wire.Writer{B: make([]byte, 0, 48+len(g.reply))}
	w.Uint(forwardCommitting)
	w.Bool(awaitsAnswer)
	name.write(&w)
	w.Raw(g.reply)
	// The transaction holds its locks meanwhile, so it must not wait for an origin that is slow but not fenced.
	if awaitsAnswer || len(w.B) > maxUnblockedSend {
		defer time.AfterFunc(route.RetryFor, func() { wire.HangUp(g.pipe) }).Stop()
	} else if g.ReturnsNoRows {
		wire.HoldNext(g.pipe)
	}
	if err = g.pipe.Send(w.B); err == nil && awaitsAnswer {
		_, err = g.pipe.Recv()
	}
	g.isAnnounced = true
	return name.attempt, err
}

// LeaveToOrigin follows SetReply for a transaction that commits no rows here. It leaves to the origin
// those confirmations that the origin can make, which saves a round trip. t and r may be nil.
func (g *Guest) LeaveToOrigin(ctx context.Context, t *Txn, r *Reliance) error {
	if t != nil && t.IsProvisional() {
		if p := t.provisional; r == nil && !p.isBlind {
			if !g.leaveTerm(p.groupTerm()) {
				if err := p.confirmTerm(ctx); err != nil {
					return err
				}
			}
			g.basis, g.readTS, p.isConfirmed = &p.basis, t.Snapshot.readTS, true
		}
		if err := t.Confirm(ctx); err != nil {
			return err
		}
	}
	if r == nil {
		return nil
	}
	r.Close()
	r.confirming.Lock()
	defer r.confirming.Unlock()
	if taken, _ := r.take(g.leaveTerm); len(taken) == 0 { // a failure stays with r
		g.witnessed = nil
	}
	return nil
}

// leaveTerm leaves it to the origin to confirm the term of a leader on this node, and reports whether
// that is possible. It is if the origin has a voter that forms a majority with this node. The origin
// then checks that its voter still has the term when the reply arrives.
func (g *Guest) leaveTerm(t replica.GroupTerm) bool {
	leader := g.db.opts.Host.Group(t.Group)
	if leader == nil {
		return false
	}
	for _, voter := range leader.Voters() {
		if w := (replica.Witness{Replica: voter, Term: t.Term}); schema.ReplicaNode(voter) == g.origin && leader.ConfirmedBy(w) == t.Term {
			g.witnessed = append(g.witnessed, witnessedTerm{t.Group, w})
			return true
		}
	}
	return false
}

// lastMessage ends the stream of a job that has returned nil. state is that of a lent transaction.
func (g *Guest) lastMessage(state []byte) []byte {
	w, kind := wire.Writer{B: make([]byte, 0, 96+len(state)+len(g.reply))}, uint64(forwardAnswered)
	if g.isAnnounced {
		kind = forwardCommitted
	}
	ticket := g.db.ids.Next()
	w.Uint(kind)
	w.Raw(ticket[:])
	w.Uint(uint64(g.db.readers.last()))
	if kind == forwardAnswered {
		wire.WriteList(&w, g.witnessed, func(t witnessedTerm) { // as route.Group.WriteTarget
			w.Uint(uint64(t.group))
			w.Uint(t.witness.Replica)
			w.Uint(t.witness.Term)
		})
		if w.Bool(g.basis != nil); g.basis != nil {
			route.WriteBasis(&w, g.basis)
			w.Uint(uint64(g.readTS))
		}
		w.Bytes(state)
		w.Raw(g.reply)
	}
	return w.B
}
