package schedule

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/jobs"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Worker does the work in a place. Its errors are shown and logged, and so must hold no credentials.
type Worker interface {
	// Check returns an SQL error unless this node can use the place.
	Check(ctx context.Context, place string) error
	// LastToken returns what LeaveToken has last stored in the place under this cluster's ID, or "". It fails if the
	// place is not the one that was checked.
	LastToken(ctx context.Context, place string) (string, error)
	LeaveToken(ctx context.Context, place, token string) error
	// BackUp returns both a Backup and an error if it has written one that cannot be restored.
	BackUp(ctx context.Context, place string) (Backup, error)
	// Prune removes this cluster's expired backups, and returns their number.
	Prune(ctx context.Context, place string, e Expiry) (int, error)
}

// Options connect a Service to its node. All are required.
type Options struct {
	Store   Store
	Worker  Worker
	Cluster string
	Node    schema.NodeID
	// Term is not 0 while this node is the manager, and differs each time that it becomes so.
	Term  func() uint64
	Clock func() time.Time
	// ConfirmedClock decides which backups are old, so that one wrong clock removes none.
	ConfirmedClock func() (time.Time, error)
	// WarnAboutPlace says why a place is unsafe, or returns "". Only Review calls it.
	WarnAboutPlace func(place string) string
	Logger         *slog.Logger
}

// Service reads and changes the schedule on any node, and runs it on the manager. It is safe for
// concurrent use, except that only one goroutine at a time may call Tick or Close.
type Service struct {
	opts  Options
	zones *value.Zones
	// current is the run that was started last, or nil.
	current *run
	// hasSet says that Set has been called.
	hasSet atomic.Bool
}

// run is one backup and the prune that follows it.
type run struct {
	// due is the schedule that made the run due.
	due     *Schedule
	term    uint64
	start   int64
	repeats int
	cancel  context.CancelFunc
	done    chan struct{}
}

var errReplaced = errors.New("the schedule was removed or replaced")

// New returns a Service that starts no run until Tick is called. The caller closes it.
func New(o Options) *Service { return &Service{opts: o, zones: value.NewZones()} }

// Close cancels the run in progress and waits for it.
func (s *Service) Close() {
	if s.current != nil {
		s.current.cancel()
		<-s.current.done
	}
}

// Tick starts a run that is due, or cancels one that is obsolete, and waits for neither. It returns
// the schedule, or nil if there is none. A run ends with ctx.
func (s *Service) Tick(ctx context.Context) (*Schedule, error) {
	// This comes before Load, because a run is still due in a schedule that was read before its end.
	if s.current != nil {
		select {
		case <-s.current.done:
			s.current = nil
		default:
		}
	}
	stored, err := s.Load(ctx)
	term, now := s.opts.Term(), s.opts.Clock().UnixMicro()
	switch {
	case s.current != nil:
		if term != s.current.term || err == nil && !s.current.belongsTo(stored) {
			s.current.cancel()
		}
	case term != 0 && stored != nil && stored.isDue(now, s.zones):
		ctx, cancel := context.WithCancel(ctx)
		r := &run{due: stored, term: term, start: now, cancel: cancel, done: make(chan struct{})}
		s.current = r
		go func() {
			defer close(r.done)
			defer cancel()
			if err := s.execute(ctx, r); err != nil && !isObsolete(ctx, err) {
				s.opts.Logger.Warn("failed to store the state of a scheduled backup", slog.Any("error", err))
				// The run is still due, and would otherwise be repeated with every Tick.
				select {
				case <-time.After(firstRetry):
				case <-ctx.Done():
				}
			}
		}()
	}
	return stored, err
}

// Done returns a channel that is closed at the end of the run in progress, or nil if the last Tick has
// found none. Only the caller of Tick may call it.
func (s *Service) Done() <-chan struct{} {
	if s.current == nil {
		return nil
	}
	return s.current.done
}

func (r *run) belongsTo(s *Schedule) bool {
	return s != nil && s.Place == r.due.Place && s.Status.First == r.due.Status.First
}

// isObsolete reports whether a run has ended because it is no longer this node's business.
func isObsolete(ctx context.Context, err error) bool {
	return ctx.Err() != nil || errors.Is(err, errReplaced) || errors.Is(err, etcd.ErrNotManager)
}

// report changes the schedule, provided that it is still that of r and this node is the manager.
func (s *Service) report(ctx context.Context, r *run, change func(*Schedule)) error {
	return s.update(ctx, true, func(stored *Schedule) error {
		if !r.belongsTo(stored) {
			return errReplaced
		}
		change(stored)
		return nil
	})
}

// execute does a run. It returns an error only if it has not recorded the result.
func (s *Service) execute(ctx context.Context, r *run) error {
	if r.due.Status.Running != 0 {
		r.repeats = r.due.Repeats + 1
	}
	if err := s.report(ctx, r, func(stored *Schedule) { stored.Status.Running, stored.Repeats = r.start, r.repeats }); err != nil {
		return err
	}
	outcome, err := s.work(ctx, r)
	if isObsolete(ctx, err) {
		return err
	}
	finished := jobs.Run{Start: r.start, Finish: s.opts.Clock().UnixMicro()}
	if err != nil {
		finished.Code, finished.Message = sqlerr.IOError, err.Error()
		s.opts.Logger.Warn("failed to run a scheduled backup", slog.String("place", r.due.Place), slog.String("error", finished.Message))
	} else {
		s.opts.Logger.Info("wrote a scheduled backup", slog.String("place", r.due.Place), slog.String("id", outcome.Backup.ID),
			slog.Int("backups_removed", outcome.Removed))
	}
	return s.report(ctx, r, func(stored *Schedule) {
		if stored.Status.Running == r.start {
			stored.Status.Honored = r.due.Requests
			if stored.isAfter(finished.Finish) {
				stored.rewind(min(r.start, finished.Finish))
			}
			stored.record(finished, outcome)
		}
	})
}

// claim fails if a copy of the cluster has used the place since the two have parted. Otherwise it makes every such copy fail.
func (s *Service) claim(ctx context.Context, r *run) error {
	last, err := s.opts.Worker.LastToken(ctx, r.due.Place)
	if err != nil {
		return err
	}
	token, isOwn := rand.Text(), false
	err = s.report(ctx, r, func(stored *Schedule) {
		// An earlier release drops the tokens whenever it changes the schedule.
		if isOwn = last == "" || len(stored.Tokens) == 0 || slices.Contains(stored.Tokens, last); isOwn {
			stored.addTokens(last, token)
		}
	})
	switch {
	case err != nil:
		return err
	case !isOwn:
		return errors.New("another copy of this cluster backs up into the place; remove the schedule of one, and call fasti.schedule_backups again on the other")
	}
	return s.opts.Worker.LeaveToken(ctx, r.due.Place, token)
}

func (s *Service) work(ctx context.Context, r *run) (o Outcome, err error) {
	defer func() { // as with a statement, a bug must not end the node
		if p := recover(); p != nil {
			s.opts.Logger.Error("a scheduled backup panicked", slog.Any("panic", p), slog.String("stack", string(debug.Stack())))
			err = fmt.Errorf("internal error: %v", p)
		}
	}()
	o.Node = s.opts.Node
	if r.repeats > 1 { // the backup itself may be what ends the managers, so it has to pause
		return o, errors.New("the backup was interrupted twice by a restart or a change of the manager")
	}
	if r.due.Cluster != s.opts.Cluster {
		return o, errors.New("the schedule is that of the cluster from which this one was recovered or copied; call fasti.schedule_backups again")
	}
	if err := s.claim(ctx, r); err != nil {
		return o, err
	}
	if o.Backup, err = s.opts.Worker.BackUp(ctx, r.due.Place); err != nil {
		return o, err
	}
	// Timestamps stay ahead after a clock has been set back, which would hide the age of the backup.
	o.Backup.Time = min(o.Backup.Time, s.opts.Clock().UnixMicro())
	// The user may have raised Keep during the backup.
	var newest Settings
	if err := s.report(ctx, r, func(stored *Schedule) { stored.LastGood, newest = o.Backup, stored.Settings }); err != nil {
		return o, err
	}
	now, err := s.opts.ConfirmedClock()
	if err == nil {
		o.Removed, err = s.opts.Worker.Prune(ctx, newest.Place, newest.expiry(r.due.pruneTime(now)))
	}
	if err != nil {
		return o, fmt.Errorf("the backup is complete, but pruning failed: %w", err)
	}
	return o, nil
}
