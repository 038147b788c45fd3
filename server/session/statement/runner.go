package statement

import (
	"cmp"
	"context"
	"net/netip"
	"sync"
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

// Runner runs the statements of one session, and holds its transaction. It belongs to the goroutine of
// the session's connection.
type Runner struct {
	Engine *Engine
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

	host           Host
	user, database string // user is the role that logged in
	databaseID     schema.ObjectID
	pid            uint32
	server         netip.AddrPort // where the client has come to, zero for a Unix socket
	workers        int            // overrides Engine.Workers unless it is 0
	// terminate is pgwire.Startup.Terminate.
	terminate func(*sqlerr.Error)

	rights Authority // as far as they still hold
	// assumed are the roles that the session has been, by name: one of the same name
	// that is made later is another. It grows with the roles that SET ROLE names.
	assumed map[string]schema.ObjectID
	// configuring guards Vars between the goroutines of a statement that calls set_config.
	configuring sync.Mutex
	// values is the result of ValueFormat for valuesKey, and dated is that of ValuesNow, or nil.
	values, dated *value.Settings
	valuesKey     lookupKey
	fingerprint   settingsFingerprint

	tx        transaction
	xids      xidState
	foreign   *foreignkey.Enforcer
	triggers  *trigger.Queue
	temporary temporary
	random    op.Random
	// afterCatalogCommit, unless nil, follows the next commit that changes the catalog.
	afterCatalogCommit func()

	// replies takes the output of the client's statement, and is nil between statements.
	replies Replies
	notices []*sqlerr.Error // not sent yet
	// connection is the client's, also between statements, and deferral says which of its replies are held back.
	connection *pgwire.Writer
	deferral   deferral
	// hasMetDeposed says that a confirmation of the client's statement has failed, and hasLostReplies that the
	// replies to earlier messages were withdrawn for that. isLast is the argument of EnterStatement.
	hasMetDeposed, hasLostReplies, isLast bool
	// described is the catalog revision by which a Parse has been answered that its run has yet to confirm, or 0.
	described int64
	// flushed is when notices were last sent in the middle of a statement.
	flushed time.Time
	// kind is the admission.Ticket.Kind of the client's statement.
	kind uint64
	// isCommitted says that the client's statement has ended a transaction, so that it cannot be repeated.
	isCommitted bool
	// several says that the running statement is one of several in a query string or a function. They
	// make what PostgreSQL calls an implicit transaction block.
	several bool
	// running is the context of the message or statement at work: reading and planning end with it.
	running context.Context
	// halted is closed when the coordinator gives up its work; see txn.DB.Halt.
	halted <-chan struct{}
	// due is when statement_timeout ends the statement whose messages come; zero before the first.
	due time.Time

	// identity is the result of Identity for the settings identityOf.
	identity   []byte
	identityOf *settings.Values
	// isWorker is set by NewWorker. clockOffset is how far the clock of its visit's origin is ahead.
	isWorker    bool
	visit       visit
	clockOffset time.Duration

	memory    stateMemory
	plans     quota.Cache
	templates planTemplates
	repeated  repeatedTexts
	resting   restingOperators // closed, to be opened again
	// restsLongParams says that some of those refer to long values; see mayKeep.
	restsLongParams bool
	internal        map[string]*Statement // the server's own statements, by text and parameter types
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
	// DeclaredCursors returns how many cursors the session has declared so far, and CloseDeclaredAfter
	// closes those that came after so many.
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
		Engine: e, host: h, user: st.User, pid: st.PID, server: st.Server, database: database.Name, databaseID: database.ID,
		assumed: map[string]schema.ObjectID{st.User: user},
		Vars:    e.Settings.NewVariables(),
		Audit:   e.Audit.Session(audit.Actor{User: st.User, Database: database.Name, Client: st.Origin}, st.PID),
		memory:  stateMemory{quota: quota.New(e.StateMemory)},
		plans:   quota.NewCache(e.PlanMemory),
	}
	r.Prepared = newPreparedStatements(r)
	r.Sequences = e.Sequences.NewSession(sequenceConnection{r})
	r.foreign = foreignkey.New(keySession{r}, e.Memory)
	r.Routines = udf.New(routineSession{r}, r.Vars, &r.plans)
	r.triggers = trigger.NewQueue(triggerSession{r}, e.Memory)
	r.temporary.namespace = schema.TemporaryOf(uint64(r.pid))
	return r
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
	if err := r.Vars.Together(func() error { return r.applyStartupSettings(database, role, st.Parameters) }); err != nil {
		return nil, err
	}
	r.Backend = &monitor.Backend{
		Identity:  monitor.Identity{PID: r.pid, User: r.user, Database: r.database, DatabaseID: r.databaseID, Client: st.Client, Start: e.Clock(), IsReplication: st.IsReplication, Encryption: st.Encryption},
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
	defer r.plans.Close()
	defer func() { r.resting.forgetAll() }()
	r.deferral.reliance.Close()
	if r.rollback(); r.isWorker {
		return // each visit has cleaned up after itself
	}
	r.Advisory.Close()
	r.Notifications.Close()
	r.closeTemporary()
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
	r.BeginImplicit()
	r.tx.statements++
	r.tx.alone = isLast && r.tx.status == Implicit && r.tx.statements == 1
	r.tx.frame, r.isCommitted, r.replies = frame{}, false, to
	r.kind, r.isLast, r.hasMetDeposed, r.hasLostReplies = fingerprint, isLast, false, false
	return r.active(text)
}

// LeaveStatement ends a statement of the client, and sends its remaining notices.
func (r *Runner) LeaveStatement() {
	r.watchTransactionTime()
	r.Slots.Confirm()
	r.SendNotices()
	r.tx.frame, r.replies = frame{}, nil
	r.deferral.hasResults = r.deferral.reliance != nil
	if r.restsLongParams {
		r.resting.forgetAll()
		r.restsLongParams = false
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
	r.Backend.Set(monitor.BackendState{State: "active", Changed: now, Begin: now, Query: text, Transaction: r.tx.start})
	return now
}

// holds tells others what the running statement's memory is.
func (r *Runner) holds(memory *op.Account) {
	st := r.Backend.State()
	st.Memory = memory
	r.Backend.Set(st)
}

// idle tells others that no statement runs.
func (r *Runner) idle() {
	st := r.Backend.State()
	st.Memory, st.Changed, st.Transaction = nil, r.Engine.Clock(), time.Time{}
	switch r.tx.status {
	case Block:
		st.State, st.Transaction = "idle in transaction", r.tx.start
	case Failed:
		st.State, st.Transaction = "idle in transaction (aborted)", r.tx.start
	default:
		st.State = "idle"
	}
	r.Backend.Set(st)
}
