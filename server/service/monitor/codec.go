package monitor

import (
	"math"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/schema"
)

// This file encodes Query, Usage and Shares. They do not use JSON because a group can have many shards.

func (q Query) write(w *wire.Writer) {
	w.Uint(uint64(q.Storage))
	w.Uint(uint64(q.After))
	w.Bool(q.Shards)
	w.Bool(q.Disk)
}

func readQuery(r *wire.Reader) Query {
	return Query{Storage: route.ReadTableID(r), After: route.ReadTimestamp(r), Shards: r.Bool(), Disk: r.Bool()}
}

func (u Usage) write(w *wire.Writer) {
	w.Len(len(u.Tables))
	for id, t := range u.Tables {
		w.Uint(uint64(id))
		w.Int(t.Rows)
		w.Int(t.Written)
		w.Int(t.Disk)
	}
	w.Len(len(u.Shards))
	for id, s := range u.Shards {
		route.WriteShardID(w, id)
		w.Uint(uint64(s.State))
		w.Int(s.Rows)
		w.Int(s.Bytes)
	}
}

func readUsage(r *wire.Reader) Usage {
	u := newUsage()
	for n := r.Len(); n > 0 && r.Err() == nil; n-- {
		id := route.ReadTableID(r)
		u.Tables[id] = Totals{r.Int(), r.Int(), r.Int()}
	}
	for n := r.Len(); n > 0 && r.Err() == nil; n-- {
		id := route.ReadShardID(r)
		u.Shards[id] = Shard{schema.ShardState(r.UintMax(math.MaxUint8)), r.Int(), r.Int()}
	}
	return u
}

func (s Shares) write(w *wire.Writer) {
	w.Len(len(s))
	for id, n := range s {
		w.Uint(uint64(id))
		w.Int(n)
	}
}

func readShares(r *wire.Reader) Shares {
	s := Shares{}
	for n := r.Len(); n > 0 && r.Err() == nil; n-- {
		id := route.ReadTableID(r)
		s[id] = r.Int()
	}
	return s
}
