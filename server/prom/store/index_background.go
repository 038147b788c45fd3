package store

import (
	"context"
	"errors"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/prom/seriesindex"
	"github.com/dejaq/fasti/server/session"
)

const (
	// maxPostponed bounds the updates of the index that wait. Later queries ask again for one that is dropped.
	maxPostponed = 16
	// indexDelay lets one update of the index cover the requests that a sender makes together.
	indexDelay = 100 * time.Millisecond
	// followDutyCycle is the share of the time in which the index may follow writes, so that writers lose little.
	followDutyCycle = 0.05
)

// postponedUpdate is an update of the index that a query has left to the background.
type postponedUpdate struct {
	login  Login
	times  seriesindex.Range
	series int
}

func (r *Reader) postpone(times seriesindex.Range, series int) {
	select {
	case r.store.postponed <- postponedUpdate{r.login, times, series}:
	default:
	}
}

// announceSamples has the index follow a committed write, if queries are using the index.
func (s *Store) announceSamples(db *database, samples *schema.Table, login Login) {
	if s.index.Follows(samples.Storage()) {
		db.unfollowed.Store(new(login))
		background.Signal(s.indexWake)
	}
}

// updateIndex makes the postponed updates, each as the role that has asked for it, and then follows the writes.
func (s *Store) updateIndex(ctx context.Context) (failures error) {
	s.index.EvictIdle()
	for range len(s.postponed) {
		u := <-s.postponed
		failures = errors.Join(failures, s.withIndex(ctx, u.login, func(ctx context.Context, index *seriesindex.Snapshot) error {
			_, _, err := index.View(ctx, u.times, u.series)
			return err
		}))
	}
	return errors.Join(failures, s.followWrites(ctx))
}

// followWrites brings the index up to date for the databases that have new samples, as the role that has
// written them. Otherwise the next alert would have to read the new samples of all series.
func (s *Store) followWrites(ctx context.Context) error {
	if background.IsResting(ctx) {
		return nil
	}
	return s.maintain(func(db *database, _ *schema.Table) error {
		login := db.unfollowed.Swap(nil)
		if login == nil {
			return nil
		}
		defer func(began time.Time) { background.Charge(ctx, time.Since(began)) }(time.Now())
		return s.withIndex(ctx, *login, func(ctx context.Context, index *seriesindex.Snapshot) error { return index.Follow(ctx) })
	})
}

// withIndex calls use with a new snapshot in a background session, unless the role cannot use the index.
func (s *Store) withIndex(ctx context.Context, login Login, use func(context.Context, *seriesindex.Snapshot) error) error {
	return s.inBackground(ctx, login.User, login.Database, func(ctx context.Context, conn *session.Direct) error {
		return conn.InSnapshot(ctx, func() error {
			r := &Reader{conn: conn, store: s, login: login}
			if err := r.openIndex(ctx); err != nil || r.index == nil {
				return err
			}
			return use(ctx, r.index)
		})
	})
}
