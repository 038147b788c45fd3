package manager

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	methodBeat = "manager.beat"
	// suspectAfter is how long a coordinator may miss beats before the manager tries its port.
	suspectAfter = 2 * idleBeat
	// lapseGrace is how long a coordinator has to replace a lease that etcd has revoked.
	lapseGrace = 3 * live.RenewEvery
)

// Registry is the part of *live.Registry that this package uses.
type Registry interface {
	View() *live.View
	WaitRev(ctx context.Context, rev int64) (*live.View, error)
	Expire(ctx context.Context, c live.Coordinator) (rev int64, err error)
}

// Options configures a Server. All fields are required.
type Options struct {
	Router   *route.Router
	Oracle   *route.Oracle
	Registry Registry
	// Shards must have the claim of the manager.
	Shards Shards
	Logger *slog.Logger
}

// Server is the manager of one term. It is safe for concurrent use.
type Server struct {
	opts     Options
	remove   []func()
	detector detector

	mu      sync.Mutex
	reports map[live.Coordinator]report
	// lapsedAt is when each coordinator that has no lease was first seen without one.
	lapsedAt map[live.Coordinator]time.Time
}

// report is the last beat of a coordinator. A horizon of 0 means that none has come yet.
type report struct {
	horizon Horizon
	at      time.Time
}

// Serve answers other nodes until Close.
func Serve(o Options) *Server {
	s := &Server{opts: o, reports: map[live.Coordinator]report{}}
	s.detector.init(func(ctx context.Context, confirm bool) []Edge {
		return gather(ctx, o.Router, o.Registry.View(), confirm)
	})
	s.remove = append(s.serveShards(),
		o.Router.Handle(route.Reading(methodBeat), s.serveBeat),
		o.Router.Handle(route.Reading(methodDeadlock), s.detector.serve))
	return s
}

// Close stops answering and waits for the running calls.
func (s *Server) Close() {
	for _, remove := range s.remove {
		remove()
	}
}

func (s *Server) serveBeat(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	from := live.Coordinator{Node: schema.NodeID(in.UintMax(math.MaxUint16)), Epoch: in.Uint()}
	horizon := Horizon{All: route.ReadTimestamp(in)}
	horizon.readTables(in)
	if err := in.Done(); err != nil {
		return err
	}
	// The order matters; see the package comment.
	oracle := s.opts.Oracle.On(g)
	highest := oracle.Last()
	v, err := s.opts.Registry.WaitRev(ctx, oracle.MetaRev())
	if err != nil {
		return err
	}
	// Leaving a dead coordinator out is acting on its death, which has to be announced first. A
	// later manager starts from the newest revision, so announcing it here is enough.
	oracle.AdvanceMeta(v.ChangedRev())

	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.reports[from].horizon; known.All > horizon.All { // this report was delayed
		horizon = known
	}
	s.reports[from] = report{horizon, time.Now()}
	safepoint := Horizon{All: highest}
	for _, c := range v.Coordinators() {
		safepoint.include(s.reports[c].horizon)
	}
	out.Uint(uint64(safepoint.All))
	out.Uint(uint64(highest))
	out.Uint(g.Serving())
	safepoint.writeTables(out)
	return nil
}

// ExpireSilent declares coordinators dead that have stopped beating and refuse connections, or have
// not reached the manager or etcd for the length of a lease. Their locks would otherwise block
// others. Call it several times a second.
func (s *Server) ExpireSilent(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	for c, silence := range s.silent() {
		all.Go(func() {
			if silence < live.LeaseTTL && !s.refuses(ctx, c.Node) {
				return
			}
			// A manager that wakes from a pause finds everybody silent, before it learns that it was deposed.
			if g := s.opts.Router.Group(schema.SystemGroup).Local(); g == nil || g.Confirm(ctx, g.Serving()) != nil {
				return
			}
			if _, err := s.opts.Registry.Expire(ctx, c); err == nil {
				s.opts.Logger.Warn("declared the coordinator of a silent node dead",
					slog.Int("node", int(c.Node)), slog.Duration("silent_for", silence.Round(time.Millisecond)))
			}
		})
	}
}

// silent returns for how long each suspect coordinator has not reported to the manager or to etcd.
func (s *Server) silent() map[live.Coordinator]time.Duration {
	v := s.opts.Registry.View()
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.reports {
		if v.Dead(c) {
			delete(s.reports, c)
		}
	}
	suspects := map[live.Coordinator]time.Duration{}
	lapsedAt := s.lapsedAt
	s.lapsedAt = map[live.Coordinator]time.Time{}
	for _, c := range v.Coordinators() {
		var lapse time.Duration
		if v.Lapsed(c) {
			s.lapsedAt[c] = cmp.Or(lapsedAt[c], time.Now())
			lapse = time.Since(s.lapsedAt[c])
		}
		r, known := s.reports[c]
		switch silence := time.Since(r.at); {
		case !known:
			s.reports[c] = report{at: time.Now()}
		case c.Node == s.opts.Router.Self():
		case lapse > lapseGrace:
			suspects[c] = live.LeaseTTL + lapse
		case silence > suspectAfter:
			suspects[c] = silence
		}
	}
	return suspects
}

// refuses reports whether a node cannot be connected to. A slow node does not refuse.
func (s *Server) refuses(ctx context.Context, node schema.NodeID) bool {
	ctx, cancel := context.WithTimeout(ctx, gatherTimeout)
	defer cancel()
	_, err := s.opts.Router.Network().Call(ctx, node, methodWaits, nil)
	return errors.Is(err, wire.ErrUnreachable) && ctx.Err() == nil
}
