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
// request from a node that has a replica needs no extra round of heartbeats. No clock is involved.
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

// askWitness reports whether a follower, asked now, and this leader form a majority in its term.
// Only one caller asks at a time. The others use Raft's ReadIndex, where they share one round.
func (l *leader) askWitness(ctx context.Context) bool {
	g := l.g
	asker, ok := g.h.opts.Transport.(WitnessAsker)
	voters := g.voters.Load()
	if !ok || voters == nil || len(*voters) < 2 || len(*voters) > 3 || !l.asking.TryLock() {
		return false
	}
	defer l.asking.Unlock()
	if (*voters)[l.witness%len(*voters)] == g.log.Replica {
		l.witness++
	}
	w, ok := asker.AskWitness(ctx, g.id, (*voters)[l.witness%len(*voters)])
	if ok && l.majorityWith(w) {
		return true
	}
	l.witness++ // that follower may be down, so the next caller asks the other one
	return false
}

func (l *leader) majorityWith(w Witness) bool {
	g := l.g
	voters := g.voters.Load()
	if voters == nil || len(*voters) > 3 || w.Replica == g.log.Replica {
		return false
	}
	return w.Term == l.term && slices.Contains(*voters, w.Replica) && slices.Contains(*voters, g.log.Replica) &&
		g.term.Load() == l.term && g.serving.Load() == l.term
}
