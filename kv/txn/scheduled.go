package txn

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/tso"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the coordinator's side of scheduled commits, which docs/commit-protocol.md describes.

const (
	// A commit is booked leadPerChunk ahead for each chunk of its largest participant. That is less than a
	// chunk takes, because a commit that is early has to wait, whereas a late one only stops the oracle's clock.
	leadPerChunk = 2 * time.Millisecond
	// bookingPoll is how often a commit that has written its versions asks whether its time has come.
	bookingPoll = 5 * time.Millisecond
	// bookingTimeout bounds a call to the oracle about a booking.
	bookingTimeout = learnTimeout
	// A stop of the oracle's clock is logged from loggedStop on, because the next oracle knows nothing of it.
	loggedStop = time.Second
)

// TimestampAt returns the timestamp at which a reader sees what was committed up to the end of a time's millisecond. It
// may not have been handed out yet. isRelative says that the time is the present minus an interval; see tso.Ago.
func (db *DB) TimestampAt(ctx context.Context, t time.Time, isRelative bool) (schema.Timestamp, error) {
	moment := tso.LastOfMillisecond(t)
	if isRelative {
		moment = tso.Ago(moment)
	}
	ts, err := db.opts.Oracle.Before(ctx, moment)
	return ts, txnerr.FromGroup(err)
}

// scheduledCommit is a prepared transaction that has booked its commit timestamp.
type scheduledCommit struct {
	t     *Txn
	parts []participant
	ts    schema.Timestamp
	// dueAt is when the commit was expected to have written its versions.
	dueAt time.Time

	mu sync.Mutex
	// left has the number of chunks that each participant has yet to write.
	left []uint32
}

// book reserves a commit timestamp in the near future.
func (cm *Committer) book(ctx context.Context, parts []participant) (*scheduledCommit, error) {
	t := cm.txn
	c := &scheduledCommit{t: t, parts: parts}
	for _, p := range parts {
		c.left = append(c.left, p.staged)
	}
	r := tso.BookingRequest{Txn: t.id, Count: t.buffered.Changes() + replica.FeedFrame + 1, Lead: c.lead()}
	for _, l := range t.RowLocks.groups {
		if l.unwritten {
			r.LockedGroups = append(r.LockedGroups, l.group.ID())
		}
	}
	// A new leader of these groups ends bookings only if it knows the cluster's level (liveness.Judge.EndBookings).
	var err error
	if len(r.LockedGroups) > 0 {
		err = t.db.opts.Oracle.Announce(ctx, t.db.opts.Cluster.View().Rev())
	}
	if c.dueAt = time.Now().Add(r.Lead); err == nil {
		// A call that the statement's cancellation cuts short could leave a booking that nobody releases.
		limited, cancel := context.WithTimeout(t.db.halted, bookingTimeout)
		defer cancel()
		c.ts, err = t.db.opts.Oracle.Book(limited, r)
	}
	return c, err
}

// lead returns a low estimate of the time that the remaining chunks take.
func (c *scheduledCommit) lead() time.Duration {
	return time.Duration(1+slices.Max(c.left)) * leadPerChunk
}

// update tells the oracle about the booking, and reports whether that has ended. It also works while the
// DB is stopping, because the transaction's locks are released next.
func (c *scheduledCommit) update(action tso.Action, remaining time.Duration) (hasEnded bool, err error) {
	limit := bookingTimeout
	if c.t.db.halted.Err() != nil {
		limit = unlockTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	now, err := c.t.db.opts.Oracle.UpdateBooking(ctx, tso.BookingUpdate{Action: action, Txn: c.t.id, Remaining: remaining})
	if hasEnded = err == nil && now > c.ts; hasEnded {
		c.t.db.opts.Host.NoteVisible(c.ts)
	}
	return hasEnded, err
}

// finish is called with the result of the decision, and returns the result of the commit. Unless the
// transaction has aborted, the oracle has passed its timestamp before its locks are released (B4).
func (c *scheduledCommit) finish(o replica.Outcome, err error) error {
	switch {
	case errors.Is(err, ErrUnknown):
		c.endBeforeUnlocking()
		return err
	case err != nil || !o.Committed:
		_, _ = c.update(tso.Release, 0) // otherwise the booking expires
		return err
	case o.TS != c.ts:
		return nil // the booking had ended, so the anchor has taken an ordinary timestamp
	}
	// After a failure, the readers and the sweepers finish the steps, as they do for any other commit.
	_ = c.writeAhead()
	if late := time.Since(c.dueAt); late >= loggedStop {
		c.t.db.opts.Logger.Info("timestamps have waited for a large commit; after a restart of the manager, AS OF SYSTEM TIME is inexact in that period",
			slog.Time("from", c.dueAt), slog.Duration("for", late.Round(time.Millisecond)))
	}
	for c.t.db.halted.Err() == nil {
		hasEnded, err := c.update(tso.Release, 0)
		if hasEnded {
			return nil
		}
		if err != nil {
			break
		}
		time.Sleep(bookingPoll)
	}
	if c.endBeforeUnlocking() {
		return nil
	}
	// The transaction has committed, but the client must not get a success while others might not see its
	// writes.
	return fmt.Errorf("%w: transaction %s", ErrUnknown, c.t.id)
}

// endBeforeUnlocking ends the booking. If the oracle does not answer, it returns false, and makes the
// transaction keep its locks until a later attempt has succeeded.
func (c *scheduledCommit) endBeforeUnlocking() bool {
	if hasEnded, _ := c.update(tso.End, 0); hasEnded {
		return true
	}
	settle := c.t.Committer.settleLater
	c.t.Committer.settleLater = func(ctx context.Context) bool {
		now, err := c.t.db.opts.Oracle.UpdateBooking(ctx, tso.BookingUpdate{Action: tso.End, Txn: c.t.id})
		return err == nil && now > c.ts && (settle == nil || settle(ctx))
	}
	return false
}

// writeAhead has all participants write their versions, and renews the booking while they make progress.
func (c *scheduledCommit) writeAhead() error {
	ctx, cancel := context.WithTimeout(c.t.db.halted, resolveTimeout)
	defer cancel()
	var all errgroup.Group
	for i, p := range c.parts {
		all.Go(func() (err error) {
			for left := p.staged; left > 0; {
				if left, err = p.list.Group.WriteAhead(ctx, c.t.id, c.ts); err != nil {
					return err
				}
				c.mu.Lock()
				c.left[i] = left
				remaining := c.lead()
				c.mu.Unlock()
				if hasEnded, err := c.update(tso.Renew, remaining); hasEnded || err != nil {
					return err // Resolve takes the remaining steps
				}
			}
			return nil
		})
	}
	return all.Wait()
}
