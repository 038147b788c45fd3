package store

import (
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dejaq/fasti/kv/admission"
	"github.com/dejaq/fasti/kv/background"
)

// startJobs registers the store's background work.
func (s *Store) startJobs(p *pebble.Options) (stop func()) {
	jobs := []background.Job{
		{Name: "filter_sizing", Class: admission.Optional, Every: filterCheckInterval, Delay: filterCheckInterval, Run: background.Do(s.checkFilters)},
	}
	if !p.DisableAutomaticCompactions {
		// It is also periodic, because counting the tombstones may take longer than the delay.
		jobs = append(jobs, background.Job{
			Name: "tombstones", Class: admission.Optional, Wake: s.flushed, Delay: statsDelay, Every: time.Minute, Run: background.Do(s.compactTombstones),
		})
	}
	if s.opts.CheckCompactionSpace != nil {
		// These run only on a nearly full disk. The first follows each abandoned compaction and each excision.
		jobs = append(jobs, background.Job{
			Name: "disk_rescue", Class: admission.Vital, Wake: s.compactions.stuck, Delay: compactionPause,
			Run: background.Do(func(ctx context.Context) { s.applyDeletions(ctx, p.Comparer) }),
		}, background.Job{Name: "disk_rescue", Class: admission.Vital, Wake: s.compactions.reclaim, Run: background.Step(s.reclaim)})
	}
	return s.opts.Background.Start(context.Background(), jobs...)
}
