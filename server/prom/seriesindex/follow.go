package seriesindex

import (
	"context"
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

const (
	// followFor is for how long after its last query a window follows the writes. Rules are rarely further apart.
	followFor = 5 * time.Minute
	// maxFollowedScrapes bounds the samples of one series that following reads. Only a query that waits for
	// the result justifies more.
	maxFollowedScrapes = float64(followFor/time.Microsecond) / float64(usualInterval)
)

// isFollowed reports whether a window is kept up to date between its queries; mu is held. Wider windows
// are not, because each would read the same samples again, and their queries hardly notice an update.
func isFollowed(key windowKey, w *window) bool {
	return key.width == narrowestWindow && len(w.versions) > 0 && time.Since(w.usedAt) < followFor
}

// Follows reports whether a write to the samples with a storage ID may give Follow any work.
func (x *Index) Follows(samples schema.TableID) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	for key, w := range x.windows {
		if key.tables.Samples == samples && isFollowed(key, w) {
			return true
		}
	}
	return false
}

// Follow brings the windows that queries have used lately up to the snapshot, so that their next query need
// not read the new samples. It does not count as a use of the windows.
func (s *Snapshot) Follow(ctx context.Context) error {
	var followed []*window
	s.Index.mu.Lock()
	for key, w := range s.Index.windows {
		if key.tables == s.Source.Tables() && isFollowed(key, w) {
			followed = append(followed, w)
		}
	}
	s.Index.mu.Unlock()
	for _, w := range followed {
		if err := s.follow(ctx, w); err != nil {
			return err
		}
	}
	return nil
}

func (s *Snapshot) follow(ctx context.Context, w *window) error {
	select {
	case w.updating <- struct{}{}:
		defer func() { <-w.updating }()
	default:
		return nil // a query is doing the work
	}
	s.Index.mu.Lock()
	asked := w.asked
	base := w.baseFor(s.Source.Timestamp(), asked)
	isOvertaken := slices.ContainsFunc(w.versions, func(v *version) bool { return v.at > s.Source.Timestamp() })
	s.Index.mu.Unlock()
	if isOvertaken || base.covered.isEmpty() {
		return nil
	}
	// The version grows before the samples reach its end, but only as far as the next query can have moved.
	wanted := base.covered
	if base.lastMinute().Last > wanted.Last-minute && wanted.Last < asked.Last+followFor.Microseconds() {
		wanted.Last += reach
	}
	u, err := planUpdate(ctx, s.Source, base, wanted)
	if err != nil {
		return err
	}
	// Without a change, the range lies in the past, and so do those of the next queries.
	if len(u.changed) == 0 || scrapesIn(u.changed) > maxFollowedScrapes {
		return nil
	}
	if err := u.findChangedSeries(ctx); err != nil {
		return err
	}
	_, err = s.Index.apply(ctx, w, u, asked)
	return err
}
