package monitor

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/schema"
)

// This file asks the groups how a table's space is divided between its rows and its indexes.

const methodIndexes = "monitor.indexes"

// Shares has estimated bytes by the ID of an index, and those of the rows under 0. Only their
// proportions count, because Usage has the more exact total.
type Shares map[schema.TableID]int64

// Divide returns how many of a table's bytes each index takes. It leaves at least minRows to the rows.
func (s Shares) Divide(total, minRows int64) map[schema.TableID]int64 {
	var all float64
	for _, n := range s {
		all += float64(n)
	}
	sizes := map[schema.TableID]int64{}
	for id, n := range s {
		if id != 0 && n > 0 && total > minRows {
			sizes[id] = int64(float64(n) * min(float64(total)/all, float64(total-minRows)/(all-float64(s[0]))))
		}
	}
	return sizes
}

func storesEntries(x schema.Index) bool { return x.State != schema.IndexImplied }

// Shares measures the indexes of a table, with all commits up to after. The result is empty if no index
// stores anything.
func (m *Monitor) Shares(ctx context.Context, t *schema.Table, after schema.Timestamp) (Shares, error) {
	all := Shares{}
	if !slices.ContainsFunc(t.Indexes, storesEntries) {
		return all, nil
	}
	parts, err := askGroups(ctx, m.groupsOf(t.Storage()), func(ctx context.Context, id schema.GroupID) (Shares, error) {
		return m.groupShares(ctx, id, t, after)
	})
	for _, part := range parts {
		for id, n := range part {
			all[id] += n
		}
	}
	return all, err
}

func (m *Monitor) groupShares(ctx context.Context, id schema.GroupID, t *schema.Table, after schema.Timestamp) (s Shares, err error) {
	g := m.opts.Router.Group(id)
	if local := g.Local(); local != nil {
		if s, err = m.localShares(ctx, local, t, after); !g.Moved(err) {
			return s, err
		}
	}
	err = g.Call(ctx, route.Reading(methodIndexes), func(w *wire.Writer) {
		route.WriteTable(w, t)
		w.Uint(uint64(after))
	}, func(r *wire.Reader) { s = readShares(r) })
	return s, err
}

func (m *Monitor) serveShares(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	t, after := route.ReadTable(in), route.ReadTimestamp(in)
	if err := in.Done(); err != nil {
		return err
	}
	s, err := m.localShares(ctx, g, t, after)
	s.write(out)
	return err
}

func (m *Monitor) localShares(ctx context.Context, g *replica.Group, t *schema.Table, after schema.Timestamp) (Shares, error) {
	if _, err := g.TableBarrier(ctx, after, t.Storage()); err != nil {
		return nil, err
	}
	meter := indexMeter{data: m.opts.Data, group: g, table: t}
	s := meter.measure(ctx)
	return s, errors.Join(meter.err, ctx.Err())
}
