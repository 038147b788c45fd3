package monitor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/due"
)

const methodBacklogs = "monitor.backlogs"

// Backlogs has the backlog of each table, or nil for one that cannot be measured now.
type Backlogs map[schema.TableID]*due.Backlog

// Backlogs asks the leaders of the groups that store some tables with a due_column. It asks each group once.
func (m *Monitor) Backlogs(ctx context.Context, tables []*schema.Table) (Backlogs, error) {
	all, byGroup := Backlogs{}, map[schema.GroupID][]schema.TableID{}
	for _, t := range tables {
		all[t.ID] = due.NewBacklog()
		for _, g := range m.groupsOf(t.Storage()) {
			byGroup[g] = append(byGroup[g], t.ID)
		}
	}
	groups := slices.Collect(maps.Keys(byGroup))
	parts, err := askGroups(ctx, groups, func(ctx context.Context, id schema.GroupID) (Backlogs, error) {
		part, err := m.groupBacklogs(ctx, id, byGroup[id])
		if errors.Is(err, replica.ErrNotLeader) {
			return nil, nil
		}
		return part, err
	})
	for i, part := range parts {
		for _, id := range byGroup[groups[i]] {
			if all[id] == nil || part[id] == nil {
				all[id] = nil
			} else {
				all[id].Add(part[id])
			}
		}
	}
	for _, b := range all {
		if b != nil {
			b.Settle()
		}
	}
	return all, err
}

func (m *Monitor) groupBacklogs(ctx context.Context, id schema.GroupID, tables []schema.TableID) (part Backlogs, err error) {
	g := m.opts.Router.Group(id)
	if local := g.Local(); local != nil {
		if part, err = m.localBacklogs(ctx, local, tables); !g.Moved(err) {
			return part, err
		}
	}
	request, err := json.Marshal(tables)
	if err != nil {
		return nil, err
	}
	var message []byte
	err = g.Call(ctx, route.Reading(methodBacklogs), func(w *wire.Writer) { w.B = append(w.B, request...) }, func(r *wire.Reader) { message = slices.Clone(r.Rest()) })
	if err == nil {
		err = json.Unmarshal(message, &part)
	}
	return part, err
}

func (m *Monitor) serveBacklogs(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	var tables []schema.TableID
	if err := json.Unmarshal(in.Rest(), &tables); err != nil {
		return fmt.Errorf("%w: %w", wire.ErrCorrupt, err)
	}
	part, err := m.localBacklogs(ctx, g, tables)
	if err != nil {
		return err
	}
	out.B, err = json.Marshal(part)
	return err
}

func (m *Monitor) localBacklogs(ctx context.Context, g *replica.Group, tables []schema.TableID) (part Backlogs, err error) {
	part = Backlogs{}
	for _, id := range tables {
		if part[id], err = m.opts.Backlog(ctx, g, id); err != nil {
			return nil, err
		}
	}
	return part, nil
}
