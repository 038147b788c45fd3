package monitor

import (
	"cmp"
	"context"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/stats"
)

// Counters is what the nodes have counted since each of them started.
type Counters struct {
	Databases map[schema.ObjectID]stats.Totals
	Tables    map[schema.TableID]stats.TableTotals
	// CacheHits and CacheMisses count lookups in the block cache, which all databases share.
	CacheHits, CacheMisses int64
}

// Counters adds up the counters of all nodes that answer.
func (m *Monitor) Counters(ctx context.Context) (sum Counters, silent []*NodeError) {
	all, silent := m.counters.askAll(ctx, viewTimeout, struct{}{})
	sum.Databases = map[schema.ObjectID]stats.Totals{}
	sum.Tables = map[schema.TableID]stats.TableTotals{}
	for i := range all {
		sum.CacheHits += all[i].CacheHits
		sum.CacheMisses += all[i].CacheMisses
		for id, t := range all[i].Databases {
			stats.AddTo(sum.Databases, id, &t)
		}
		for id, t := range all[i].Tables {
			sum.Tables[id] = sum.Tables[id].Plus(t)
		}
	}
	return sum, silent
}

func (m *Monitor) localCounters(context.Context, struct{}) (Counters, error) {
	hits, misses := m.opts.Data.Cache().Lookups()
	return Counters{Databases: m.opts.Stats.Databases(), Tables: m.opts.Stats.Tables(), CacheHits: hits, CacheMisses: misses}, nil
}

// Statements merges the statement statistics of all nodes that answer, ordered by key. ResetAt is
// the earliest of the nodes.
func (m *Monitor) Statements(ctx context.Context) (merged stats.Statements, silent []*NodeError) {
	// An answer can have 20 MB, so it gets more time than those of other views.
	all, silent := m.statements.askAll(ctx, commandTimeout, struct{}{})
	position := map[stats.Key]int{}
	for _, s := range all {
		merged.Evictions += s.Evictions
		if merged.ResetAt.IsZero() || s.ResetAt.Before(merged.ResetAt) {
			merged.ResetAt = s.ResetAt
		}
		for _, e := range s.Entries {
			if i, ok := position[e.Key]; ok {
				merged.Entries[i].Merge(&e)
			} else {
				position[e.Key] = len(merged.Entries)
				merged.Entries = append(merged.Entries, e)
			}
		}
	}
	slices.SortFunc(merged.Entries, func(a, b stats.Entry) int {
		return cmp.Or(cmp.Compare(a.Role, b.Role), cmp.Compare(a.Database, b.Database), cmp.Compare(a.Fingerprint, b.Fingerprint))
	})
	return merged, silent
}

func (m *Monitor) localStatements(context.Context, struct{}) (stats.Statements, error) {
	return m.opts.Stats.Statements(), nil
}

// ResetStatements calls stats.Node.ResetStatements on all nodes, and returns those that did not
// answer.
func (m *Monitor) ResetStatements(ctx context.Context, match stats.Key) (silent []*NodeError) {
	_, silent = m.reset.askAll(ctx, commandTimeout, match)
	return silent
}

func (m *Monitor) localReset(_ context.Context, match stats.Key) (struct{}, error) {
	m.opts.Stats.ResetStatements(match)
	return struct{}{}, nil
}
