package store

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/server/prom/seriesindex"
	"github.com/dejaq/fasti/server/session"
)

// maxPostponed bounds the updates of the index that wait. Later queries ask again for one that is dropped.
const maxPostponed = 16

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

// updateIndex makes the postponed updates, each as the role that has asked for it.
func (s *Store) updateIndex(ctx context.Context) (failures error) {
	s.index.EvictIdle()
	for range len(s.postponed) {
		u := <-s.postponed
		err := s.inBackground(ctx, u.login.User, u.login.Database, func(ctx context.Context, conn *session.Direct) error {
			r := &Reader{conn: conn, store: s, login: u.login}
			if err := conn.Exec(ctx, beginRead); err != nil {
				return err
			}
			if err := r.openIndex(ctx); err != nil || r.index == nil {
				return err
			}
			if _, _, err := r.index.View(ctx, u.times, u.series); err != nil {
				return err
			}
			return conn.Exec(ctx, "COMMIT")
		})
		failures = errors.Join(failures, err)
	}
	return failures
}
