package monitor

import (
	"context"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// Build is the progress of an index that is being built.
type Build struct {
	// PID is 0 for a build that the server continues after its session has gone.
	PID                   uint32
	Table, Storage, Index schema.TableID
	// Concurrent means CREATE INDEX CONCURRENTLY. Validating means that the first pass is over.
	Concurrent, Validating bool
	// Rows counts the rows that the current pass has read.
	Rows int64
}

// Builds returns the index builds of all nodes that answer.
func (m *Monitor) Builds(ctx context.Context) (all []Build, silent []*NodeError) {
	lists, silent := m.builds.askAll(ctx, viewTimeout, struct{}{})
	return slices.Concat(lists...), silent
}

func (m *Monitor) localBuilds(context.Context, struct{}) (list []Build, _ error) {
	for _, b := range m.opts.DB.Builds.List() {
		rows, isValidating := b.Progress()
		list = append(list, Build{
			PID: pidOf(b.Session), Table: b.Table.ID, Storage: b.Table.Storage(), Index: b.Table.Indexes[0].ID,
			Concurrent: b.Concurrent, Validating: isValidating, Rows: rows,
		})
	}
	return list, nil
}
