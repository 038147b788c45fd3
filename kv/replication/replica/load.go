package replica

import (
	"cmp"
	"maps"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

const (
	// rowsPerWrite is how many inserted rows add as much to ShardLoad.Writes as a transaction does.
	rowsPerWrite = 16
	// A transaction with more than maxJointTables is rather a load or a migration, and is not counted.
	// A leader counts up to maxTablePairs, and then starts again.
	maxJointTables, maxTablePairs = 8, 8192
)

// TablePair is two table IDs, the lower one first. A table paired with itself stands for all transactions
// that write it together with any other.
type TablePair [2]schema.TableID

// countJointCommit notes that a transaction writes these tables. The caller holds mu.
func (l *leader) countJointCommit(tables []TableVersion) {
	if len(tables) < 2 || len(tables) > maxJointTables {
		return
	}
	if l.jointCommits == nil || len(l.jointCommits) >= maxTablePairs {
		l.jointCommits = map[TablePair]int64{}
	}
	lowest := slices.MinFunc(tables, func(a, b TableVersion) int { return cmp.Compare(a.Table, b.Table) }).Table
	for _, t := range tables {
		if l.jointCommits[TablePair{t.Table, t.Table}]++; t.Table != lowest {
			l.jointCommits[TablePair{lowest, t.Table}]++
		}
	}
}

// JointCommits returns how many transactions of this leader's term have written two tables together.
func (g *Group) JointCommits() map[TablePair]int64 {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	if g.leader == nil {
		return nil
	}
	return maps.Clone(g.leader.jointCommits)
}

// ShardLoad says how large and how busy a shard is.
type ShardLoad struct {
	ID          schema.ShardID
	Bytes, Rows int64
	// Writes counts the transactions that have written the shard while this replica led the group.
	// One that inserts many rows counts several times.
	Writes int64
}

// Loads describes the OwnShards of a table, in order. The Writes of a folded shard are 0.
func (g *Group) Loads(table schema.TableID) (loads []ShardLoad) {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	moves := g.Moves()
	g.m.shards.each(table, 0, func(s *shardState, used *shard) {
		l := ShardLoad{ID: s.id, Bytes: s.bytes, Rows: s.rows}
		if used != nil {
			l.Writes = used.writes
		}
		if !moves.readOnly(s.id) {
			loads = append(loads, l)
		}
	})
	return loads
}

// TableLoad sums up the OwnShards of one table in a group.
type TableLoad struct {
	// ShardLoad has the ID of the first shard. Its Writes also count those of shards that have left.
	ShardLoad
	// Shards is 0 if the group has only read-only copies.
	Shards int
	// Version changes whenever one of the shards is added, written or removed. It compares only
	// within one term of a leader.
	Version uint64
	// Unflushed estimates how many of the Bytes are only in memory and in the log.
	Unflushed int64
	// Client is the node whose clients have lately sent over two thirds of the writes, or 0.
	Client schema.NodeID
}

// Tables describes a table, or all tables for 0, in order. Its cost does not grow with their shards.
func (g *Group) Tables(table schema.TableID) []TableLoad {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	tables := g.m.shards.selected(table)
	loads := make([]TableLoad, len(tables))
	_, ended := g.m.data.Flushes()
	for i, t := range tables {
		loads[i] = TableLoad{ShardLoad{t.pages[0].first, t.bytes, t.rows, t.writes}, t.count, t.version, t.growth.unflushed(ended), t.clients.winner()}
	}
	for _, v := range g.Moves() {
		i, ok := findTable(tables, v.table())
		if !ok || !v.readOnly() {
			continue
		}
		for _, id := range v.Shards {
			if s, _ := g.m.shards.find(id); s != nil {
				l := &loads[i]
				l.Bytes, l.Rows, l.Shards = l.Bytes-s.bytes, l.Rows-s.rows, l.Shards-1
			}
		}
	}
	return loads
}

// OwnTables is Tables without those that have no OwnShards.
func (g *Group) OwnTables(table schema.TableID) []TableLoad {
	return slices.DeleteFunc(g.Tables(table), func(t TableLoad) bool { return t.Shards == 0 })
}

func (s *shard) countWrites(n int64, client schema.NodeID) {
	s.writes += n
	s.page.table.writes += n
	s.page.table.clients.add(client)
}

// clientVote finds the node that sends most of a table's transactions, without a count for each node. A transaction
// of the candidate adds one to its lead, and any other takes two, so only a share above two thirds makes it grow.
type clientVote struct {
	candidate schema.NodeID
	lead      int8
}

// maxVoteLead bounds how long it takes to notice that the clients have moved.
const maxVoteLead = 32

func (v *clientVote) add(client schema.NodeID) {
	if v.candidate == client {
		v.lead = min(v.lead+1, maxVoteLead)
	} else if v.lead -= 2; v.lead < 0 {
		*v = clientVote{client, 1}
	}
}

func (v *clientVote) winner() schema.NodeID {
	if v.lead < maxVoteLead/2 {
		return 0
	}
	return v.candidate
}
