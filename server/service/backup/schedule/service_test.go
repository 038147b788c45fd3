package schedule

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
)

type directLink struct{}

func (directLink) Call(_ context.Context, apply func()) error { apply(); return nil }
func (directLink) AwaitEvents(context.Context)                {}

// manager is a node that believes to be the manager, and its Worker.
type manager struct {
	*Service
	t *testing.T
	// hold, unless nil, keeps backups running until it is closed.
	hold                chan struct{}
	backupErr, pruneErr error
	backups             int
	// tokens has the token of each place.
	tokens map[string]string
	// kept has for each prune the age up to which it has kept backups.
	kept []time.Duration
}

func (*manager) Check(context.Context, string) error { return nil }

func (m *manager) LastToken(_ context.Context, place string) (string, error) {
	return m.tokens[place], nil
}

func (m *manager) LeaveToken(_ context.Context, place, token string) error {
	m.tokens[place] = token
	return nil
}

func (m *manager) BackUp(ctx context.Context, _ string) (Backup, error) {
	if m.backups++; m.hold != nil {
		select {
		case <-m.hold:
		case <-ctx.Done():
			return Backup{}, ctx.Err()
		}
	}
	if m.backupErr != nil {
		return Backup{}, m.backupErr
	}
	return Backup{ID: "id", Time: time.Now().UnixMicro()}, nil
}

func (m *manager) Prune(_ context.Context, _ string, e Expiry) (int, error) {
	m.kept = append(m.kept, time.Since(e.Before))
	return 1, m.pruneErr
}

func elect(t *testing.T, memory *etcd.Memory, node schema.NodeID, cluster string) *manager {
	store, err := memory.Connect(directLink{}, etcd.Options{})
	require.NoError(t, err)
	_, err = store.Claim(t.Context(), etcd.Manager{Node: node, Epoch: uint64(node)})
	require.NoError(t, err)
	m := &manager{t: t, tokens: map[string]string{}}
	m.Service = New(Options{
		Store: store, Worker: m, Cluster: cluster, Node: node, Term: func() uint64 { return 1 }, Clock: time.Now,
		ConfirmedClock: func() (time.Time, error) { return time.Now(), nil }, Logger: slog.New(slog.DiscardHandler),
	})
	t.Cleanup(func() { m.Close(); require.NoError(t, store.Close()) })
	return m
}

// after ticks once after some time, and returns the resulting schedule.
func (m *manager) after(d time.Duration) *Schedule {
	time.Sleep(d)
	_, err := m.Tick(m.t.Context())
	require.NoError(m.t, err)
	synctest.Wait()
	s, err := m.Load(m.t.Context())
	require.NoError(m.t, err)
	return s
}

func (m *manager) setHourly(place string, keepDays int32) {
	s := Settings{Place: place, Every: schema.Interval{Micros: time.Hour.Microseconds()}, Keep: schema.Interval{Days: keepDays}}
	require.NoError(m.t, m.Set(m.t.Context(), s))
}

// TestTimes follows regular, missed, requested and failed runs in simulated time.
func TestTimes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := elect(t, etcd.NewMemory(), 1, "a")
		require.Zero(t, m.after(0).Health(time.Now()))
		expect := func(d time.Duration, backups int) Health {
			t.Helper()
			s := m.after(d)
			require.Equal(t, backups, m.backups)
			require.Len(t, s.Outcomes, len(s.Status.History))
			return s.Health(time.Now())
		}
		m.setHourly("/a", 1)
		expect(0, 1)
		expect(59*time.Minute, 1)
		expect(time.Minute, 2)
		expect(5*time.Hour, 3)
		expect(time.Minute, 3)
		require.NoError(t, m.Request(t.Context()))
		expect(0, 4)
		expect(time.Minute, 4)

		m.backupErr = errors.New("full")
		require.Equal(t, Health{AgeSeconds: 3660, IntervalSeconds: 3600, IsFailing: true}, expect(time.Hour, 5))
		expect(firstRetry, 6)
		expect(firstRetry, 6)
		require.Len(t, m.kept, 4)
		m.backupErr, m.pruneErr = nil, errors.New("denied")
		require.Equal(t, Health{IntervalSeconds: 3600, IsFailing: true}, expect(firstRetry, 7))
		expect(30*time.Minute, 7)
		m.pruneErr = nil
		require.False(t, expect(time.Hour, 8).IsFailing)
		expect(time.Hour, 9)
	})
}

// TestFormerManager lets a manager finish its backup after it has been replaced without noticing.
func TestFormerManager(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := etcd.NewMemory()
		former := elect(t, memory, 1, "a")
		former.hold = make(chan struct{})
		former.setHourly("/a", 1)
		require.NotZero(t, former.after(0).Status.Running)
		repeated := elect(t, memory, 2, "a").after(time.Second)
		require.Equal(t, schema.NodeID(2), repeated.Outcomes[1].Node)
		close(former.hold)
		require.Equal(t, repeated, former.after(2*time.Hour))
		require.Equal(t, 1, former.backups)
		require.Empty(t, former.kept)
	})
}

// TestChangesDuringRun changes the place and then the retention while a backup runs.
func TestChangesDuringRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := elect(t, etcd.NewMemory(), 1, "a")
		m.hold = make(chan struct{})
		m.setHourly("/a", 1)
		m.after(0)
		m.setHourly("/b", 1)
		m.after(time.Second)
		m.after(time.Second)
		require.Equal(t, 2, m.backups)
		m.setHourly("/b", 2)
		close(m.hold)
		require.Len(t, m.after(time.Second).Status.History, 1)
		require.Equal(t, []time.Duration{48 * time.Hour}, m.kept)
	})
}

// TestRecoveredCluster runs a schedule in a cluster with another ID.
func TestRecoveredCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory := etcd.NewMemory()
		elect(t, memory, 1, "a").setHourly("/a", 1)
		m := elect(t, memory, 2, "b")
		require.True(t, m.after(0).Health(time.Now()).IsFailing)
		require.Zero(t, m.backups)
		m.setHourly("/a", 1)
		require.NotZero(t, m.after(time.Second).LastGood)
	})
}

// TestImageOfDisk runs two copies of one schedule. Only one of them uses the place, until the other's schedule is set again.
func TestImageOfDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		original, image := elect(t, etcd.NewMemory(), 1, "a"), elect(t, etcd.NewMemory(), 1, "a")
		image.tokens = original.tokens
		original.setHourly("/a", 1)
		imaged := original.after(0)
		require.NoError(t, image.update(t.Context(), false, func(s *Schedule) error { *s = *imaged; return nil }))
		for range 20 {
			require.False(t, original.after(time.Hour).Health(time.Now()).IsFailing)
			require.True(t, image.after(0).Health(time.Now()).IsFailing)
		}
		require.Zero(t, image.backups)
		require.Empty(t, image.kept)
		image.setHourly("/a", 1)
		require.False(t, image.after(time.Hour).Health(time.Now()).IsFailing)
		require.True(t, original.after(0).Health(time.Now()).IsFailing)
	})
}

// TestKeepMonths checks that a short month does not shorten the retention.
func TestKeepMonths(t *testing.T) {
	s := Settings{Keep: schema.Interval{Months: 1}}
	require.Equal(t, time.Date(2026, 2, 28, 0, 0, 0, 0, time.UTC), s.expiry(time.Date(2026, 3, 31, 0, 0, 0, 0, time.UTC)).Before)
}

// TestRepeatedInterruptions ends two managers during one run, which was requested before the initial start.
func TestRepeatedInterruptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		memory, day := etcd.NewMemory(), schema.Interval{Days: 1}
		m := elect(t, memory, 1, "a")
		require.NoError(t, m.Set(t.Context(), Settings{Place: "/a", Every: day, Keep: day, InitialStart: time.Now().AddDate(0, 1, 0).UnixMicro()}))
		require.NoError(t, m.Request(t.Context()))
		for node := range schema.NodeID(2) {
			m.hold = make(chan struct{})
			m.after(time.Second)
			require.Equal(t, 1, m.backups)
			m.Close()
			m = elect(t, memory, node+2, "a")
		}
		require.Equal(t, Health{IntervalSeconds: 86400, IsFailing: true}, m.after(time.Second).Health(time.Now()))
		require.Zero(t, m.after(time.Second).LastGood)
		require.NotZero(t, m.after(firstRetry).LastGood)
	})
}

// TestClockJump sets the clock a year ahead for one run.
func TestClockJump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := elect(t, etcd.NewMemory(), 1, "a")
		m.opts.ConfirmedClock = func() (time.Time, error) { return m.opts.Clock(), nil }
		m.setHourly("/a", 1)
		m.after(0)
		m.opts.Clock = func() time.Time { return time.Now().AddDate(1, 0, 0) }
		m.after(0)
		m.opts.Clock = time.Now
		m.after(0)
		m.after(time.Minute)
		require.Equal(t, []time.Duration{24 * time.Hour, 22 * time.Hour, 24 * time.Hour}, m.kept)
	})
}

// A schedule that was set and run by a clock that was a day ahead keeps its interval after the correction.
func TestClockSetBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := elect(t, etcd.NewMemory(), 1, "a")
		m.opts.Clock = func() time.Time { return time.Now().AddDate(0, 0, 1) }
		m.setHourly("/a", 1)
		m.after(0)
		m.opts.Clock = time.Now
		m.after(0)
		for range 4 {
			m.after(30 * time.Minute)
		}
		require.Equal(t, 4, m.backups)
	})
}
