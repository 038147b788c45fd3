package txn

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// confirmAfter is how long a term stays unconfirmed at most. It bounds the work that a change of leader wastes.
const confirmAfter = 100 * time.Millisecond

// ErrDeposed means that a request has used a leader whose term could not be confirmed. It wraps ErrLost.
var ErrDeposed = fmt.Errorf("%w: a leader has changed during the statement", ErrLost)

// Reliance collects the terms of this node's leaders that a client's request has used without asking their
// followers. The client must learn nothing of the request before Confirm has succeeded, or Txn.Commit.
// doc_statements.go has the proof, under "Confirming afterwards".
//
// It is safe for concurrent use. A nil Reliance accepts no term, and has none to confirm.
type Reliance struct {
	db     *DB
	oracle *route.Oracle
	// vouched lets read barriers call Rely.
	vouched replica.Vouched

	// confirming is held while terms that have been taken out of the list are neither confirmed nor put back.
	confirming sync.Mutex

	mu    sync.Mutex
	terms []replica.GroupTerm
	// timer calls Confirm after confirmAfter. It runs while terms is not empty.
	timer    *time.Timer
	isClosed bool
	failure  error
}

// NewReliance returns nil unless deferring confirmations saves round trips: this node is the manager, and has
// followers. The caller closes the result.
func (db *DB) NewReliance() *Reliance {
	oracle, isRouted := db.opts.Oracle.(*route.Oracle)
	if !isRouted || !db.shared() {
		return nil
	}
	if system := db.leader(schema.SystemGroup).Local(); system == nil || system.Sole() {
		return nil
	}
	r := &Reliance{db: db, oracle: oracle}
	r.vouched = replica.Vouched{UpTo: mvcc.MaxTimestamp, Rely: r.Rely}
	return r
}

// Rely notes that the request uses a leader on this node. If it returns false, the caller has to confirm the term itself.
func (r *Reliance) Rely(term replica.GroupTerm) bool {
	if r == nil {
		return false
	}
	if g := r.db.opts.Host.Group(term.Group); g == nil || !g.AllowsReliance(term.Term) {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isClosed {
		return false
	}
	switch {
	case r.timer == nil:
		r.timer = time.AfterFunc(confirmAfter, func() { _ = r.Confirm() }) // the request's own Confirm returns the failure
	case len(r.terms) == 0:
		r.timer.Reset(confirmAfter)
	}
	if !slices.Contains(r.terms, term) {
		r.terms = append(r.terms, term)
	}
	return true
}

// Close makes Rely refuse further terms. Confirm still covers the earlier ones.
func (r *Reliance) Close() {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isClosed = true; r.timer != nil {
		r.timer.Stop()
	}
}

// Confirm returns nil if all terms so far have lasted beyond their last use. Otherwise it returns ErrDeposed,
// from now on. It cannot be cancelled, because even an error may follow rows that need it.
func (r *Reliance) Confirm() error {
	if r == nil {
		return nil
	}
	r.confirming.Lock()
	defer r.confirming.Unlock()
	terms, failure := r.take(func(replica.GroupTerm) bool { return true })
	if failure != nil || len(terms) == 0 {
		return failure
	}
	ctx, cancel := context.WithTimeout(r.db.halted, route.RetryFor)
	defer cancel()
	if r.oracle.Confirm(ctx, terms) == nil {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failure = ErrDeposed
	return r.failure
}

// take removes and returns the terms if all of them pass a test. The caller holds confirming.
func (r *Reliance) take(passes func(replica.GroupTerm) bool) (terms []replica.GroupTerm, failure error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.ContainsFunc(r.terms, func(t replica.GroupTerm) bool { return !passes(t) }) {
		terms, r.terms = r.terms, nil
	}
	return terms, r.failure
}

// state reports whether Rely still accepts terms, and returns the failure of an earlier confirmation.
func (r *Reliance) state() (isOpen bool, failure error) {
	if r == nil {
		return false, nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.isClosed, r.failure
}

// stamp is DB.stampForReader without its round trip, as long as that is possible.
func (r *Reliance) stamp(ctx context.Context, db *DB, n int) (s readerStamp, err error) {
	isOpen, err := r.state()
	if err != nil {
		return s, err // the rest of the request would be in vain
	}
	if !isOpen {
		return db.stampForReader(ctx, n)
	}
	var term uint64
	s.first, s.rev, term, err = r.oracle.Reserve(ctx, n)
	if err != nil || !r.Rely(replica.GroupTerm{Group: schema.SystemGroup, Term: term}) {
		return db.stampForReader(ctx, n)
	}
	db.noteFresh(s.first)
	db.noteRev(s.rev)
	s.vouched = &r.vouched
	s.view, err = db.awaitViews(ctx, s.rev)
	return s, err
}

// localCommit has the terms that a commit confirms without a further round trip, if this node leads both
// the group that decides it and the system group. Its log entries confirm the terms of its groups, and its
// timestamp that of the oracle.
type localCommit struct {
	// own is the term of a one-phase commit's group.
	own, oracle replica.GroupTerm
	// locked has the terms that the requests of a two-phase commit name as their LockTerm.
	locked []replica.GroupTerm
	// isNeeded means that the transaction depends on one of them.
	isNeeded bool
	// taken has the terms that the commit has taken over from the transaction's Reliance.
	taken []replica.GroupTerm
}

// newLocalCommit returns the zero value, which covers no term, unless both leaders are on this node.
func (db *DB) newLocalCommit(group *route.Group) (c localCommit) {
	own, system := group.Local(), db.leader(schema.SystemGroup).Local()
	if own == nil || system == nil {
		return c
	}
	c.own = replica.GroupTerm{Group: own.ID(), Term: own.Serving()}
	c.oracle = replica.GroupTerm{Group: schema.SystemGroup, Term: system.Serving()}
	if c.own.Term == 0 || c.oracle.Term == 0 {
		return localCommit{}
	}
	return c
}

// newLocalTwoPhase is newLocalCommit for a commit in two phases whose timestamp is not booked.
func (cm *Committer) newLocalTwoPhase(groups []*route.Group) localCommit {
	t := cm.txn
	c := localCommit{oracle: t.db.newLocalCommit(cm.chooseAnchor(groups)).oracle}
	for _, l := range t.RowLocks.groups {
		if c.oracle.Term != 0 && slices.Contains(groups, l.group) {
			c.locked = append(c.locked, replica.GroupTerm{Group: l.group.ID(), Term: l.term})
		}
	}
	return c
}

func (c *localCommit) covers(t replica.GroupTerm) bool {
	return t == c.own || t == c.oracle || slices.Contains(c.locked, t)
}

// oracleCheck returns the DecideRequest.Validate of a two-phase commit that has taken over some terms. The
// prepare records have confirmed those of the participants by then.
func (c *localCommit) oracleCheck(r *Reliance) func(context.Context, schema.Timestamp) error {
	return func(_ context.Context, commit schema.Timestamp) error {
		if system := r.db.opts.Host.Group(schema.SystemGroup); system != nil && system.HasIssued(c.oracle.Term, commit) {
			return nil
		}
		c.giveBack(r) // the manager may have handed over in order
		return r.Confirm()
	}
}

// takeOver makes the commit responsible for the terms of a Reliance if it covers them all, and confirms them otherwise.
func (c *localCommit) takeOver(r *Reliance) error {
	if r == nil {
		return nil
	}
	r.Close()
	r.confirming.Lock()
	c.taken, _ = r.take(c.covers)
	r.confirming.Unlock()
	c.isNeeded = c.isNeeded || len(c.taken) > 0
	return r.Confirm()
}

// giveBack returns the terms after a commit that has failed, because its error may come from outdated rows.
func (c *localCommit) giveBack(r *Reliance) {
	if len(c.taken) > 0 {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.terms = c.taken
	}
}

// amend makes a request fail unless both terms have lasted.
func (c *localCommit) amend(r *replica.CommitRequest) error {
	if !c.isNeeded {
		return nil
	}
	if r.LockTerm != 0 && r.LockTerm != c.own.Term {
		return ErrDeposed // a leader on another node would accept that term, and check neither of ours
	}
	r.LockTerm, r.OracleTerm = c.own.Term, c.oracle.Term
	return nil
}
