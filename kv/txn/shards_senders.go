package txn

import (
	"math"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// The current slice of a table is in one group, which would bound the rate of its appends however many nodes there
// are. So a node that receives a steady stream of rows gives the slice a further shard, in a group that it leads itself.
// That is an overflow shard like any other, except that the earlier ones stay open. It needs a table without unique keys,
// whose rows may be stored in any shard of their slice.

const (
	// A node's appends to a table are a stream once they have reached streamRows in each of streamSeconds seconds.
	streamRows, streamSeconds = 3000, 3
	// It also needs streamTotal rows in all. A slice with several shards is never merged with others, and one with
	// so many rows would hardly be anyway.
	streamTotal = 64 << 10
	// maxStreams bounds the tables that a node measures.
	maxStreams = 1024
)

// streams measures a node's appends. It is safe for concurrent use.
type streams struct {
	mu sync.Mutex
	// second is the one in which the rows are being counted, in Unix time.
	second int64
	tables map[schema.TableID]stream
}

type stream struct {
	rows int64
	// seconds is how many of the last ones have had streamRows, without a gap, and total is their sum.
	seconds int
	total   int64
}

// advance begins a new second if it is time, and forgets the tables whose stream has ended. The caller holds mu.
func (s *streams) advance() {
	now := time.Now().Unix()
	if now == s.second {
		return
	}
	for id, x := range s.tables {
		if s.tables[id] = (stream{seconds: x.seconds + 1, total: x.total + x.rows}); x.rows < streamRows || now != s.second+1 {
			delete(s.tables, id)
		}
	}
	s.second = now
}

func (s *streams) isFlowing(storage schema.TableID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advance()
	x := s.tables[storage]
	return x.seconds >= streamSeconds && x.total >= streamTotal
}

// takesRowsAnywhere reports whether a row of a table may be stored in any shard of its slice at no cost.
func takesRowsAnywhere(t *schema.Table) bool {
	return t.Sliced() && t.Partitions == 1 && len(t.Key) == 0 && t.Temporary == 0 &&
		!slices.ContainsFunc(t.Indexes, func(x schema.Index) bool { return x.Unique })
}

// countAppends measures a transaction that is about to commit.
func (t *Txn) countAppends() {
	if !t.db.shared() {
		return
	}
	onlyAppends, rows := true, int64(0)
	for _, w := range t.tables {
		if w.lockedRows || w.removedRows || !takesRowsAnywhere(w.tbl) {
			onlyAppends = false
		} else {
			rows += w.inserted
		}
	}
	if rows == 0 {
		return
	}
	s := &t.db.streams
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.advance(); s.tables == nil {
		s.tables = map[schema.TableID]stream{}
	}
	// All tables of a batch get all its rows, so that they come to the same group. A transaction that also writes other
	// tables would need two phases then, which costs far more than an append gains.
	if !onlyAppends {
		rows = -streamRows
	}
	for id := range t.tables {
		if x, isKnown := s.tables[id]; isKnown || len(s.tables) < maxStreams {
			s.tables[id] = stream{x.rows + rows, x.seconds, x.total}
		}
	}
}

// shardForRows chooses among the shards of a slice and partition, from an overflow number on. All earlier ones are full.
// The result may be the shard after the last. It then has to be created, in createIn unless that is 0.
func (w *table) shardForRows(view *cluster.View, shards []schema.Shard, from uint16) (_ schema.ShardID, createIn schema.GroupID) {
	db, last := w.t.db, shards[len(shards)-1].ID
	fallback := last
	fallback.Sequence = max(last.Sequence, from)
	if !db.shared() || last.Tier != 0 || !takesRowsAnywhere(w.tbl) || view.Level() < cluster.LevelSenderShards {
		return fallback, 0
	}
	isFlowing, open := db.streams.isFlowing(w.tbl.Storage()), 0
	for _, s := range shards {
		if s.ID.Sequence < from || s.State != schema.ShardOpen && s.State != schema.ShardPre {
			continue
		}
		// Without a stream, the first open shard is the likeliest to share a group with the transaction's
		// other tables.
		if !isFlowing || db.Leads(s.Group) {
			return s.ID, 0
		}
		fallback, open = s.ID, open+1
	}
	// A load of old rows passes through its slices too quickly to gain. The limit is for leaders that change all the time.
	if isFlowing && last.HasTimedRows() && last.Start == cluster.SliceAt(w.tbl, time.Now()) && open < 2*len(view.Nodes()) && last.Sequence < math.MaxUint16 {
		if own := db.groupForStreams(view); own != 0 {
			last.Sequence++
			return last, own
		}
	}
	return fallback, 0
}

// groupForStreams returns the first group that this node leads and that takes new shards, or 0.
func (db *DB) groupForStreams(view *cluster.View) schema.GroupID {
	for _, g := range view.Groups()[1:] {
		// A group with a replica on a node whose disk is full would refuse the rows.
		if view.TakesShards(g) && view.FullNode(g.ID) == 0 && db.Leads(g.ID) {
			return g.ID
		}
	}
	return 0
}
