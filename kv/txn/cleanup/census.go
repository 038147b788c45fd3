package cleanup

import (
	"context"
	"math"
	"sync"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	methodCensus = "site.census"
	// censusPage bounds the shards in one answer.
	censusPage = 1 << 16
)

// ShardSize is what a group's leader knows of a shard. It is zero for a shard that was never written.
type ShardSize struct {
	Rows, Bytes int64
	LastCommit  schema.Timestamp
}

// Census has the sizes of a table's shards, with at least the commits up to At.
type Census struct {
	At schema.Timestamp
	// Horizon is below every open transaction.
	Horizon schema.Timestamp
	// Settled is below every read of the table, including the reads of the past that its gc_ttl allows. A
	// shard without a later commit looks the same to all transactions.
	Settled schema.Timestamp
	View    *cluster.View
	Sizes   map[schema.ShardID]ShardSize
}

// Census asks the leaders about the shards of a table.
func (u *Shards) Census(ctx context.Context, t *schema.Table) (*Census, error) {
	c, end, err := u.node.BeginCensus(ctx, t)
	if err != nil {
		return nil, err
	}
	defer end()
	c.Sizes = map[schema.ShardID]ShardSize{}
	var mu sync.Mutex
	groups := c.View.AllGroups(t.Storage())
	err = remotescan.InParallel(ctx, len(groups), func(ctx context.Context, i int) (err error) {
		from := schema.ShardID{Table: t.Storage(), Start: math.MinInt64}
		for count := censusPage; count == censusPage && err == nil; {
			err = u.Leaders.Sites.Router.Group(groups[i]).Call(ctx, remotescan.Method(methodCensus), func(w *wire.Writer) {
				route.WriteShardID(w, from)
				w.Uint(uint64(c.At))
			}, func(r *wire.Reader) {
				mu.Lock()
				defer mu.Unlock()
				count = r.Len()
				for range count {
					from = route.ReadShardID(r)
					size := ShardSize{r.Int(), r.Int(), route.ReadTimestamp(r)}
					if s, _ := c.View.Shard(from); s.Group == groups[i] { // otherwise a move or merge has left this copy
						c.Sizes[from] = size
					}
				}
			})
		}
		return err
	})
	return c, txnerr.FromGroup(err)
}

// serveCensus describes up to censusPage shards of a table, from a given one on.
func serveCensus(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	from, at := route.ReadShardID(in), route.ReadTimestamp(in)
	if err := in.Done(); err != nil {
		return err
	}
	if _, err := g.TableBarrier(ctx, at, from.Table); err != nil {
		return err
	}
	shards := g.Shards(from.Table)
	for len(shards) > 0 && shards[0].ID.Compare(from) < 0 {
		shards = shards[1:]
	}
	wire.WriteList(out, shards[:min(len(shards), censusPage)], func(s replica.ShardStat) {
		route.WriteShardID(out, s.ID)
		out.Int(s.Rows)
		out.Int(s.Bytes)
		out.Uint(uint64(s.LastTS))
	})
	return nil
}
