package remotescan

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// AtSites calls open, concurrently, for each node that leads shards of a Divisible scan. The request
// is for Env.Visit on that node. If open fails with an error for which Misrouted holds, it is called
// again for the new leaders of its groups, for some seconds.
func (st *Statement) AtSites(ctx context.Context, s *read.Spec, open func(ctx context.Context, node schema.NodeID, request []byte) error) error {
	p, err := st.planScan(s)
	if err != nil {
		return err
	}
	if !p.divisible {
		return errors.New("txn: the scan cannot be divided among nodes")
	}
	return st.atSites(ctx, &p.point, p.groups, false, open)
}

// errScattered says that groups which were to be read together are led by different nodes.
var errScattered = errors.New("txn: the groups are led by several nodes")

// atSites is AtSites for some groups. With together it returns errScattered instead of using more
// than one node.
func (st *Statement) atSites(ctx context.Context, point *read.Point, groups []*route.Group, together bool, open func(context.Context, schema.NodeID, []byte) error) error {
	// A follower gets one attempt. The leader that is tried next cannot be behind.
	for backoff, isFirst := (route.Backoff{}), true; len(groups) > 0; isFirst = false {
		byNode := map[schema.NodeID][]*route.Group{}
		var again []*route.Group
		var lastErr error
		for _, g := range groups {
			if self := st.Env.Router.Self(); isFirst && !together && st.Env.follower(ctx, g, point) != nil {
				byNode[self] = append(byNode[self], g)
			} else if node, err := g.Leader(ctx); err != nil {
				again, lastErr = append(again, g), err
			} else {
				byNode[node] = append(byNode[node], g)
			}
		}
		if together && (len(byNode) > 1 || len(again) > 0) {
			return errScattered
		}
		nodes := slices.Sorted(maps.Keys(byNode))
		errs, err := st.openSites(ctx, point, nodes, byNode, open)
		if err != nil {
			return err
		}
		for i, err := range errs {
			switch {
			case err == nil:
			case ctx.Err() != nil:
				return context.Cause(ctx)
			case Misrouted(err):
				again, lastErr = append(again, byNode[nodes[i]]...), err
			default:
				return err
			}
		}
		if groups = again; len(groups) == 0 {
			break
		}
		writes, _, _ := st.Coordinator.Written(point.Storage)
		writes.ForgetSiteIndexes(point.Storage, groups)
		_ = InParallel(ctx, len(groups), func(ctx context.Context, i int) error {
			groups[i].Refresh(ctx)
			return nil
		})
		if !backoff.Wait(ctx) {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			return fmt.Errorf("%w: %s", txnerr.ErrNoGroup, lastErr.Error())
		}
	}
	return nil
}

// openSites calls open once for each node, and returns the errors in the order of the nodes.
func (st *Statement) openSites(ctx context.Context, point *read.Point, nodes []schema.NodeID, groups map[schema.NodeID][]*route.Group, open func(context.Context, schema.NodeID, []byte) error) (errs []error, err error) {
	reads := make([][]byte, len(nodes))
	for i, node := range nodes {
		if reads[i], err = st.encodeRead(point, groups[node]); err != nil {
			return nil, err
		}
	}
	errs = make([]error, len(nodes))
	// Without this, the site on this node would ask a follower to confirm each group's leader.
	ctx = replica.WithVouched(ctx, point.Vouched)
	openOne := func(i int) {
		// On success the context stays with what open has started, and ends with its parent.
		ctx, cancel := context.WithCancelCause(ctx)
		stop := groups[nodes[i]][0].Watch(ctx, nodes[i], cancel)
		errs[i] = open(ctx, nodes[i], reads[i])
		if stop(); errs[i] != nil {
			if ctx.Err() != nil {
				errs[i] = wire.Broken(ctx)
			}
			cancel(nil)
		}
	}
	var all sync.WaitGroup
	for i := range nodes {
		if i == len(nodes)-1 {
			openOne(i)
		} else {
			all.Go(func() { openOne(i) })
		}
	}
	all.Wait()
	return errs, nil
}

// encodeRead returns what a site needs in order to read some groups for the current statement.
func (st *Statement) encodeRead(point *read.Point, groups []*route.Group) ([]byte, error) {
	var w wire.Writer
	point.Write(&w)
	wire.WriteList(&w, groups, func(g *route.Group) { g.WriteTarget(&w) })
	writes, tbl, packed := st.Coordinator.Written(point.Storage)
	if w.Bool(tbl != nil); tbl == nil {
		return w.B, nil
	}
	route.WriteTable(&w, tbl)
	err := writes.Encode(&w, writebuf.Table{Storage: point.Storage, Packed: packed}, groups)
	return w.B, err
}
