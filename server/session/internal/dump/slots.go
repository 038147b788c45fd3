package dump

import (
	"context"
	"log/slog"

	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/session/statement"
)

// prepareSlots ensures that no change feed silently misses what a part of a restore does. before is the
// catalog without that part.
func (s *Session) prepareSlots(ctx context.Context, before *catalog.View, part *backup.Part) error {
	overwritten, loaded, followed := map[schema.ObjectID]bool{}, map[schema.ObjectID]bool{}, map[schema.ObjectID]bool{}
	note := func(databases map[schema.ObjectID]bool, t *schema.Table) {
		if t != nil && t.Feed.Records(schema.AllOperations) {
			databases[t.DatabaseID()] = true
		}
	}
	for _, id := range part.Change.Drop {
		note(overwritten, before.TableByID(schema.TableID(id)))
	}
	for _, id := range part.Tables {
		note(loaded, s.Tx.View().All().TableByID(id))
	}
	if s.followed = followed; len(overwritten)+len(loaded) == 0 {
		return nil
	}
	feeds := s.Engine.Feeds
	if err := feeds.Invalidate(ctx, "a restore has overwritten a published table", func(slot feed.Slot) bool { return overwritten[slot.Database] }); err != nil {
		return err
	}
	// Recording all rows is slow and limited in size, so it is done only if somebody will read them.
	slots, err := feeds.List(ctx)
	for _, slot := range slots {
		followed[slot.Database] = followed[slot.Database] || slot.LostBecause == ""
	}
	s.Tx.AfterNextCatalogCommit(func() {
		ctx, cancel := s.DetachedContext(statement.EndTimeout)
		defer cancel()
		hasMissed := func(slot feed.Slot) bool {
			return overwritten[slot.Database] || loaded[slot.Database] && !followed[slot.Database]
		}
		if err := feeds.Invalidate(ctx, "it was created during a restore", hasMissed); err != nil {
			s.Engine.Logger.Warn("failed to look for replication slots that were created during a restore", slog.Any("error", err))
		}
	})
	return err
}
