// Package lookahead predicts which tables will need their first shards next.
//
// A program that keeps a table for each topic or tenant has many tables of one definition, and writes
// them one after the other when it starts. Creating a shard costs two syncs, one of the metadata and
// one of a group's log, which is more than the small statement that needs the shard. But the shards
// of many tables can share both syncs. So once several tables of one definition have needed shards, the
// writer creates the same shards for the next such tables too, as a file system reads ahead.
//
// A wrong prediction leaves an empty shard, exactly as an INSERT that rolls back does. Predictions
// pause while too many earlier ones have not come true.
package lookahead

import (
	"iter"
	"slices"
	"sync"

	"github.com/dejaq/fasti/meta/schema"
)

const (
	// MaxTables bounds a prediction. The shards of that many tables cost about as much as the two
	// syncs, so more would gain little.
	MaxTables = 16
	// minEvidence is how many other tables of a definition must have needed shards before any are
	// predicted. Many schemas have two or three tables that are alike by chance.
	minEvidence = 3
	// remembered is how many of the latest tables count as evidence.
	remembered = 64
	// maxUnwritten bounds the predicted tables of one definition that have not been written since. A table
	// with an empty shard takes memory, and five times as long to drop as a table without shards.
	maxUnwritten = 2 * MaxTables
	// rememberedUnwritten bounds the memory for such tables, of all definitions.
	rememberedUnwritten = 1024
	// maxSearched bounds the tables that one prediction looks at.
	maxSearched = 1024
)

// Tables is what a prediction asks about other tables. The functions must not wait.
type Tables struct {
	// Candidates are the tables in the order in which they will probably be written.
	Candidates iter.Seq[*schema.Table]
	// IsUnwritten reports whether a table still exists and has never had a row.
	IsUnwritten func(*schema.Table) bool
	// Take is called for each table before it is predicted. The table is left out if it returns false.
	Take func(*schema.Table) bool
}

// Predictor remembers the tables that have lately needed shards, and its predictions that have yet to come
// true. The zero value is ready, and it is safe for concurrent use.
type Predictor struct {
	mu sync.Mutex
	// Both lists have each table once, the oldest first.
	latest, unwritten []*schema.Table
}

// Predict notes that t needs shards, and returns the tables that will probably need the same.
func (p *Predictor) Predict(t *schema.Table, tables Tables) (next []*schema.Table) {
	if !isPredictable(t) {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	evidence := p.note(t)
	if evidence < minEvidence {
		return nil
	}
	unwritten := p.countUnwritten(t, tables.IsUnwritten)
	limit, searched := min(2*evidence, MaxTables), 0
	for c := range tables.Candidates {
		if searched++; len(next) == limit || searched > maxSearched {
			break
		}
		if c.ID == t.ID || !isPredictable(c) || !areAlike(t, c) {
			continue
		}
		isNewRisk := tables.IsUnwritten(c) && !slices.ContainsFunc(p.unwritten, func(o *schema.Table) bool { return o.ID == c.ID })
		if isNewRisk && unwritten >= maxUnwritten {
			break
		}
		if !tables.Take(c) {
			continue
		}
		if next = append(next, c); isNewRisk {
			p.unwritten = append(p.unwritten, c)
			unwritten++
		}
	}
	p.unwritten = slices.Delete(p.unwritten, 0, max(0, len(p.unwritten)-rememberedUnwritten))
	return next
}

// countUnwritten returns how many predicted tables like t are still unwritten, and forgets the others like t.
func (p *Predictor) countUnwritten(t *schema.Table, isUnwritten func(*schema.Table) bool) (n int) {
	p.unwritten = slices.DeleteFunc(p.unwritten, func(o *schema.Table) bool {
		if !areAlike(t, o) {
			return false
		}
		if !isUnwritten(o) {
			return true
		}
		n++
		return false
	})
	return n
}

// note remembers t, and returns how many other remembered tables are like it.
func (p *Predictor) note(t *schema.Table) (alike int) {
	p.latest = slices.DeleteFunc(p.latest, func(o *schema.Table) bool { return o.ID == t.ID })
	if len(p.latest) == remembered {
		p.latest = slices.Delete(p.latest, 0, 1)
	}
	for _, o := range p.latest {
		if areAlike(t, o) {
			alike++
		}
	}
	p.latest = append(p.latest, t)
	return alike
}

// isPredictable reports whether t is a regular table that stores rows in one group, and that any
// session may write. The shards of such a table are numbered by their partitions alone.
func isPredictable(t *schema.Table) bool {
	return !t.Sliced() && len(t.PartitionBy) == 0 && t.Partitioning == nil &&
		t.Temporary == 0 && t.Kept == nil && t.Materialized == nil && t.RollupID() == 0
}

// areAlike reports whether two tables seem to come from the same statements.
func areAlike(a, b *schema.Table) bool {
	return a.Database == b.Database && a.Partitions == b.Partitions && a.MaxRows == b.MaxRows && slices.Equal(a.Key, b.Key) &&
		slices.EqualFunc(a.Indexes, b.Indexes, func(x, y schema.Index) bool { return x.Unique == y.Unique && len(x.Keys) == len(y.Keys) }) &&
		slices.EqualFunc(a.Columns, b.Columns, func(x, y schema.Column) bool { return x.Name == y.Name && x.Type.ID == y.Type.ID })
}
