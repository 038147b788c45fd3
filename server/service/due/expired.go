package due

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/meta/schema"
)

// expiryWatch knows when the next row of a table expires in one group.
type expiryWatch struct {
	reader
	// earliest is a time before which no row expires, in µs since the Unix epoch. It is 0 until the
	// index has been read. The leadership's mutex guards it.
	earliest int64
}

// Expired returns the permanent tables with a ttl_column that may have expired rows in the groups
// that this node leads. It returns a table again and again until those rows are gone. It reads an
// index only when one of its entries has reached its time.
//
// The supervisor learns of new leaders and tables with a delay. If ctx is that of a job's run for
// which a user waits, Expired therefore runs the supervisor first.
func (s *Service) Expired(ctx context.Context, now time.Time) (tables []schema.TableID) {
	// The supervisor itself never fails, so an error means that ctx or the Service has ended.
	if background.IsAwaited(ctx) && s.opts.Host.Background().Run(ctx, supervisorJob) != nil {
		return nil
	}
	s.mu.Lock()
	led := slices.Collect(maps.Values(s.led))
	s.mu.Unlock()
	micros := now.UnixMicro()
	for _, l := range led {
		for _, e := range l.takeReached(micros) {
			at, err := e.nextExpiry(ctx, micros)
			if err != nil {
				at = 0 // the removal meets a lasting failure too, and reports it
			}
			l.mu.Lock()
			e.earliest = min(e.earliest, at)
			l.mu.Unlock()
			if at <= micros && !isRoutine(err) {
				tables = append(tables, e.index.table)
			}
		}
	}
	slices.Sort(tables)
	return slices.Compact(tables)
}

// takeReached returns the watches whose time has come, which the caller must read. It clears their
// times first, so that an entry which the read misses sets them again.
func (l *leadership) takeReached(now int64) (reached []*expiryWatch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, e := range l.expiries {
		if e.earliest <= now {
			e.earliest = never
			reached = append(reached, e)
		}
	}
	return reached
}

// nextExpiry returns the time of any entry that has expired, or else that of the earliest one. Both
// times are in µs since the Unix epoch.
func (e *expiryWatch) nextExpiry(ctx context.Context, now int64) (int64, error) {
	earliest, reached := int64(never), e.index.clock.Reached(now)
	err := e.read(ctx, func(s *snapshot) error {
		for _, shard := range e.group.OwnShards(e.index.storage) {
			at, err := s.earliest(shard.ID, earliest)
			if earliest = min(earliest, at); err != nil || earliest <= reached {
				return err
			}
		}
		return nil
	})
	return e.index.clock.UnixMicros(earliest), err
}
