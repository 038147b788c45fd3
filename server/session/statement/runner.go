package statement

import (
	"cmp"
	"context"
	"net/netip"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/trigger"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/audit"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/server/service/notify"
	"github.com/dejaq/fasti/server/service/sequence"
	"github.com/dejaq/fasti/server/service/stats"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/server/session/foreignkey"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/server/session/udf"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Runner runs the statements of one session. It belongs to the goroutine of the session's connection.
type Runner struct {
	Engine *Engine

	// These parts each own one kind of the session's state. They point back to the Runner, which therefore
	// must not be copied.
	Tx           Transaction
	Identity     Identity
	Plans        Plans
	Temporary    Temporary
	Forwarder    Forwarder
	Worker       Worker
	Confirmation Confirmation
	Description  Description

	// These are the session's parts of the services that statements use.
	Vars          *settings.Variables
	Routines      *udf.Runtime
	Sequences     *sequence.Session
	Notifications *notify.Session
	Advisory      *txn.Advisory
	Recorder      *stats.Recorder
	Slots         Slots
	Audit         audit.Session
	// Backend is what others see of the session.
	Backend *monitor.Backend
	// Prepared has the statements that the client has prepared.
	Prepared PreparedStatements
	// IsExempt, unless nil, reports whether the session may exceed the quota of a table.
	IsExempt func(*schema.Table) bool

	host       Host
	database   string
	databaseID schema.ObjectID
	pid        uint32
	server     netip.AddrPort // where the client has come to, zero for a Unix socket
	workers    int            // overrides Engine.Workers unless it is 0
	// terminate is pgwire.Startup.Terminate.
	terminate func(*sqlerr.Error)

	// awaitsPurges says that the session's last purge has met a deadlock, so its next deletion waits for its turn.
	awaitsPurges bool

	// values is the result of ValueFormat for valuesKey, and dated is that of ValuesNow, or nil.
	values, dated *value.Settings
	valuesKey     lookupKey
	random        op.Random

	// replies takes the output of the client's statement, and is nil between statements.
	replies Replies
	notices []*sqlerr.Error // not sent yet
	// connection is the client's, also between statements.
	connection *pgwire.Writer
	// flushed is when notices were last sent in the middle of a statement.
	flushed time.Time
	// kind is the admission.Ticket.Kind of the client's statement.
	kind uint64
	// isCommitted says that the client's statement has ended a transaction, so that it cannot be repeated.
	isCommitted bool
	// relationUses counts the plans that have used a table or a sequence, also inside functions.
	relationUses uint64
	// several says that the running statement is one of several in a query string or a function. They
	// make what PostgreSQL calls an implicit transaction block.
	several bool
	// running is the context of the current message or statement. Reading and planning stop when it ends.
	running context.Context
	// halted is closed when the coordinator gives up its work; see txn.DB.Halt.
	halted <-chan struct{}
	// due is when statement_timeout ends the statement whose messages are arriving. It is zero before the
	// first message.
	due time.Time

	memory stateMemory
	// spareFrames are left from calls of Nested.
	spareFrames []*suspendedFrame
}

// Host is the session as its Runner sees it. The session owns the cursors, and knows the functions and
// the kinds of statement that are built on the Runner.
type Host interface {
	// Catalog returns what the system catalogs ask about the session.
	Catalog() syscat.Session
	// Functions returns the functions that need the session. isRefresh is set for REFRESH MATERIALIZED VIEW.
	Functions(catalogs *syscat.Reader, isRefresh bool) op.System
	// NewRoutineStatement makes a statement of a user-defined function runnable.
	NewRoutineStatement(*Statement) udf.Statement

	// OpenExecutions returns the executions of all cursors and suspended portals.
	OpenExecutions() []*Execution
	// FinishScans reads all rows of the cursors for which NeedsSnapshot holds.
	FinishScans(context.Context) error
	// FinishHeld reads all rows of the cursors WITH HOLD, because the transaction is about to commit.
	FinishHeld(context.Context) error
	// PinCursor keeps a cursor open for the loop that reads it, even beyond its transaction.
	PinCursor(name string) (unpin func())
	// FinishPinned reads all rows of the pinned cursors, because a procedure is about to end the transaction.
	FinishPinned(context.Context) error
	// ClosePortalsSince closes the portals that end with the transaction, except those that were opened
	// before one of its statements.
	ClosePortalsSince(number int)
	// DeclaredCursors returns how many cursors the session has declared so far. CloseDeclaredAfter takes
	// such a count, and closes the cursors that were declared later.
	DeclaredCursors() int
	CloseDeclaredAfter(count int)
}

// Replies is the connection to the client.
type Replies interface {
	// Mark returns the present position. Rewind withdraws what was written after one, unless it has been sent.
	Mark() int64
	Rewind(mark int64) bool
	Notice(*sqlerr.Error)
	Flush()
}

// newRunner returns what NewRunner and NewWorker have in common. user is the ID of st.User.
func newRunner(e *Engine, h Host, st pgwire.Startup, database *schema.Object, user schema.ObjectID) *Runner {
	r := &Runner{
		halted: e.DB.Halted().Done(), terminate: st.Terminate, connection: st.Replies,
		Engine: e, host: h, pid: st.PID, server: st.Server, database: database.Name, databaseID: database.ID,
		Identity: Identity{user: st.User, assumed: map[string]schema.ObjectID{st.User: user}},
		Vars:     e.Settings.NewVariables(),
		Audit:    e.Audit.Session(audit.Actor{User: st.User, Database: database.Name, Client: st.Origin}, st.PID),
		memory:   stateMemory{quota: quota.New(e.StateMemory)},
		Plans:    Plans{cache: quota.NewCache(e.PlanMemory)},
	}
	r.linkParts()
	r.Prepared = newPreparedStatements(r)
	r.Sequences = e.Sequences.NewSession(sequenceConnection{r})
	r.Tx.foreign = foreignkey.New(keySession{r}, e.Memory)
	r.Routines = udf.New(routineSession{r}, r.Vars, &r.Plans.cache)
	r.Tx.triggers = trigger.NewQueue(triggerSession{r}, e.Memory)
	r.Temporary.namespace = schema.TemporaryOf(uint64(r.pid))
	return r
}

// linkParts points the parts of a new Runner back to it.
func (r *Runner) linkParts() {
	r.Tx.runner, r.Identity.runner, r.Plans.runner, r.Temporary.runner = r, r, r, r
	r.Forwarder.runner, r.Worker.runner, r.Confirmation.runner, r.Description.runner = r, r, r, r
}

// NewRunner returns the Runner of a session that role has logged in to. It applies the settings of the
// role, the database and the client, and shows the session in pg_stat_activity.
func NewRunner(e *Engine, h Host, st pgwire.Startup, database, role *schema.Object) (*Runner, error) {
	r := newRunner(e, h, st, database, role.ID)
	r.Advisory = e.DB.Advisory(replica.SessionID(st.PID), func() { st.Interrupt(true) })
	r.Notifications = e.Notifications.NewSession(st.PID, e.Epoch, notify.Client{
		Wake: st.Wake, ChannelPrefix: notify.ChannelPrefix(database.ID),
		Disconnect: func(reason string) {
			e := sqlerr.New(sqlerr.AdminShutdown, "terminating connection because it may have missed a notification")
			e.Detail = reason
			st.Terminate(e)
		},
	})
	if err := r.Vars.Together(func() error { return r.Identity.applyStartupSettings(database, role, st.Parameters) }); err != nil {
		return nil, err
	}
	r.Backend = &monitor.Backend{
		Identity:  monitor.Identity{PID: r.pid, User: r.Identity.user, Database: r.database, DatabaseID: r.databaseID, Client: st.Client, Start: e.Clock(), IsReplication: st.IsReplication, Encryption: st.Encryption},
		Interrupt: st.Interrupt, Advisory: r.Advisory, Task: st.Task,
	}
	r.Vars.Watch(func(v *settings.Values) {
		r.Backend.SetApplication(v.ApplicationName)
		st.WatchClient(v.ClientChecks)
		r.memory.revert(&r.memory.settings, v.Bytes())
	})
	e.Activity.Add(r.Backend)
	r.Recorder = e.Stats.NewRecorder(r.databaseID)
	return r, nil
}

// Close rolls back what is open. The session has closed its portals.
func (r *Runner) Close() {
	defer r.memory.quota.Close()
	defer r.Plans.cache.Close()
	defer r.Plans.forgetAllOperators()
	r.Confirmation.deferral.reliance.Close()
	if r.Tx.rollback(); r.Worker.isWorker {
		return // each visit has cleaned up after itself
	}
	r.Advisory.Close()
	r.Notifications.Close()
	r.Temporary.close()
	r.Recorder.Close()
	r.Engine.Stats.ForgetDatabases(func(id schema.ObjectID) bool { return r.Engine.Catalog.Object(id) != nil })
	r.Engine.Activity.Remove(r.Backend)
}

// SetWorkers sets how many goroutines each later statement may use on a node. 0 restores the default.
func (r *Runner) SetWorkers(n int) { r.workers = n }

// SetScript says whether the following statements are among several of one query string.
func (r *Runner) SetScript(hasSeveral bool) { r.several = hasSeveral }

// EnterStatement begins a statement of the client, and returns the time. fingerprint is that of parse.Statement,
// or 0. isLast says that nothing follows in an implicit transaction. The caller must call LeaveStatement.
func (r *Runner) EnterStatement(text string, fingerprint uint64, isLast bool, to Replies) time.Time {
	r.Tx.BeginImplicit()
	r.Tx.statements++
	r.Tx.alone = isLast && r.Tx.status == Implicit && r.Tx.statements == 1
	r.Tx.frame, r.isCommitted, r.replies = frame{}, false, to
	r.kind = fingerprint
	r.Confirmation.isLast, r.Confirmation.hasMetDeposed, r.Confirmation.hasLostReplies = isLast, false, false
	return r.active(text)
}

// LeaveStatement ends a statement of the client, and sends its remaining notices.
func (r *Runner) LeaveStatement() {
	r.Tx.forgetIdleWriter()
	r.Tx.watchTransactionTime()
	r.Slots.Confirm()
	r.SendNotices()
	r.Tx.frame, r.replies = frame{}, nil
	r.Confirmation.deferral.hasResults = r.Confirmation.deferral.reliance != nil
	if r.Plans.restsLongParams {
		r.Plans.forgetAllOperators()
		r.Plans.restsLongParams = false
	}
}

// VisitDatabase makes the session resolve names in another database until leave is called. Backups
// use it, because they cover all databases in one transaction.
func (r *Runner) VisitDatabase(id schema.ObjectID) (leave func()) {
	home := r.databaseID
	r.databaseID = cmp.Or(id, schema.FirstDatabase)
	return func() {
		r.databaseID = home
	}
}

// CurrentDatabase returns the database in which the session resolves names.
func (r *Runner) CurrentDatabase() schema.ObjectID { return r.databaseID }

// active tells others that a statement runs, and returns the time.
func (r *Runner) active(text string) time.Time {
	now := r.Engine.Clock()
	r.Backend.Set(monitor.BackendState{State: "active", Changed: now, Begin: now, Query: text, Transaction: r.Tx.start})
	return now
}

// holds publishes the memory account of the running statement in the session's state, which other
// sessions can read.
func (r *Runner) holds(memory *op.Account) {
	st := r.Backend.State()
	st.Memory = memory
	r.Backend.Set(st)
}

// idle tells others that no statement runs.
func (r *Runner) idle() {
	st := r.Backend.State()
	st.Memory, st.Changed, st.Transaction = nil, r.Engine.Clock(), time.Time{}
	switch r.Tx.status {
	case Block:
		st.State, st.Transaction = "idle in transaction", r.Tx.start
	case Failed:
		st.State, st.Transaction = "idle in transaction (aborted)", r.Tx.start
	default:
		st.State = "idle"
	}
	r.Backend.Set(st)
}
