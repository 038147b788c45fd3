// Package lookahead predicts which tables will need their first shards next.
//
// A program that keeps a table for each topic or tenant has many tables of one definition, and writes
// them one after the other when it starts. Creating a shard costs two syncs, one of the metadata and
// one of a group's log, which is more than the small statement that needs the shard. But the shards
// of many tables can share both syncs. So once several tables of one definition have needed shards, the
// writer creates the same shards for the next such tables too, as a file system reads ahead.
//
// A wrong prediction leaves an empty shard, exactly as an INSERT that rolls back does.
package lookahead

import (
	"iter"
	"slices"
	"sync"

	"github.com/dejaq/fasti/meta/schema"
)

const (
	// MaxTables bounds a prediction. The shards of that many tables together cost about as much
	// again as one creation, so a wrong prediction at most doubles the cost.
	MaxTables = 16
	// minEvidence is how many other tables of a definition must have needed shards before any are
	// predicted. Many schemas have two or three tables that are alike by chance.
	minEvidence = 3
	// remembered is how many of the latest tables count as evidence.
	remembered = 64
	// maxSearched bounds the tables that one prediction looks at.
	maxSearched = 1024
)

// Predictor remembers the tables that have lately needed shards. The zero value is ready, and it is safe
// for concurrent use.
type Predictor struct {
	mu     sync.Mutex
	latest []*schema.Table // the oldest first, each table once
}

// Predict notes that t needs shards, and returns the tables that will probably need the same. They are
// the first of the candidates that are like t and that accept returns true for.
func (p *Predictor) Predict(t *schema.Table, candidates iter.Seq[*schema.Table], accept func(*schema.Table) bool) (next []*schema.Table) {
	if !isPredictable(t) {
		return nil
	}
	evidence := p.note(t)
	if evidence < minEvidence {
		return nil
	}
	limit, searched := min(2*evidence, MaxTables), 0
	for c := range candidates {
		if c.ID != t.ID && isPredictable(c) && areAlike(t, c) && accept(c) {
			next = append(next, c)
		}
		if searched++; len(next) == limit || searched == maxSearched {
			break
		}
	}
	return next
}

// note remembers t, and returns how many other remembered tables are like it.
func (p *Predictor) note(t *schema.Table) (alike int) {
	p.mu.Lock()
	defer p.mu.Unlock()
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
