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

// inquiry is one round of questions to followers, which the callers that wait at the same time share.
type inquiry struct {
	// brought has the witness in the context of each caller, or the zero Witness. asked has the followers' answers.
	brought, asked []Witness
}

// askWitness reports whether followers, asked now, form a majority in this leader's term together with
// the leader and the witness in ctx.
func (l *leader) askWitness(ctx context.Context) bool {
	g := l.g
	asker, ok := g.h.opts.Transport.(WitnessAsker)
	// Beyond five voters, asking them one after another would take longer than a round of heartbeats.
	if voters := len(g.Voters()); !ok || voters < 2 || voters > 5 {
		return false
	}
	own, _ := ctx.Value(witnessKey{g.id}).(Witness)
	shared, err := l.inquiries.Do(ctx, func(q *inquiry) (isFull bool) {
		q.brought = append(q.brought, own)
		return false
	}, func(q *inquiry) { l.inquire(ctx, asker, q) })
	return err == nil && l.majorityWith(l.joined(shared.asked, own)...)
}

// inquire asks one follower after another, until each caller has a majority or a follower fails.
func (l *leader) inquire(ctx context.Context, asker WitnessAsker, q *inquiry) {
	voters := l.g.Voters()
	lacksMajority := func(own Witness) bool { return len(l.joined(q.asked, own)) < len(voters)/2 }
	for i, first := l.witness, l.witness; i < first+len(voters) && slices.ContainsFunc(q.brought, lacksMajority); i++ {
		follower := voters[i%len(voters)]
		// A follower adds nothing for the callers that have brought its witness.
		isNew := func(own Witness) bool { return lacksMajority(own) && (own.Replica != follower || own.Term != l.term) }
		if follower == l.g.log.Replica || !slices.ContainsFunc(q.brought, isNew) {
			continue
		}
		w, ok := asker.AskWitness(ctx, l.g.id, follower)
		if !ok || !l.accepts(voters, w) {
			// That follower may be down, so the next callers ask it last.
			l.witness = i + 1
			return
		}
		q.asked = append(q.asked, w)
	}
}

// joined returns some accepted witnesses together with one more, if that one counts.
func (l *leader) joined(accepted []Witness, w Witness) []Witness {
	if !l.accepts(l.g.Voters(), w) || slices.Contains(accepted, w) {
		return accepted
	}
	return append(slices.Clip(accepted), w)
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
	// The leader is the remaining vote of the majority, provided that it is a voter and still in its term.
	return len(witnesses) >= len(voters)/2 && slices.Contains(voters, g.log.Replica) && g.term.Load() == l.term && g.serving.Load() == l.term
}
