package remotescan

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// This file lets the followers on a coordinator's node stand in for their leaders, if read.Point.UsesFollowers allows it.
// Whenever one of them cannot, the read goes to the leader.

// maxNarrowValues is for how many keys or series a scan may ask before it gains from the cores of several nodes.
const maxNarrowValues = 64

var errBehind = errors.New("txn: the follower has not caught up")

// follower returns the follower of a group on this node, once it has all that a point sees. It may return nil.
func (e *Env) follower(ctx context.Context, g *route.Group, p *read.Point) *replica.Group {
	if !p.UsesFollowers {
		return nil
	}
	if local := g.Follower(p.Storage); local != nil && g.CatchUp(ctx, local, p.Present, p.Placement) {
		return local
	}
	return nil
}

// AtReplica is AtLeader for a read that a follower on this node may serve too. here must call Barrier.
func (e *Env) AtReplica(ctx context.Context, id schema.GroupID, p *read.Point, method string, here func(*replica.Group) error, write func(*wire.Writer), read func(*wire.Reader)) error {
	if local := e.follower(ctx, e.Router.Group(id), p); local != nil && here(local) == nil {
		return nil
	}
	return e.AtLeader(ctx, id, method, here, write, read)
}

// Barrier returns when a replica has all the rows of a point's table.
func Barrier(ctx context.Context, g *replica.Group, p *read.Point) (err error) {
	if !g.IsComplete(p.Present, p.Placement) {
		_, err = g.TableBarrier(ctx, p.Present, p.Storage)
	}
	return err
}

// needsAllNodes reports whether a scan may be large, and would be divided among several leaders.
func (p *scanPlan) needsAllNodes() bool {
	s := &p.spec
	values := max(len(s.KeyRanges), len(s.Leads), min(len(s.Key), 1))
	if s.Index != 0 && len(s.Ranges) > 0 && len(s.Ranges[0].Equal) > 0 {
		values = len(s.Ranges)
	}
	isNarrow := values > 0 && values <= maxNarrowValues || s.Order.By != read.NoOrder && s.Order.Wanted > 0
	return !isNarrow && p.divisible && slices.ContainsFunc(p.groups, func(g *route.Group) bool { return !g.SharesLeader(p.groups[0]) })
}

// followed returns the groups of a scan that this node does not lead. ok is false unless its followers may serve them all.
func (p *scanPlan) followed() (groups []*route.Group, ok bool) {
	for _, list := range [...][]*route.Group{p.groups, p.rowGroups} {
		for _, g := range list {
			switch {
			case g.Local() != nil:
			case !p.point.UsesFollowers || g.Follower(p.point.Storage) == nil:
				return nil, false
			default:
				groups = append(groups, g)
			}
		}
	}
	return groups, true
}

// readsHere reports whether this node has all that a scan reads, after its followers have caught up.
func (st *Statement) readsHere(ctx context.Context, p *scanPlan) bool {
	groups, ok := p.followed()
	if !ok || len(groups) == 0 {
		return ok
	}
	env, point := st.Env, p.point // capturing st or p would move them to the heap
	return InParallel(ctx, len(groups), func(ctx context.Context, i int) error {
		if env.follower(ctx, groups[i], &point) == nil {
			return errBehind
		}
		return nil
	}) == nil
}
