package monitor

import (
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/auth"
)

// Activity lists the sessions of this node. It is safe for concurrent use, and its size is bounded
// by the number of connections and running jobs.
type Activity struct {
	mu       sync.Mutex
	backends map[uint32]*Backend // by process id
}

// NewActivity returns an empty Activity.
func NewActivity() *Activity { return &Activity{backends: map[uint32]*Backend{}} }

// Identity is what never changes during a session.
type Identity struct {
	PID            uint32
	User, Database string
	DatabaseID     schema.ObjectID // 0 from nodes of earlier releases
	Client         netip.AddrPort  // zero for a Unix socket
	Start          time.Time
	// IsJob marks the run of a background job, which has no client.
	IsJob bool
	// IsReplication marks a connection with replication=database.
	IsReplication bool `json:",omitzero"`
	// Encryption is zero from nodes of earlier releases, which also ignore it.
	Encryption auth.Encryption `json:",omitzero"`
}

// Backend is one session's entry. Only that session calls Set and SetApplication.
type Backend struct {
	Identity
	// Interrupt cancels the running statement, or ends the session. Any goroutine may call it.
	Interrupt func(end bool)
	Advisory  *txn.Advisory // nil for a job
	// Task admits the session's statements. It may be nil.
	Task *admission.Task

	mu          sync.Mutex // guards the fields below
	application string
	state       BackendState
}

// BackendState is what a session is doing.
type BackendState struct {
	// State is "idle", "active", "idle in transaction" or "idle in transaction (aborted)". Changed
	// is when it began.
	State   string
	Changed time.Time
	// Query is the statement that runs, or ran last, and Begin is when it began.
	Query string
	Begin time.Time
	// Transaction is when the open transaction began, or zero.
	Transaction time.Time
	// Memory is the account of the running statement, or nil. It stays on the session's node.
	Memory *op.Account `json:"-"`
}

// Session is a copy of a Backend of any node.
type Session struct {
	Identity
	BackendState
	Application string
	// Executing means that a statement is being executed. The memory figures are that statement's.
	Executing              bool
	MemoryUsed, MemoryPeak int64
	// AwaitsAdmission means that the statement waits to begin, or is long and waits for its turn.
	AwaitsAdmission bool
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

// Set records what the session is doing.
func (b *Backend) Set(s BackendState) {
	// An idle session must not keep all of a huge statement, of which the views show only the start.
	if len(s.Query) > maxQueryText && s.State != "active" {
		s.Query = strings.Clone(strings.ToValidUTF8(s.Query[:maxQueryText], ""))
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state = s
}

// SetApplication records the session's application_name.
func (b *Backend) SetApplication(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.application = name
}

// State returns what the session is doing.
func (b *Backend) State() BackendState {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.state
}

func (b *Backend) session() Session {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := Session{Identity: b.Identity, BackendState: b.state, Application: b.application, AwaitsAdmission: b.Task.IsWaiting()}
	if m := b.state.Memory; m != nil {
		s.Executing, s.MemoryUsed, s.MemoryPeak = true, m.Used(), m.Peak()
	}
	return s
}

// list returns the sessions that a filter selects, in no particular order.
func (a *Activity) list(f filter) (list []*Backend) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, b := range a.backends {
		if b.IsJob && (f.User != "" || f.Database != 0) {
			continue // a job neither counts against a limit of connections nor keeps its database in use
		}
		if (f.PID == 0 || b.PID == f.PID) && (f.User == "" || b.User == f.User) && (f.Database == 0 || b.DatabaseID == f.Database) {
			list = append(list, b)
		}
	}
	return list
}

// filter selects sessions. The zero value selects all.
type filter struct {
	PID      uint32
	User     string
	Database schema.ObjectID
}
