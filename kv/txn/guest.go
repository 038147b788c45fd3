package txn

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// ticketLife is how long after its arrival a job may commit under its ticket. Groups refuse a commit whose
// attempt is older than their records, so a slower job agrees on a new attempt with its origin.
const ticketLife = 500 * time.Millisecond

// maxUnblockedSend is a size of message that fits into the buffers of any connection.
const maxUnblockedSend = 4 << 10

// Guest is a job that another node has forwarded to this one; see forward.go. It belongs to the job's goroutine.
type Guest struct {
	db     *DB
	origin schema.NodeID
	pipe   wire.Pipe
	cancel context.CancelFunc
	// ticket names the commit that the origin expects, and arrived is when it came. hasBegun says that a
	// transaction has got its ID.
	ticket   commitName
	arrived  time.Time
	hasBegun bool

	reply []byte
	// isAnnounced says that reply has been sent with a commit.
	isAnnounced bool
	// witnessed has the terms that the origin has to confirm.
	witnessed []witnessedTerm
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
	mux := db.router.Mux()
	removeRun := mux.HandleExchange(methodForward, func(ctx context.Context, request []byte, pipe wire.Pipe) (_ []byte, err error) {
		defer db.sites.SurvivePanic(&err)
		r := wire.NewReader(request)
		id := route.ReadTxnID(r)
		g := &Guest{db: db, origin: id.Node(), pipe: pipe, ticket: readCommitName(r), arrived: time.Now()}
		job := r.Rest()
		if r.Err() != nil {
			return nil, r.Err()
		}
		ctx, g.cancel = context.WithCancel(ctx)
		defer g.cancel()
		running.Store(id, g)
		defer running.Delete(id)
		if err := run(ctx, g, job); err != nil {
			return nil, err
		}
		return g.lastMessage(), nil
	})
	removeCancel := mux.Handle(methodCancelForward, func(_ context.Context, request []byte) ([]byte, error) {
		found, _ := running.Load(route.ReadTxnID(wire.NewReader(request)))
		if g, ok := found.(*Guest); ok {
			g.cancel()
		}
		return nil, nil
	})
	return func() {
		removeRun()
		removeCancel()
	}
}

// Begin is DB.Begin for a transaction of the job. The first gets the ID that the origin knows.
func (g *Guest) Begin(i Isolation) *Txn {
	id, db := g.ticket.txn, g.db
	if g.hasBegun || id.Node() != db.opts.Node || id.Epoch() != db.opts.Epoch {
		id = db.ids.Next()
	}
	t := db.beginAs(id, i)
	t.guest, g.hasBegun = g, true
	return t
}

// Advisory is DB.Advisory for the locks of the job's transaction. They show in DB.GuestLocks.
func (g *Guest) Advisory(session replica.SessionID) *Advisory {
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

// SetReply sets what the origin gets. It keeps reply.
func (g *Guest) SetReply(reply []byte) { g.reply, g.isAnnounced, g.witnessed = reply, false, nil }

// WritesElsewhere reports whether another node leads a group that the transaction has written.
func (t *Txn) WritesElsewhere() bool {
	return slices.ContainsFunc(t.buffered.Buffers, func(b *writebuf.Buffer) bool { return b.Group.Local() == nil })
}

// announce tells the origin of a commit that is about to begin, and returns its attempt. The reply goes along, so
// that it survives a manager which dies while committing.
func (g *Guest) announce(ctx context.Context, t *Txn, anchor *route.Group) (_ schema.Timestamp, err error) {
	name := commitName{t.id, anchor.ID(), g.ticket.attempt}
	// If the origin could not name this commit by itself, it has to hear of it first.
	awaitsAnswer := name != g.ticket || name.attempt == 0 || time.Since(g.arrived) > ticketLife
	if awaitsAnswer {
		if name.attempt, err = t.freshAttempt(ctx); err != nil {
			return 0, err
		}
	}
	w := wire.Writer{B: make([]byte, 0, 48+len(g.reply))}
	w.Uint(forwardCommitting)
	w.Bool(awaitsAnswer)
	name.write(&w)
	w.Raw(g.reply)
	// The transaction holds its locks meanwhile, and they are this node's, so fencing a frozen origin would not free them.
	if awaitsAnswer || len(w.B) > maxUnblockedSend {
		defer time.AfterFunc(route.RetryFor, func() { wire.HangUp(g.pipe) }).Stop()
	}
	if err = g.pipe.Send(w.B); err == nil && awaitsAnswer {
		_, err = g.pipe.Recv()
	}
	g.isAnnounced = true
	return name.attempt, err
}

// LeaveToOrigin follows SetReply for a transaction that has no effects. It takes over the terms of a Reliance
// if the origin can confirm them all, which saves a round trip: a voter that still has those terms when the reply
// arrives forms a majority of three with this node.
func (g *Guest) LeaveToOrigin(r *Reliance) {
	if r == nil {
		return
	}
	r.Close()
	r.confirming.Lock()
	defer r.confirming.Unlock()
	var witnessed []witnessedTerm
	taken, _ := r.take(func(t replica.GroupTerm) bool { // a failure stays with r
		leader := g.db.opts.Host.Group(t.Group)
		if leader == nil {
			return false
		}
		voters := leader.Voters()
		i := slices.IndexFunc(voters, func(id uint64) bool { return schema.ReplicaNode(id) == g.origin })
		if i < 0 {
			return false
		}
		w := replica.Witness{Replica: voters[i], Term: t.Term}
		witnessed = append(witnessed, witnessedTerm{t.Group, w})
		return leader.ConfirmedBy(w) == t.Term
	})
	if len(taken) > 0 {
		g.witnessed = witnessed
	}
}

// lastMessage ends the stream of a job that has returned nil.
func (g *Guest) lastMessage() []byte {
	w, kind := wire.Writer{B: make([]byte, 0, 64)}, uint64(forwardAnswered)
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
		w.Raw(g.reply)
	}
	return w.B
}
