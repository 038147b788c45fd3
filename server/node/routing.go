package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/dejaq/fasti/kv/replication/liveness"
	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/sequence"
)

// routing connects the replicas of this node to leaders and coordinators on all nodes.
type routing struct {
	// ready is closed when the other fields are set. The replicas start earlier, and may call the
	// hooks at once.
	ready     chan struct{}
	router    *route.Router
	oracle    *route.Oracle
	judge     *liveness.Judge
	manager   *manager.Client
	sequences *sequence.Service
}

// setHooks makes the replicas use r once it is ready.
func (r *routing) setHooks(o *replica.Options) {
	r.ready = make(chan struct{})
	o.Gone = func(node schema.NodeID, epoch uint64) bool {
		select {
		case <-r.ready:
			return r.judge.Gone(live.Coordinator{Node: node, Epoch: epoch})
		default:
			return false
		}
	}
	o.Committed = func(ctx context.Context, txn replica.TxnID) (bool, error) {
		<-r.ready
		return r.judge.Committed(ctx, txn)
	}
	o.Ended = func(ctx context.Context, txns []replica.TxnID) []replica.TxnID {
		<-r.ready
		return r.judge.Ended(ctx, txns)
	}
	o.Participant = func(id schema.GroupID) replica.Participant {
		<-r.ready
		return r.router.Participant(id)
	}
	o.Deadlock = func(ctx context.Context, waiter replica.SessionID) (bool, error) {
		<-r.ready
		return r.manager.Deadlock(ctx, waiter)
	}
}

// openCatalog starts to follow the catalog and the list of coordinators.
func (n *Node) openCatalog(ctx context.Context) (err error) {
	err = n.awaitMetadata(ctx, func(ctx context.Context) (err error) {
		n.catalog, err = catalog.Open(ctx, n.meta, catalog.Options{})
		return err
	})
	if err != nil {
		return fmt.Errorf("open catalog: %w", err)
	}
	n.onClose(func(context.Context) error { return n.catalog.Close() })
	err = n.awaitMetadata(ctx, func(ctx context.Context) (err error) {
		n.registry, err = live.Open(ctx, n.meta)
		return err
	})
	if err != nil {
		return err
	}
	n.onClose(func(context.Context) error { n.registry.Close(); return nil })
	return nil
}

// openRouting completes n.routing, once the replicas are open.
func (n *Node) openRouting() {
	r := &n.routing
	options := route.Options{Host: n.host, Self: n.self.Node, Mux: &n.mux, Replicas: n.nodesOf, Banned: n.isShunned}
	if n.peers != nil {
		options.Network = n.peers
		options.MayBundle = func() bool { return n.cluster.View().Level() >= cluster.LevelBundles }
	}
	r.router = route.New(options)
	r.oracle = r.router.NewOracle(route.OracleOptions{
		Clock: n.clock.Steady, Timeline: n.timeline(), Revision: n.meta.Revision, IsAlive: liveness.IsAlive(n.registry),
		Seen: func() int64 { return max(n.catalog.View().DefinitionsRev(), n.registry.View().ChangedRev()) },
	})
	r.judge = liveness.New(liveness.Options{
		Registry: n.registry, Router: r.router, Announce: r.oracle.Announce, CheckTables: n.checkTables, IsOutdated: n.isOutdated,
		Metadata: func(ctx context.Context, rev int64) (int64, *cluster.View, error) {
			view, shards, err := n.viewsAt(ctx, rev)
			if err != nil {
				return 0, nil, err
			}
			return view.DefinitionsRev(), shards, nil
		},
	})
	r.manager = manager.NewClient(r.router, n.registry)
	r.sequences = sequence.NewService(r.router, func() bool { return n.peers != nil && n.cluster.View().Level() >= cluster.LevelSharedNext })
	n.host.SetGuard(r.judge)
	n.host.SetEndBookings(liveness.EndBookings(r.oracle))
	n.host.SetOracle(r.oracle)
	close(r.ready)
}

func (r *routing) close() {
	r.sequences.Close()
	r.oracle.Close()
	r.router.Close()
}

// nodesOf returns the nodes that have a replica of a group.
func (n *Node) nodesOf(id schema.GroupID) (nodes []schema.NodeID) {
	if g := n.cluster.View().Group(id); g != nil {
		for _, r := range g.Replicas {
			nodes = append(nodes, r.Node)
		}
	}
	return nodes
}

var errCatalogBehind = fmt.Errorf("%w: the leader's catalog is out of date", replica.ErrAborted)

// viewsAt returns the catalog and the shards as of the revision that came with a commit's timestamp.
func (n *Node) viewsAt(ctx context.Context, rev int64) (view *catalog.View, shards *cluster.View, err error) {
	view, shards = n.catalog.View(), n.cluster.View()
	if min(view.Rev(), shards.Rev()) < rev {
		// Readers wait for this commit, so it must not wait for the metadata for ever.
		ctx, cancel := context.WithTimeoutCause(ctx, route.RetryFor, errCatalogBehind)
		defer cancel()
		if view, err = n.catalog.WaitRev(ctx, rev); err == nil {
			shards, err = n.cluster.WaitRev(ctx, rev)
		}
		if err != nil {
			return nil, nil, errors.Join(err, context.Cause(ctx))
		}
	}
	return view, shards, nil
}

// checkTables implements liveness.Options.CheckTables.
func (n *Node) checkTables(ctx context.Context, rev int64, tables []replica.TableVersion) error {
	view, shards, err := n.viewsAt(ctx, rev)
	if err != nil {
		return err
	}
	for _, t := range tables {
		if d := view.TableByID(t.Table); d == nil || d.Version != t.Version || shards.IsUnverified(d.Storage()) {
			return replica.ErrSchemaChanged
		}
	}
	return nil
}

// noticeDeaths lets the groups that this node leads clean up after coordinators that have died.
func (n *Node) noticeDeaths(ctx context.Context) {
	died, err := n.routing.judge.Update(ctx)
	if died {
		n.host.Sweep()
	} else if err != nil && ctx.Err() == nil {
		n.log.Debug("failed to announce a change of the coordinators", slog.Any("error", err))
	}
}
