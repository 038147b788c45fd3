package due

import (
	"context"
	"math"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

// Lateness says how far the consumers of a table are behind.
type Lateness struct {
	Database string
	Table    *schema.Table
	// Oldest is how long ago the earliest due row fell due, or 0 if no row is due.
	Oldest time.Duration
	// Rows counts all rows, whether they are due or not.
	Rows int64
}

// Lateness measures the permanent tables with a due_column in the groups that this node leads,
// whether or not they have a listener. It reads one index entry of each shard, or of each
// due_by value in it. After an error it returns what it could measure.
func (s *Service) Lateness(ctx context.Context) (list []Lateness, err error) {
	groups := s.opts.Host.Groups()
	view, shared := s.opts.Catalog.View(), new(moment)
	for _, table := range view.Tables() {
		index, ok := indexOf(table, schema.DueIndex)
		database := view.ObjectByID(table.DatabaseID()) // nil while it is being dropped
		if !ok || table.Temporary != 0 || database == nil {
			continue
		}
		late, measured := Lateness{Database: database.Name, Table: table}, false
		for _, g := range groups {
			own := g.OwnTables(index.storage)
			if g.Serving() == 0 || len(own) == 0 {
				continue
			}
			oldest, failure := (&reader{opts: &s.opts, index: index, group: g}).oldestDue(ctx, shared)
			switch {
			case failure == nil:
				late.Oldest, late.Rows, measured = max(late.Oldest, oldest), late.Rows+own[0].Rows, true
			case ctx.Err() != nil:
				return list, failure
			case !isRoutine(failure):
				err = failure
			}
		}
		if measured {
			list = append(list, late)
		}
	}
	return list, err
}

// oldestDue returns how long ago the earliest entry in the reader's group fell due, or 0.
func (r *reader) oldestDue(ctx context.Context, m *moment) (oldest time.Duration, err error) {
	err = r.readAt(ctx, m, func(s *snapshot) error {
		// This time precedes the snapshot. Otherwise a slow read would count a row as late although it
		// was deleted in time.
		now := m.clock.UnixMicro()
		reached := r.index.clock.Reached(now)
		due, _ := s.table.Due()
		isSlicedByDue, end := s.table.Sliced() && s.table.Time == due.Column, int64(math.MaxInt64)
		for _, shard := range r.group.OwnShards(r.index.storage) {
			if shard.ID.Start > end {
				break // an earlier slice has an entry
			}
			at, err := s.earliest(shard.ID, never)
			if err != nil {
				return err
			}
			if at != never && isSlicedByDue {
				end = min(end, s.table.ShardEnd(shard.ID))
			}
			if at <= reached {
				oldest = max(oldest, time.Duration(now-r.index.clock.UnixMicros(at))*time.Microsecond)
			}
		}
		return ctx.Err()
	})
	return oldest, err
}

// reportDelay tells Options.OnAnnounced how long after the earliest alarm its rows were announced.
// Alarms up to previous are left out, because they stand for rows that were committed already due.
func (t *timer) reportDelay(alarms []alarm, previous int64) {
	for _, a := range alarms { // in the order of their times
		if a.at > previous {
			t.opts.OnAnnounced(t.opts.fastestClock().Sub(time.UnixMicro(t.index.clock.UnixMicros(a.at))))
			return
		}
	}
}
