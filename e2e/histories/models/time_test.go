package models

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var sickNode = flag.String("sicknode", "", "a binary of e2e/sicknode for the model of time; by default it is built")

// TestModelOfTime lets the machine sleep, stay off for days, and have its clock set, between the actions of the
// model of history and those of an application. No statement may be refused, and no read of the past may see
// a later state.
func TestModelOfTime(t *testing.T) {
	gotest.Slow(t)
	needHistoryPrograms(t)
	explore(t, newHistory, withTime(t))
}

// TestModelOfSendersInTime moves the clocks between the requests of senders.
func TestModelOfSendersInTime(t *testing.T) {
	gotest.Slow(t)
	explore(t, newSenders, withTime(t))
}

// withTime returns the model of time, with a server whose clock it can set.
func withTime(t *testing.T) newModel {
	program := *sickNode
	if program == "" {
		program = filepath.Join(t.TempDir(), "sicknode")
		out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, "../../sicknode").CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	return func(w *world) model {
		w.cluster.Program = program
		return newTime(w)
	}
}

const (
	day = 24 * time.Hour
	// maxHoliday is the longest doubt about the clock that stops no statement.
	maxHoliday = 29 * day
	// progressLimit is how long a model waits for something that is due.
	progressLimit = 30 * time.Second
)

// timeModel moves the clocks of all nodes together.
type timeModel struct {
	*world
	slept time.Duration
	// unstored is how far the clock has gone on without a doubt since the start. A node that is killed may not know.
	unstored time.Duration
	// isDoubtStored says that the doubt is from the start, so that the next start can end it.
	isDoubtStored bool
	// counter is the value in the table counter, and unmoved was that value when the clock was last moved.
	counter, unmoved int
	// moment is a time since that move, or "". The counter had the value atMoment then.
	moment   string
	atMoment int
	// wasSetBack says that the clock may show some times twice.
	wasSetBack bool
}

func newTime(w *world) model {
	m := &timeModel{world: w}
	return model{
		setUp: func() {
			// Timestamps follow other rules if no table keeps old versions.
			m.exec("CREATE TABLE counter (id int PRIMARY KEY, n int)%s", oneOf(w, "", " WITH (gc_ttl = '1 hour')", " WITH (gc_ttl = '1 hour')"))
			m.exec("INSERT INTO counter VALUES (1, 0)")
			m.exec("CREATE TABLE leases (name text PRIMARY KEY, until timestamptz) WITH (ttl_column = 'until'); CREATE TABLE log (id int PRIMARY KEY, at timestamptz)")
		},
		actions: []action{{3, m.sleep}, {3, m.step}, {1, m.stop}, {3, m.confirm}, {6, m.runApplication}, {4, m.count}},
		check:   m.checkPast,
	}
}

// move tells the nodes about their clocks.
func (m *timeModel) move(by time.Duration) {
	m.ahead += by
	m.unmoved, m.moment, m.wasSetBack = m.counter, "", m.wasSetBack || by < 0
	for _, n := range m.cluster.Nodes {
		file := n.Dir + ".clock"
		require.NoError(m, os.WriteFile(file+".new", fmt.Appendf(nil, "%d %d", m.ahead, m.slept), 0o600))
		require.NoError(m, os.Rename(file+".new", file))
	}
}

// awaitClocks returns when all nodes show the new time. A sleep may come between two readings.
func (m *timeModel) awaitClocks() {
	defer func(node int) { m.node = node }(m.node)
	for m.node = range m.cluster.Nodes {
		for began := time.Now(); ; fastitest.PollPause(began) {
			before := m.now().Unix()
			shown, err := strconv.ParseInt(m.query("SELECT floor(extract(epoch FROM clock_timestamp()))")[0], 10, 64)
			if require.NoError(m, err); before <= shown && shown <= m.now().Unix() {
				break
			}
			require.Less(m, time.Since(began), progressLimit, "the node does not follow its clock")
		}
	}
}

func (m *timeModel) sleep() {
	d := oneOf(m.world, 20*time.Second, 10*time.Hour, 3*day, 40*day)
	m.logf("-- the machine sleeps for %v", d)
	m.slept, m.unstored = m.slept+d, m.unstored+d
	m.move(d)
	m.awaitClocks()
}

func (m *timeModel) step() {
	d := oneOf(m.world, 8*time.Second, 2*time.Hour, 3*day, 40*day, -90*time.Second, -day)
	m.logf("-- the clock steps by %v", d)
	m.doubt, m.isDoubtStored = m.doubt+max(d, 0), false
	m.move(d)
	m.awaitClocks()
}

// stop switches the machine off. That ends the probation of an earlier stop, and begins one if it takes days.
func (m *timeModel) stop() {
	d := oneOf(m.world, 0, 12*time.Hour, 12*time.Hour, 3*day, 3*day, 40*day)
	m.restart(func() {
		m.logf("-- the machine is off for %v", d)
		m.move(d)
	})
	switch isKnown := m.unstored == 0 && (m.doubt == 0 || m.isDoubtStored && d > 0 && d < maxHoliday); {
	case isKnown && d < day:
		m.doubt = 0
	case isKnown:
		m.doubt, m.isDoubtStored = d, true
	default:
		m.doubt, m.isDoubtStored = m.doubt+m.unstored+d, false
	}
	m.unstored = 0
}

func (m *timeModel) confirm() {
	m.exec("SELECT fasti.confirm_clock()")
	m.doubt, m.unstored = 0, m.unstored+m.doubt
}

// runApplication takes an expired lease, and deletes old rows by their key and by their age.
func (m *timeModel) runApplication() {
	m.exec("INSERT INTO leases VALUES ('leader', now() - interval '2 days') ON CONFLICT (name) DO UPDATE SET until = excluded.until")
	require.Equal(m, []string{"leader"}, m.exec("INSERT INTO leases VALUES ('leader', now()) ON CONFLICT DO NOTHING RETURNING name"))
	m.exec("UPSERT INTO log VALUES (1, now() - interval '1 day'), (2, now() - interval '1 day')")
	m.exec("DELETE FROM log WHERE id = 1 AND at <= now()")
	if m.doubt <= maxHoliday {
		m.exec("DELETE FROM log WHERE at < now() - interval '1 hour'")
		require.Empty(m, m.query("TABLE log"))
	}
}

// count notes a moment, and changes the counter after it.
func (m *timeModel) count() {
	m.moment, m.atMoment = m.exec("SELECT clock_timestamp(), pg_sleep(0.01)")[0], m.counter
	m.moment, _, _ = strings.Cut(m.moment, "|")
	m.counter++
	m.exec("UPDATE counter SET n = %d", m.counter)
}

// checkPast reads the past. That may fail or show an earlier state, because timestamps are a little ahead after a start.
func (m *timeModel) checkPast() {
	noLaterThan := func(asOf string, limit int) {
		rows, err := m.try("SELECT coalesce(max(n), 0) FROM counter AS OF SYSTEM TIME '" + asOf + "'")
		if err != nil {
			require.Regexp(m, "SQLSTATE (72000|0A000)", err.Error())
			return
		}
		n, err := strconv.Atoi(rows[0])
		require.NoError(m, err)
		require.LessOrEqual(m, n, limit, "the counter as of %s", asOf)
	}
	noLaterThan("-10 minutes", m.unmoved)
	if m.moment != "" && !m.wasSetBack {
		noLaterThan(m.moment, m.atMoment)
	}
}
