package jobs

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// directLink reaches a store in memory without delay or loss.
type directLink struct{}

func (directLink) Call(_ context.Context, apply func()) error { apply(); return nil }
func (directLink) AwaitEvents(context.Context)                {}

// world is a scheduler with one table, in the simulated time of a synctest bubble.
type world struct {
	*testing.T
	store     *etcd.Store
	table     *schema.Table
	term      uint64
	scheduler *Scheduler
	job       Func
	starts    int
}

func simulate(t *testing.T, f func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		store, err := etcd.NewMemory().Connect(directLink{}, etcd.Options{})
		require.NoError(t, err)
		defer func() { require.NoError(t, store.Close()) }()
		_, err = store.Claim(t.Context(), etcd.Manager{Epoch: 1})
		require.NoError(t, err)
		w := &world{T: t, store: store, table: &schema.Table{ID: 7}, term: 1}
		w.job = func(context.Context, *schema.Table) error { return nil }
		w.restart()
		defer func() { w.scheduler.Close() }()
		f(w)
	})
}

func (w *world) restart() {
	if w.scheduler != nil {
		w.scheduler.Close()
	}
	w.scheduler = New(Options{
		Store: w.store, Tables: func() []*schema.Table { return []*schema.Table{w.table} },
		Table:    func(schema.TableID) *schema.Table { return w.table },
		InCharge: func(*schema.Table) bool { return w.term != 0 }, Term: func() uint64 { return w.term },
		Clock: time.Now, Logger: slog.New(slog.DiscardHandler),
	})
	w.scheduler.Register(schema.JobCompression, func(ctx context.Context, t *schema.Table) error {
		w.starts++
		return w.job(ctx, t)
	})
}

// setPolicy gives the table a job that runs every ten minutes, after change has adjusted it.
func (w *world) setPolicy(change func(*schema.Policy)) {
	p := policy.Default(schema.JobCompression)
	p.Every = schema.Interval{Micros: (10 * time.Minute).Microseconds()}
	change(&p)
	w.table = w.table.Clone()
	w.table.SetPolicy(p)
}

func (w *world) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); synctest.Wait() {
		w.scheduler.Tick(w.Context())
		time.Sleep(TickEvery)
	}
}

func (w *world) status() Status {
	statuses, err := Load(w.Context(), w.store)
	require.NoError(w, err)
	return statuses[w.table.JobID(schema.JobCompression)]
}

func TestScheduleSurvivesRestart(t *testing.T) {
	simulate(t, func(w *world) {
		w.setPolicy(func(*schema.Policy) {})
		w.pass(maxFirstDelay - TickEvery)
		require.Zero(w, w.starts)
		w.pass(5 * time.Minute)
		require.Equal(w, 1, w.starts)
		w.restart()
		w.pass(4 * time.Minute)
		require.Equal(w, 1, w.starts)
		w.pass(2 * time.Minute)
		require.Equal(w, int64(2), w.status().Successes)

		w.table = &schema.Table{ID: w.table.ID}
		w.pass(TickEvery)
		require.Zero(w, w.status())
	})
}

func TestNextManagerRepeatsInterruptedRun(t *testing.T) {
	simulate(t, func(w *world) {
		w.job = func(ctx context.Context, _ *schema.Table) error { <-ctx.Done(); return ctx.Err() }
		w.setPolicy(func(*schema.Policy) {})
		w.pass(20 * time.Minute)
		require.NotZero(w, w.status().Running)
		w.term = 0
		w.pass(20 * time.Minute)
		require.Equal(w, 1, w.starts)
		w.term, w.job = 2, func(context.Context, *schema.Table) error { return nil }
		w.pass(2 * TickEvery)
		s := w.status()
		require.Equal(w, []int64{1, 0, 0}, []int64{s.Successes, s.Failures, s.Running})
	})
}

func TestRetriesAndHistory(t *testing.T) {
	simulate(t, func(w *world) {
		w.job = func(context.Context, *schema.Table) error { return errors.New("broken") }
		w.setPolicy(func(p *schema.Policy) { p.RetryPeriod, p.MaxRetries = schema.Interval{Micros: 5e6}, 7 })
		w.pass(5 * time.Minute)
		require.Equal(w, 8, w.starts)
		w.job = func(context.Context, *schema.Table) error { return nil }
		w.pass(70 * time.Minute)
		s := w.status()
		require.Equal(w, []int64{7, 8}, []int64{s.Successes, s.Failures})
		require.Len(w, s.History, 2*maxHistory)
		require.Equal(w, "broken", s.History[0].Message)
	})
}

func TestMaxRuntime(t *testing.T) {
	simulate(t, func(w *world) {
		w.job = func(ctx context.Context, _ *schema.Table) error { <-ctx.Done(); return ctx.Err() }
		w.setPolicy(func(p *schema.Policy) { p.MaxRuntime.Micros = 30e6 })
		w.pass(2 * time.Minute)
		s := w.status()
		last, _ := s.Last()
		require.Equal(w, sqlerr.QueryCanceled, last.Code)
		require.Equal(w, int64(30e6), last.Finish-last.Start)
	})
}

func TestPauseAndNextStart(t *testing.T) {
	simulate(t, func(w *world) {
		w.setPolicy(func(p *schema.Policy) { p.Paused = true })
		w.pass(20 * time.Minute)
		require.Zero(w, w.starts)
		// Each request gives one run, although its time stays in the past.
		for request := range int64(2) {
			w.setPolicy(func(p *schema.Policy) { p.NextStart, p.NextStartSet = 1, request+1 })
			w.pass(time.Minute)
			require.Equal(w, int(request)+1, w.starts)
		}
	})
}

func TestFixedSchedule(t *testing.T) {
	at := func(text string) int64 {
		instant, err := time.Parse(time.RFC3339, text)
		require.NoError(t, err)
		return instant.UnixMicro()
	}
	for _, c := range []struct {
		every                         schema.Interval
		zone, initial, finished, want string
	}{
		{schema.Interval{Micros: 1e6}, "", "2000-01-01T00:00:00Z", "2024-05-05T05:05:05Z", "2024-05-05T05:05:06Z"},
		// The run stays at 03:00 in Berlin when summer time begins.
		{schema.Interval{Days: 1}, "Europe/Berlin", "2024-01-01T02:00:00Z", "2024-03-30T02:10:00Z", "2024-03-31T01:00:00Z"},
		// A short month does not move the later runs.
		{schema.Interval{Months: 1}, "", "2024-01-31T00:00:00Z", "2024-02-29T00:10:00Z", "2024-03-31T00:00:00Z"},
	} {
		p := schema.Policy{Every: c.every, Fixed: true, Timezone: c.zone, InitialStart: at(c.initial)}
		s := Status{History: []Run{{Start: at(c.finished), Finish: at(c.finished)}}}
		require.Equal(t, at(c.want), NextStart(&p, &s, value.NewZones()), c.want)
	}
}

// Runs that lie in the future because the clock was set back count as just finished.
func TestRewind(t *testing.T) {
	day := (24 * time.Hour).Microseconds()
	s := Status{First: day}
	s.Record(Run{Start: 3 * day, Finish: 3 * day})
	require.False(t, s.Rewind(3*day-1))
	require.True(t, s.Rewind(2*day))
	require.Equal(t, []int64{day, 2 * day, 2 * day}, []int64{s.First, s.LastSuccess, s.History[0].Finish})
}
