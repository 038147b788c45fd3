package syscat

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/value"
)

// Activity knows the sessions of a node and what they run. It may be used by any
// number of goroutines; it is bounded by the number of connections.
type Activity struct {
	mu       sync.Mutex
	backends map[uint32]*Backend // guarded by mu; by process number
}

// NewActivity returns an empty Activity.
func NewActivity() *Activity { return &Activity{backends: map[uint32]*Backend{}} }

// Backend is one session's entry. Its session alone calls Set.
type Backend struct {
	PID            uint32
	User, Database string
	Client         netip.AddrPort // zero for a Unix socket
	Start          time.Time
	// Interrupt ends the statement that runs, or with end the session. Any goroutine may
	// call it.
	Interrupt func(end bool)
	// Application returns application_name now; other goroutines call it.
	application atomic.Pointer[string]

	mu    sync.Mutex // guards state
	state BackendState
}

// BackendState is what a session does now.
type BackendState struct {
	// State is "idle", "active", "idle in transaction" or "idle in transaction
	// (aborted)"; Changed is when it began.
	State   string
	Changed time.Time
	// Query is the statement that runs, or ran last, and Begin when it began.
	Query string
	Begin time.Time
	// Transaction is when the open transaction began, zero for none.
	Transaction time.Time
	// Memory is the account of the running statement, nil when none runs.
	Memory *op.Account
}

// Add registers a session.
func (a *Activity) Add(b *Backend) {
	b.Set(BackendState{State: "idle", Changed: b.Start})
	a.mu.Lock()
	defer a.mu.Unlock()
	a.backends[b.PID] = b
}

// Remove forgets a session.
func (a *Activity) Remove(b *Backend) {
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.backends, b.PID)
}

// Sessions counts the sessions of a user.
func (a *Activity) Sessions(user string) int {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := 0
	for _, b := range a.backends {
		if b.User == user {
			n++
		}
	}
	return n
}

// Set says what the session does now.
func (b *Backend) Set(s BackendState) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state = s
}

// SetApplication says how the session's client calls itself.
func (b *Backend) SetApplication(name string) { b.application.Store(&name) }

// State returns what the session does.
func (b *Backend) State() BackendState {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state
}

// list returns the sessions in order of their process numbers.
func (a *Activity) list() []*Backend {
	a.mu.Lock()
	defer a.mu.Unlock()
	var list []*Backend
	for _, b := range a.backends {
		list = append(list, b)
	}
	slices.SortFunc(list, func(x, y *Backend) int { return cmp.Compare(x.PID, y.PID) })
	return list
}

func (b *Backend) applicationName() string {
	if s := b.application.Load(); s != nil {
		return *s
	}
	return ""
}

// hiddenQuery stands for what a session does when the asking role may not see it.
const hiddenQuery = "<insufficient privilege>"

// watches reports whether the current role may see what a session does: it has the
// privileges of the session's role or those of pg_read_all_stats.
func (r *Reader) watches(b *Backend) bool {
	watcher, watched := r.roleNamed(r.q.Session.User), r.roleNamed(b.User)
	if !watcher.ok() {
		return false
	}
	id := schema.ObjectID(watcher.oid("oid"))
	return privilege.Inherits(r.view, id, schema.ReadAllStats) || watched.ok() && privilege.Inherits(r.view, id, schema.ObjectID(watched.oid("oid")))
}

func (r *Reader) activityRows(e *emitter) error {
	for _, b := range r.activity.list() {
		s := b.State()
		var user any
		if w := r.roleNamed(b.User); w.ok() {
			user = w.oid("oid")
		}
		if !r.watches(b) {
			e.add(r.databaseOID(b.Database), b.Database, b.PID, user, b.User, b.applicationName(), nil, nil, nil, nil, nil, nil, nil, hiddenQuery, nil)
			continue
		}
		var from any
		port := int32(-1)
		if b.Client.IsValid() {
			from, port = value.InetOf(b.Client.Addr()).Datum(), int32(b.Client.Port())
		}
		e.add(r.databaseOID(b.Database), b.Database, b.PID, user, b.User, b.applicationName(), from, port, timestamp(b.Start),
			timestamp(s.Transaction), timestamp(s.Begin), timestamp(s.Changed), s.State, s.Query, "client backend")
	}
	return nil
}

// queryRows are the rows of fasti.queries: statements that run.
func (r *Reader) queryRows(e *emitter) error {
	now := r.q.Clock
	for _, b := range r.activity.list() {
		s := b.State()
		if s.Memory == nil {
			continue
		}
		if !r.watches(b) {
			e.add(b.PID, b.User, b.applicationName(), hiddenQuery, nil, nil, nil, nil)
			continue
		}
		e.add(b.PID, b.User, b.applicationName(), s.Query, timestamp(s.Begin), micros(max(0, now.Sub(s.Begin).Microseconds())), s.Memory.Used(), s.Memory.Peak())
	}
	return nil
}
