package leadertask

import (
	"context"
	"errors"
	"sync"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

const methodPackIndex = "site.pack-index"

// PackNewIndex has the leaders build position lists for the only index of t, and returns the shards that
// therefore need no entries. The caller keeps writers out of the table, and view has all its shards.
func (l *Leaders) PackNewIndex(ctx context.Context, view *cluster.View, t *schema.Table) (map[schema.ShardID]bool, error) {
	if !packedindex.CanPack(t, &t.Indexes[0]) {
		return nil, nil
	}
	groups, packed := l.Sites.GroupsWith(nil, view.AllShards(t.Storage())), map[schema.ShardID]bool{}
	var mu sync.Mutex
	err := remotescan.InParallel(ctx, len(groups), func(ctx context.Context, i int) error {
		var ids []schema.ShardID
		err := groups[i].Call(ctx, remotescan.Method(methodPackIndex), func(w *wire.Writer) {
			w.Bytes(schema.AppendTable(nil, t))
			w.Int(view.Rev())
		}, func(r *wire.Reader) { ids = route.ReadShardIDs(r) })
		mu.Lock()
		defer mu.Unlock()
		for _, id := range ids {
			if s, ok := view.Shard(id); ok && s.Group == groups[i].ID() { // any other copy does not count
				packed[id] = true
			}
		}
		return err
	})
	if err != nil && ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return packed, txnerr.FromGroup(err)
}

func (l *Leaders) servePackIndex(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	defer l.Sites.SurvivePanic(&err)
	table, err := schema.DecodeTable(in.Bytes())
	rev := in.Int()
	if err := errors.Join(err, in.Done()); err != nil {
		return err
	}
	if _, err := l.Sites.Node.AwaitViews(ctx, rev); err != nil {
		return err
	}
	packed, err := l.Sealer.PackNewIndex(l.Sites.Local.Host.Admission().Ensure(ctx), g, table, writebuf.MaxKey)
	route.WriteShardIDs(out, packed)
	return err
}
