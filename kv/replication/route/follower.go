package route

import (
	"context"
	"math"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// This file gets the marks that let followers serve reads; see replica.Mark. Those of the groups that the manager
// leads come with the reader's timestamp. Any other takes a request of its own. The waiting readers of a node share
// each request, so a leader's work grows with the number of nodes, and not with the number of statements.

const (
	methodMark        = "group.mark"
	methodStampMarked = "oracle.stamp-marked"
)

// markBatch has the arguments of one request for a mark.
type markBatch struct {
	at        schema.Timestamp
	placement int64
}

// Follower returns the replica on this node if it does not lead, and suits the readers of a storage.
func (g *Group) Follower(storage schema.TableID) *replica.Group {
	if local := g.router.opts.Host.Group(g.id); local != nil && local.Serving() == 0 && local.SuitsReaders(storage) {
		return local
	}
	return nil
}

// SharesLeader reports whether two groups are probably led by the same node.
func (g *Group) SharesLeader(other *Group) bool { return g.known().node == other.known().node }

// CatchUp tries to make replica.Group.IsComplete hold for the group's Follower. If it returns false, the caller reads from the leader.
func (g *Group) CatchUp(ctx context.Context, local *replica.Group, at schema.Timestamp, placement int64) bool {
	if local.IsComplete(at, placement) {
		return true
	}
	isCovered, isComplete := local.AwaitExpected(ctx, at, placement)
	if isCovered {
		return isComplete
	}
	_, _ = g.marks.Do(ctx, func(b *markBatch) (isFull bool) {
		b.at, b.placement = max(b.at, at), max(b.placement, placement)
		return false
	}, func(b *markBatch) {
		var mark replica.Mark
		err := g.Call(ctx, repeatable(methodMark), func(w *wire.Writer) {
			w.Uint(uint64(b.at))
			writeFollower(w, local)
		}, func(r *wire.Reader) { mark = readMark(r) })
		if err == nil {
			local.Expect(mark, b.at, b.placement)
		}
	})
	_, isComplete = local.AwaitExpected(ctx, at, placement)
	return isComplete
}

func serveMark(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	at, follower := ReadTimestamp(in), readFollower(in)
	if err := in.Done(); err != nil {
		return err
	}
	writeMark(out, g.MarkFor(ctx, at, follower))
	return nil
}

// NowMarked is NowVouched for a reader that is going to use some followers on this node, whose groups the manager leads.
// placement is the present cluster.View.PlacementRev.
func (o *Oracle) NowMarked(ctx context.Context, n int, followers []*replica.Group, placement int64) (schema.Timestamp, int64, *replica.Vouched, error) {
	// A mark waits for the commits that are under way, so those who need none have another queue.
	return o.share(ctx, &o.markedBatches, n, func(b *stampBatch) {
		b.wantsVouched, b.placement = true, max(b.placement, placement)
		for _, g := range followers {
			if !slices.Contains(b.followers, g) {
				b.followers = append(b.followers, g)
			}
		}
	})
}

// serveMarked is serveWitnessed, followed by a mark for each listed follower.
func (o *Oracle) serveMarked(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	type request struct {
		group    schema.GroupID
		follower replica.Follower
	}
	requests := wire.ReadList(in, func() request { return request{ReadGroupID(in), readFollower(in)} })
	witnessed := readGroups(in)
	last, err := o.answer(ctx, g, in, out)
	if err != nil {
		return err
	}
	o.writeWitnesses(out, witnessed)
	// Each barrier may wait for a sync of the log, or for its limit. The waits must not add up.
	marks := make([]replica.Mark, len(requests))
	var all sync.WaitGroup
	for i, r := range requests {
		switch leader := o.group.router.opts.Host.Group(r.group); {
		case leader == nil:
		case i == len(requests)-1:
			marks[i] = leader.MarkFor(ctx, last, r.follower)
		default:
			all.Go(func() { marks[i] = leader.MarkFor(ctx, last, r.follower) })
		}
	}
	all.Wait()
	for _, mark := range marks {
		writeMark(out, mark)
	}
	return nil
}

func writeFollower(w *wire.Writer, g *replica.Group) {
	f := g.AsFollower()
	w.Uint(f.Replica)
	w.Uint(f.Term)
	w.Uint(f.Committed)
}

func readFollower(r *wire.Reader) replica.Follower {
	return replica.Follower{Replica: r.Uint(), Term: r.Uint(), Committed: r.UintMax(math.MaxInt64)}
}

func writeMark(w *wire.Writer, m replica.Mark) {
	w.Uint(m.Term)
	w.Uint(m.Index)
}

func readMark(r *wire.Reader) replica.Mark { return replica.Mark{Term: r.Uint(), Index: r.Uint()} }
