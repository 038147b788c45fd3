package replica

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// Witness is a replica's statement that it had not seen a term above Term when it sent a request.
//
// A leader confirms that it still leads by hearing from a majority in its own term (Raft's
// ReadIndex). In a group of three voters, the leader and one witness are that majority, so a
// request from a node that has a replica needs no extra round of heartbeats. With five voters it
// takes two witnesses. No clock is involved.
type Witness struct{ Replica, Term uint64 }

// Witness returns this replica's statement as of now. The caller must already have everything that
// the confirmation has to cover, such as its read timestamp. The term is stored before the replica
// sends any message of that term, so it cannot have voted in a later one.
func (g *Group) Witness() Witness { return Witness{g.log.Replica, g.term.Load()} }

type witnessKey struct{ group schema.GroupID }

// WithWitness returns a context in which a group may use w to confirm its leader. It suits reads
// and timestamps only: a refusal must be confirmed after it was reached, not before.
func WithWitness(ctx context.Context, group schema.GroupID, w Witness) context.Context {
	if w.Replica == 0 {
		return ctx
	}
	return context.WithValue(ctx, witnessKey{group}, w)
}

// witnessed reports whether the witness in ctx and this leader form a majority in its term.
func (l *leader) witnessed(ctx context.Context) bool {
	w, ok := ctx.Value(witnessKey{l.g.id}).(Witness)
	return ok && l.majorityWith(w)
}

// WitnessAsker is a Transport that can ask a follower for its Witness faster than Raft exchanges
// a heartbeat.
type WitnessAsker interface {
	// AskWitness returns a statement that the follower made after the call began. It gives up
	// quickly, because the leader can still ask through Raft.
	AskWitness(ctx context.Context, g schema.GroupID, follower uint64) (w Witness, ok bool)
}

// askWitness reports whether followers, asked now, form a majority in this leader's term together with
// the leader and the witness in ctx. Only one caller asks at a time. The others use Raft's ReadIndex,
// where they share one round.
func (l *leader) askWitness(ctx context.Context) bool {
	g := l.g
	asker, ok := g.h.opts.Transport.(WitnessAsker)
	voters := g.Voters()
	if !ok || len(voters) < 2 || len(voters) > 5 || !l.asking.TryLock() {
		return false
	}
	defer l.asking.Unlock()
	witnesses := make([]Witness, 0, 2)
	if w, ok := ctx.Value(witnessKey{g.id}).(Witness); ok && l.accepts(voters, w) {
		witnesses = append(witnesses, w)
	}
	for i := l.witness; len(witnesses) < len(voters)/2; i++ {
		follower := voters[i%len(voters)]
		if follower == g.log.Replica || len(witnesses) > 0 && follower == witnesses[0].Replica {
			continue
		}
		w, ok := asker.AskWitness(ctx, g.id, follower)
		if !ok || !l.accepts(voters, w) {
			// That follower may be down, so the next callers ask it last.
			l.witness = i + 1
			return false
		}
		witnesses = append(witnesses, w)
	}
	return l.majorityWith(witnesses...)
}

// accepts reports whether a witness is another voter in this leader's term.
func (l *leader) accepts(voters []uint64, w Witness) bool {
	return w.Term == l.term && w.Replica != l.g.log.Replica && slices.Contains(voters, w.Replica)
}

func (l *leader) majorityWith(witnesses ...Witness) bool {
	g := l.g
	voters := g.Voters()
	for i, w := range witnesses {
		if !l.accepts(voters, w) || slices.Contains(witnesses[:i], w) {
			return false
		}
	}
	return len(witnesses) >= len(voters)/2 && slices.Contains(voters, g.log.Replica) && g.term.Load() == l.term && g.serving.Load() == l.term
}
