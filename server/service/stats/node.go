package stats

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// MaxEntries is the most statements that a node keeps.
	MaxEntries = 5000
	// MaxText is the most bytes that it keeps of each text.
	MaxText = 4096
	// evictAtOnce entries are removed together, so that the entries are rarely sorted.
	evictAtOnce = MaxEntries / 20
	// minTablesToPrune is the number of counted tables from which dropped ones are forgotten.
	minTablesToPrune = 1024
)

// Node holds the statistics of a node. It is safe for concurrent use.
type Node struct {
	// Fragments counts the rows that this node reads for the statements of other nodes.
	Fragments op.RowCounts

	tableExists func(schema.TableID) bool

	mu        sync.Mutex
	recorders map[*Recorder]struct{}
	ended     Totals // of the sessions that have ended
	// databases divides ended by database. ForgetDatabases bounds it.
	databases map[schema.ObjectID]Totals
	tables    map[schema.TableID]TableTotals
	pruneAt   int // bounds len(tables): twice the tables that existed at the last pruning
	entries   map[Key]*rankedEntry
	evictions int64
	resetAt   time.Time
}

// rankedEntry is an entry with its claim to be kept.
type rankedEntry struct {
	Entry
	// usage counts calls, but decays with each eviction. Otherwise statements that were frequent
	// long ago would keep all new ones out.
	usage float64
}

// New returns empty statistics. They forget the tables for which tableExists returns false.
func New(tableExists func(schema.TableID) bool) *Node {
	return &Node{
		tableExists: tableExists, recorders: map[*Recorder]struct{}{}, tables: map[schema.TableID]TableTotals{},
		databases: map[schema.ObjectID]Totals{}, pruneAt: minTablesToPrune, entries: map[Key]*rankedEntry{}, resetAt: time.Now(),
	}
}

// Totals returns the counts of all sessions, running or ended. No count ever decreases.
func (n *Node) Totals() Totals {
	n.mu.Lock()
	defer n.mu.Unlock()
	sum := Totals{RowsRead: uint64(n.Fragments.Read())}
	sum.Add(&n.ended)
	for r := range n.recorders {
		r.mu.Lock()
		sum.Add(&r.totals)
		r.mu.Unlock()
	}
	return sum
}

// Databases returns Totals for each database. The rows that this node has read for other nodes count
// for schema.FirstDatabase, because a fragment does not name its database.
func (n *Node) Databases() map[schema.ObjectID]Totals {
	n.mu.Lock()
	defer n.mu.Unlock()
	sums := map[schema.ObjectID]Totals{schema.FirstDatabase: {RowsRead: uint64(n.Fragments.Read())}}
	for id, t := range n.databases {
		AddTo(sums, id, &t)
	}
	for r := range n.recorders {
		r.mu.Lock()
		AddTo(sums, r.database, &r.totals)
		r.mu.Unlock()
	}
	return sums
}

// ForgetDatabases removes the counts of the databases that have been dropped.
func (n *Node) ForgetDatabases(exists func(schema.ObjectID) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.DeleteFunc(n.databases, func(id schema.ObjectID, _ Totals) bool { return !exists(id) })
}

// AddTo adds t to the totals of a database.
func AddTo(sums map[schema.ObjectID]Totals, database schema.ObjectID, t *Totals) {
	sum := sums[database]
	sum.Add(t)
	sums[database] = sum
}

// Tables returns the changed rows of each table that has any.
func (n *Node) Tables() map[schema.TableID]TableTotals {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.collectAll()
	return maps.Clone(n.tables)
}

// Statements is the content of pg_stat_statements and pg_stat_statements_info.
type Statements struct {
	Entries []Entry
	// Evictions counts how often rarely used entries were removed since ResetAt.
	Evictions int64
	ResetAt   time.Time
}

// Statements returns a copy of the entries, in no particular order.
func (n *Node) Statements() Statements {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.collectAll()
	s := Statements{Entries: make([]Entry, 0, len(n.entries)), Evictions: n.evictions, ResetAt: n.resetAt}
	for _, e := range n.entries {
		s.Entries = append(s.Entries, e.Entry)
	}
	return s
}

// ResetStatements removes the entries that match a key, in which a zero field matches everything.
func (n *Node) ResetStatements(match Key) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.collectAll()
	maps.DeleteFunc(n.entries, func(k Key, _ *rankedEntry) bool {
		return (match.Role == 0 || match.Role == k.Role) && (match.Fingerprint == 0 || match.Fingerprint == k.Fingerprint) &&
			(match.Database == 0 || match.Database == k.Database)
	})
	if match == (Key{}) {
		n.evictions, n.resetAt = 0, time.Now()
	}
}

func (n *Node) collectAll() {
	for r := range n.recorders {
		n.collect(r)
	}
}

// collect moves a recorder's entries and tables to the node. The caller holds n.mu.
func (n *Node) collect(r *Recorder) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, e := range r.entries {
		to := n.entries[key]
		if to == nil {
			if len(n.entries) >= MaxEntries {
				n.evict()
			}
			to = &rankedEntry{Entry: Entry{Key: key, Text: e.Text}}
			n.entries[key] = to
		}
		to.Merge(e)
		to.usage += float64(e.Calls)
	}
	clear(r.entries)
	for id, t := range r.tables {
		n.tables[id] = n.tables[id].Plus(t)
	}
	clear(r.tables)
	if len(n.tables) >= n.pruneAt {
		maps.DeleteFunc(n.tables, func(id schema.TableID, _ TableTotals) bool { return !n.tableExists(id) })
		n.pruneAt = max(minTablesToPrune, 2*len(n.tables))
	}
}

// evict removes the least used entries.
func (n *Node) evict() {
	const decay = 0.99
	all := slices.SortedFunc(maps.Values(n.entries), func(a, b *rankedEntry) int { return cmp.Compare(a.usage, b.usage) })
	for _, e := range all[:evictAtOnce] {
		delete(n.entries, e.Key)
	}
	for _, e := range all[evictAtOnce:] {
		e.usage *= decay
	}
	n.evictions++
}
