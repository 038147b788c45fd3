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
	maxJointTables, maxTablePairs = 8, 4096
)

// TablePair is two table IDs, the lower one first.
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
		if t.Table != lowest {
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

// Loads describes the OwnShards of all tables, in order. Unless byShard is set, it returns only the
// sum for each table, under the ID of the first shard.
func (g *Group) Loads(byShard bool) []ShardLoad {
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	var loads []ShardLoad
	moves := g.Moves()
	for _, s := range g.m.order {
		if moves.readOnly(s.id) {
			continue
		}
		if n := len(loads); byShard || n == 0 || loads[n-1].ID.Table != s.id.Table {
			loads = append(loads, ShardLoad{ID: s.id})
		}
		l := &loads[len(loads)-1]
		l.Bytes, l.Rows, l.Writes = l.Bytes+s.shard.bytes, l.Rows+s.shard.rows, l.Writes+s.shard.writes
	}
	return loads
}
