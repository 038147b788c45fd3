package manager

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	methodCreateShards  = "manager.create-shards"
	methodCreateAhead   = "manager.create-shards-ahead"
	methodSetShardState = "manager.set-shard-state"
	methodRemoveShards  = "manager.remove-shards"
	methodDropTable     = "manager.drop-table"
)

// Shards knows which shards exist and in which groups, and changes them. *cluster.Cluster documents
// the methods. Each change returns a revision that View has reached.
type Shards interface {
	View() *cluster.View
	WaitRev(ctx context.Context, rev int64) (*cluster.View, error)
	CreateShards(ctx context.Context, t *schema.Table, want []schema.ShardID, beside schema.GroupID) (rev int64, err error)
	CreateShardsAhead(ctx context.Context, tables []*schema.Table, want []schema.ShardID, catalogRev int64) (rev int64, err error)
	SetShardState(ctx context.Context, ids []schema.ShardID, state schema.ShardState) (rev int64, err error)
	RemoveShards(ctx context.Context, ids []schema.ShardID) (rev int64, err error)
	DropTable(ctx context.Context, id schema.TableID) (rev int64, err error)
	RecordDrop(ctx context.Context, storage schema.TableID, d cluster.Drop, exists func(schema.TableID) bool) (rev int64, err error)
}

// MetadataErrors returns the errors of groups and of the metadata that keep their identity between nodes.
func MetadataErrors() wire.Errors {
	return route.Errors().With(wire.Errors{Sentinels: []error{
		cluster.ErrNoTable, cluster.ErrLayout, cluster.ErrNoShard, cluster.ErrNoGroup, cluster.ErrInvalidShard, cluster.ErrDropping,
		cluster.ErrCallerDead,
		etcd.ErrNoSpace, etcd.ErrTooLarge, etcd.ErrUnavailable, etcd.ErrUncertain,
	}})
}

func shardMethod(name string) route.Method {
	return route.Method{Name: name, Repeatable: true, Errors: MetadataErrors}
}

// Deposed turns an error which says that this node is no longer the manager into one that makes
// the caller look for the new manager. It returns other errors unchanged.
func Deposed(err error) error {
	if errors.Is(err, etcd.ErrNotManager) || errors.Is(err, etcd.ErrClosed) {
		return fmt.Errorf("%w: %w", replica.ErrNotLeader, err)
	}
	return err
}

func (s *Server) serveShards() []func() {
	shards := s.opts.Shards
	// Each function decodes the arguments and returns the change, which runs if they were valid.
	type change func(context.Context) (int64, error)
	handle := func(name string, decode func(*wire.Reader) change) func() {
		return s.opts.Router.Handle(shardMethod(name), func(ctx context.Context, _ *replica.Group, in *wire.Reader, out *wire.Writer) error {
			seen, from := in.Int(), live.Coordinator{Node: schema.NodeID(in.UintMax(math.MaxUint16)), Epoch: in.Uint()}
			run := decode(in)
			if err := in.Done(); err != nil {
				return err
			}
			if _, err := shards.WaitRev(ctx, seen); err != nil {
				return Deposed(err)
			}
			rev, err := run(cluster.OnBehalfOf(ctx, from.Alive()))
			out.Int(rev)
			return Deposed(err)
		})
	}
	return []func(){
		handle(methodCreateShards, func(r *wire.Reader) change {
			t, want, beside := route.ReadTable(r), route.ReadShardIDs(r), route.ReadGroupID(r)
			return func(ctx context.Context) (int64, error) { return shards.CreateShards(ctx, t, want, beside) }
		}),
		handle(methodCreateAhead, func(r *wire.Reader) change {
			tables := wire.ReadList(r, func() *schema.Table { return route.ReadTable(r) })
			want, catalogRev := route.ReadShardIDs(r), r.Int()
			return func(ctx context.Context) (int64, error) {
				return shards.CreateShardsAhead(ctx, tables, want, catalogRev)
			}
		}),
		handle(methodSetShardState, func(r *wire.Reader) change {
			ids, state := route.ReadShardIDs(r), schema.ShardState(r.UintMax(math.MaxUint8))
			return func(ctx context.Context) (int64, error) { return shards.SetShardState(ctx, ids, state) }
		}),
		handle(methodRemoveShards, func(r *wire.Reader) change {
			ids := route.ReadShardIDs(r)
			return func(ctx context.Context) (int64, error) { return shards.RemoveShards(ctx, ids) }
		}),
		handle(methodDropTable, func(r *wire.Reader) change {
			id := route.ReadTableID(r)
			return func(ctx context.Context) (int64, error) { return shards.DropTable(ctx, id) }
		}),
	}
}

// Shards returns the shards as a coordinator may use them: it reads from local, and sends changes
// to the manager, which refuses them once the coordinator has died.
func (c *Client) Shards(local Shards, from live.Coordinator) Shards {
	return &routedShards{local, c.system, from}
}

type routedShards struct {
	Shards
	system *route.Group
	from   live.Coordinator
}

// change runs a change at the manager, and waits until the local view shows it.
func (s *routedShards) change(ctx context.Context, name string, write func(*wire.Writer)) (rev int64, err error) {
	err = s.system.Call(ctx, shardMethod(name), func(w *wire.Writer) {
		w.Int(s.View().Rev())
		w.Uint(uint64(s.from.Node))
		w.Uint(s.from.Epoch)
		write(w)
	}, func(r *wire.Reader) { rev = r.Int() })
	if err != nil || s.View().Rev() >= rev {
		return rev, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, route.RetryFor, etcd.ErrUnavailable)
	defer cancel()
	_, err = s.WaitRev(ctx, rev)
	return rev, err
}

func (s *routedShards) CreateShards(ctx context.Context, t *schema.Table, want []schema.ShardID, beside schema.GroupID) (int64, error) {
	return s.change(ctx, methodCreateShards, func(w *wire.Writer) {
		route.WriteTable(w, t)
		route.WriteShardIDs(w, want)
		w.Uint(uint64(beside))
	})
}

func (s *routedShards) CreateShardsAhead(ctx context.Context, tables []*schema.Table, want []schema.ShardID, catalogRev int64) (int64, error) {
	return s.change(ctx, methodCreateAhead, func(w *wire.Writer) {
		wire.WriteList(w, tables, func(t *schema.Table) { route.WriteTable(w, t) })
		route.WriteShardIDs(w, want)
		w.Int(catalogRev)
	})
}

func (s *routedShards) SetShardState(ctx context.Context, ids []schema.ShardID, state schema.ShardState) (int64, error) {
	return s.change(ctx, methodSetShardState, func(w *wire.Writer) {
		route.WriteShardIDs(w, ids)
		w.Uint(uint64(state))
	})
}

func (s *routedShards) RemoveShards(ctx context.Context, ids []schema.ShardID) (int64, error) {
	return s.change(ctx, methodRemoveShards, func(w *wire.Writer) { route.WriteShardIDs(w, ids) })
}

func (s *routedShards) DropTable(ctx context.Context, id schema.TableID) (int64, error) {
	return s.change(ctx, methodDropTable, func(w *wire.Writer) { w.Uint(uint64(id)) })
}
