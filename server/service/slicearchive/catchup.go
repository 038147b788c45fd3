package slicearchive

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/meta/schema"
)

// A slice that is written all the time has a commit after each snapshot, so only a piece that is written
// under the table's lock can be current. The writers of the whole table wait meanwhile. These bound that wait.
const (
	// catchUpAfter is the least piece.Rewrites, so that a single late commit makes nobody wait.
	catchUpAfter   = 2
	catchUpBytes   = 32 << 20
	catchUpTimeout = 3 * time.Second
)

// alwaysWritten returns those of the sorted shards that catchUp should archive.
func alwaysWritten(t *schema.Table, pending []piece, current map[string]bool, shards []schema.ShardID) (busy []schema.ShardID) {
	room := int64(catchUpBytes)
	for _, p := range pending {
		if !current[p.ID] && p.Storage == t.Storage() && p.Rewrites >= catchUpAfter && p.Bytes <= room {
			room -= p.Bytes
			busy = append(busy, shardsIn(shards, p.From, p.Before)...)
		}
	}
	slices.SortFunc(busy, schema.ShardID.Compare)
	return busy
}

// catchUp archives some shards while the caller holds the table's lock. If that fails, they stay, and
// the count of their rewrites starts again, so writers do not wait in each run.
func (s *Service) catchUp(ctx context.Context, t *schema.Table, shards []schema.ShardID) {
	// Work that commits wait for must not wait for turns.
	ctx, cancel := context.WithTimeout(admission.WithTask(ctx, s.DB.Admission().NewJobTask(admission.Vital)), catchUpTimeout)
	defer cancel()
	if err := s.Prepare(ctx, t, shards); err != nil {
		s.Logger.Warn("failed to archive slices that are still being written", slog.String("table", t.Name), slog.Any("error", err))
	}
}
