package session

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/executor/spool"
	"github.com/dejaq/fasti/executor/trigger"
	"github.com/dejaq/fasti/executor/write"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/backup"
	"github.com/dejaq/fasti/server/foreignkey"
	"github.com/dejaq/fasti/server/jobs"
	"github.com/dejaq/fasti/server/monitor"
	"github.com/dejaq/fasti/server/notify"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/server/quota"
	"github.com/dejaq/fasti/server/rollup"
	"github.com/dejaq/fasti/server/sequence"
	"github.com/dejaq/fasti/server/settings"
	"github.com/dejaq/fasti/server/statistics"
	"github.com/dejaq/fasti/server/stats"
	"github.com/dejaq/fasti/server/syscat"
	"github.com/dejaq/fasti/server/udf"
	"github.com/dejaq/fasti/sql/charset"
	"github.com/dejaq/fasti/sql/parse"
	"github.com/dejaq/fasti/sql/skel"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Bounds of what one session may hold.
const (
	statementsMax = 10000
	portalsMax    = 1000
	savepointsMax = 1000
	noticesMax    = 100 // of one statement
)

// DefaultDatabase is the database of a new cluster.
const DefaultDatabase = catalog.DefaultDatabase

// Engine is what all sessions of a node share.
type Engine struct {
	Catalog   *catalog.Catalog
	Cluster   *cluster.Cluster
	DB        *txn.DB
	System    *syscat.Tables
	Activity  *monitor.Activity
	Monitor   *monitor.Monitor
	Sequences *sequence.Service
	Settings  *settings.Registry
	// Statistics holds the samples of tables that the planner uses.
	Statistics *statistics.Store
	// Stats counts what the sessions do.
	Stats *stats.Node
	// Jobs runs the background jobs of tables.
	Jobs *jobs.Scheduler
	// Notifications carries LISTEN and NOTIFY, and Epoch identifies this coordinator to it.
	Notifications *notify.Hub
	Epoch         uint64
	// ConfirmedClock is Clock for retention. It fails if the time is too uncertain to delete by.
	ConfirmedClock func() (time.Time, error)
	// Rollups refreshes continuous aggregates.
	Rollups *rollup.Service
	// Skeletons caches parsed statement shapes.
	Skeletons *skel.Cache
	// Memory is the node's budget for running statements.
	Memory *op.Account
	// StateMemory and PlanMemory are its budgets for what sessions keep between statements. They are
	// separate, so that idle sessions cannot take the memory of running statements.
	StateMemory, PlanMemory *op.Account
	// Spool is where statements put what does not fit in memory; nil for nowhere.
	Spool *spool.Dir
	// Workers is how many goroutines one statement may use.
	Workers int
	// Version is Fasti's own version.
	Version string
	Clock   func() time.Time
	Logger  *slog.Logger

	indexes leftIndexes
}

// Session is the state behind one connection.
type Session struct {
	engine         *Engine
	user, database string // user: the role that logged in
	databaseID     schema.ObjectID
	pid            uint32
	workers        int       // overrides Engine.Workers unless it is 0
	rights         authority // as far as they still hold
	// assumed are the roles that the session has been, by name: one of the same name
	// that is made later is another. It grows with the roles that SET ROLE names.
	assumed map[string]schema.ObjectID
	vars    *settings.Variables
	// configuring guards vars between the goroutines of a statement that calls
	// set_config.
	configuring sync.Mutex
	// values is the result of valueFormat for valuesKey, and dated is that of valuesNow, or nil.
	values, dated *value.Settings
	valuesKey     lookupKey
	// told has the reported settings as the client knows them. It was last compared with toldOf.
	told   map[string]string
	toldOf *settings.Values

	notices []*sqlerr.Error // not sent yet
	tx      transaction
	nest    nesting
	// isCommitted says that the client's statement has ended a transaction, so that it cannot be repeated.
	isCommitted bool
	// several: the statements of a query string run, of which there are several;
	// they make what PostgreSQL calls an implicit transaction block.
	several bool
	// running is the context of the message or statement at work: reading and planning end
	// with it.
	running context.Context
	// due is when statement_timeout ends the statement whose messages come; zero before the first.
	due           time.Time
	statements    preparedStatements
	memory        stateMemory
	plans         quota.Cache
	templates     planTemplates
	portals       map[string]*portal
	resting       map[*planner.Prepared]operators // closed, to be opened again
	lastCopy      *statement                      // see simpleStatement; nil for none
	backend       *monitor.Backend                // what others see of this session
	server        netip.AddrPort                  // where the client has come to, zero for a Unix socket
	sequences     *sequence.Session
	notifications *notify.Session
	temporary     temporary
	advisory      *txn.Advisory
	foreign       *foreignkey.Enforcer
	triggers      *trigger.Queue
	routines      *udf.Runtime
	internal      map[string]*statement // the server's own statements, by text and parameter types
	random        op.Random
	restorePlan   *backup.Restore // the plan of fasti restore, which may take several transactions
	// droppedDatabase is the database of the last DROP DATABASE, until its contents are removed.
	droppedDatabase *schema.Object
	recorder        *stats.Recorder
	taggedRows      int64 // that the current run of a portal has reported to the client
	xids            xidState
}

var _ pgwire.Handler = (*Session)(nil)

// Open makes the session of a connection; status tells the client a setting.
func (e *Engine) Open(ctx context.Context, st pgwire.Startup, status func(name, value string)) (pgwire.Handler, error) {
	s := &Session{
		engine: e, user: st.User, pid: st.PID,
		vars:    e.Settings.NewVariables(),
		memory:  stateMemory{quota: quota.New(e.StateMemory)},
		plans:   quota.NewCache(e.PlanMemory),
		portals: map[string]*portal{},
	}
	s.statements = newPreparedStatements(s)
	s.sequences = e.Sequences.NewSession(sequenceConnection{s})
	s.foreign = foreignkey.New(keySession{s}, e.Memory)
	s.routines = udf.New(routineSession{s}, s.vars, &s.plans)
	s.triggers = trigger.NewQueue(triggerSession{s}, e.Memory)
	s.advisory = e.DB.Advisory(replica.SessionID(st.PID), func() { st.Interrupt(true) })
	s.temporary.namespace = schema.TemporaryOf(uint64(s.pid))
	database, err := e.findDatabase(st.Database, st.User)
	if err != nil {
		return nil, err
	}
	role := e.Catalog.View().Object(schema.RoleObject, "", st.User)
	if role == nil || !st.IsBackground {
		if role, err = e.admit(ctx, st.User); err == nil {
			err = e.checkMayConnect(ctx, database, role)
		}
	}
	if err != nil {
		return nil, err
	}
	s.database, s.databaseID = database.Name, database.ID
	s.notifications = e.openNotifications(st, database.ID)
	s.assumed = map[string]schema.ObjectID{role.Name: role.ID}
	if err := s.applyStartupSettings(database, role, st.Parameters); err != nil {
		return nil, err
	}
	s.told = s.reported()
	names := make([]string, 0, len(s.told))
	for name := range s.told {
		names = append(names, name)
	}
	sort.Strings(names)
	for _, name := range names {
		status(name, s.told[name])
	}
	s.backend = &monitor.Backend{
		Identity:  monitor.Identity{PID: s.pid, User: s.user, Database: s.database, DatabaseID: s.databaseID, Client: st.Client, Start: e.Clock()},
		Interrupt: st.Interrupt, Advisory: s.advisory, Task: e.DB.Admission().NewTask(),
	}
	s.server = st.Server
	s.vars.Watch(func(v *settings.Values) {
		s.backend.SetApplication(v.ApplicationName)
		s.memory.revert(&s.memory.settings, v.Bytes())
	})
	e.Activity.Add(s.backend)
	s.recorder = e.Stats.NewRecorder(s.databaseID)
	return s, nil
}

// applyStartupSettings sets the role's default parameters, and then those that the client sent.
func (s *Session) applyStartupSettings(database, role *schema.Object, parameters map[string]string) error {
	for _, setting := range append([]string{"session_authorization=" + s.user}, settingsOf(database, role)...) {
		name, text, _ := strings.Cut(setting, "=")
		if err := s.vars.Set(settings.Startup, name, text); err != nil {
			return err
		}
	}
	set := func(name, text string) error {
		if strings.EqualFold(name, "session_authorization") {
			return s.assign(settings.DryRun, name, text) // as in PostgreSQL, it stays who logged in
		}
		return s.assign(settings.Startup, name, text)
	}
	if err := settings.ParseStartupOptions(parameters["options"], set); err != nil {
		return err
	}
	for name, text := range parameters {
		if name == "options" {
			continue
		}
		if err := set(name, text); err != nil {
			return err
		}
	}
	return nil
}

// reported returns the parameters that clients are told of, as SHOW names them.
func (s *Session) reported() map[string]string {
	r := map[string]string{}
	for _, def := range s.engine.Settings.All() {
		if def.Reported {
			r[def.Name], _ = s.setting(def.Name)
		}
	}
	return r
}

// Close rolls back what is open.
func (s *Session) Close() {
	defer s.memory.quota.Close()
	defer s.plans.Close()
	s.closeAllPortals()
	s.rollback()
	s.advisory.Close()
	s.notifications.Close()
	s.closeTemporary()
	s.recorder.Close()
	s.engine.Stats.ForgetDatabases(func(id schema.ObjectID) bool { return s.engine.Catalog.Object(id) != nil })
	s.engine.Activity.Remove(s.backend)
}

// Encoding returns client_encoding, or nil if the client's text needs no conversion.
func (s *Session) Encoding() *charset.Encoding { return s.vars.Values().ClientEncoding }

// valueFormat returns the settings that change the text of values.
func (s *Session) valueFormat() *value.Settings {
	if key := lookupKeyOf(s, s.view()); key != s.valuesKey {
		v := s.vars.Values().Format
		v.Names = s.engine.System.Names(s.view, s.path(), s.userName())
		s.values, s.dated, s.valuesKey = &v, nil, key
	}
	return s.values
}

// valuesNow is valueFormat with the transaction's time, for the words now and today in dates, and
// with a check that ends the reading or writing of a long value when the statement is canceled.
// The result is shared and must not be changed.
func (s *Session) valuesNow() *value.Settings {
	if undated := s.valueFormat(); s.dated == nil || !s.dated.Now.Equal(s.tx.now()) {
		v := *undated
		v.Now = s.tx.now()
		v.Progress = func(int) error { return s.check() }
		s.dated = &v
	}
	return s.dated
}

// opContext makes the context of one statement's execution.
func (s *Session) opContext(ctx context.Context, params []vector.Datum) (*op.Context, error) {
	return s.opContextWith(ctx, params, 0)
}

// opContextWith is opContext with a size of batches, or 0 for that of the settings.
func (s *Session) opContextWith(ctx context.Context, params []vector.Datum, batchRows int) (*op.Context, error) {
	values := s.valuesNow()
	limits := s.vars.Values()
	rights, err := s.authority()
	if err != nil {
		return nil, err
	}
	memory, clock := s.engine.Memory, s.routines.Clock()
	if s.routines.InCall() { // all statements of a function share the limit of the client's statement
		memory = s.routines.Memory()
	} else {
		clock = s.statementTime()
	}
	q := op.NewContext(ctx, op.Options{
		BatchRows: cmp.Or(batchRows, limits.BatchRows), Workers: cmp.Or(s.workers, s.engine.Workers), Memory: memory, MemoryLimit: limits.MaxQueryMemory,
		WorkMem: limits.WorkMem, Spool: s.engine.Spool.Space(limits.TempFileLimit), Values: values,
		Now: s.tx.now(), Clock: clock, Expiry: s.expiryTime(), Params: params, Notice: s.notice,
		Session: op.Session{
			User: rights.current.Name, SessionUser: rights.session.Name, Database: s.database, Version: s.version(), SearchPath: s.path(),
			Client: s.backend.Client, Server: s.server, BackendPID: int32(s.pid), Query: s.backend.State().Query, Random: &s.random, Setting: s.settingNow, Sequences: s.sequences,
		},
		System: functions{s.system(), s},
	})
	q.Rows = &s.recorder.Rows
	q.Task = s.backend.Task // the context of a cursor does not descend from a statement's
	if !s.routines.InCall() {
		s.holds(q.Memory)
	}
	return q, nil
}

// notice remembers a notice until the statement completes or fails: one that is
// run again must not repeat it. Planner and executor may both find out the same.
func (s *Session) notice(e *sqlerr.Error) {
	same := func(n *sqlerr.Error) bool { return n.Code == e.Code && n.Message == e.Message }
	if len(s.notices) < noticesMax && !slices.ContainsFunc(s.notices, same) {
		s.notices = append(s.notices, e)
	}
}

// sendNotices sends the notices so far.
func (s *Session) sendNotices(w *pgwire.Writer) {
	for _, n := range s.notices {
		if s.wants(n) {
			w.Notice(n)
		}
	}
	s.notices = s.notices[:0]
}

// complete sends notices and CommandComplete.
func (s *Session) complete(w *pgwire.Writer, tag string) {
	s.sendNotices(w)
	w.Complete(tag)
}

// completeRows is complete for a command whose tag counts rows.
func (s *Session) completeRows(w *pgwire.Writer, tag string, rows int64) {
	s.taggedRows = rows
	if tag == "INSERT" {
		tag = "INSERT 0"
	}
	s.sendNotices(w)
	w.CompleteRows(tag, rows)
}

// tell sends the reported settings that have changed since the last time.
func (s *Session) tell(w *pgwire.Writer) {
	if s.toldOf == s.vars.Values() {
		return
	}
	s.toldOf = s.vars.Values()
	for _, def := range s.engine.Settings.All() {
		if !def.Reported {
			continue
		}
		if v, _ := s.setting(def.Name); s.told[def.Name] != v {
			s.told[def.Name] = v
			w.Status(def.Name, v)
		}
	}
}

// wants applies client_min_messages.
func (s *Session) wants(n *sqlerr.Error) bool {
	severity := settings.Notice
	switch n.Severity {
	case "WARNING":
		severity = settings.Warning
	case "INFO":
		return true
	case "LOG", "DEBUG":
		return s.wantsQuiet(n.Severity)
	}
	return severity >= s.vars.Values().ClientMinMessages
}

func (s *Session) parseOptions() parse.Options {
	return parse.Options{Skeletons: s.engine.Skeletons, Check: s.interrupted}
}

func (s *Session) version() string {
	return "PostgreSQL 15.0 (Fasti " + s.engine.Version + ")"
}

// setting is current_setting.
func (s *Session) setting(name string) (string, bool) {
	switch name {
	case "transaction_isolation":
		return s.tx.isolationName(s), true
	case "is_superuser":
		a, err := s.authority()
		return settings.OnOff(err == nil && a.superuser), true
	case "transaction_deferrable":
		return settings.OnOff(s.tx.isDeferrable(s)), true
	case "transaction_read_only":
		return settings.OnOff(s.tx.isReadOnly(s)), true
	}
	return s.vars.Get(name)
}

// fail ends the transaction after an error and gives the error its final form:
// the position in characters of text, and no values that the role may not read.
func (s *Session) fail(err error, text string) error {
	defer s.failed() // which forgets the role and the grants of the transaction
	s.countError(err)
	var e *sqlerr.Error
	if !errors.As(s.translate(err), &e) {
		return err
	}
	c := *e
	if t, columns := write.Shown(e); t != nil && !s.mayRead(t, columns) {
		c.Detail = ""
	}
	c.Pos = characters(text, c.Pos)
	return &c
}

// failed notes that something in the current transaction has failed.
func (s *Session) failed() {
	switch s.tx.status {
	case txBlock:
		s.tx.status = txFailed
		s.abandon()
		saved := s.tx.saved
		if n := len(s.tx.points); n > 0 {
			saved = s.tx.points[n-1].saved
		}
		s.vars.Restore(saved)
	case txImplicit:
		s.abandon()
	}
}

// characters turns a 1-based byte position into PostgreSQL's: 1-based
// characters. 0 stays 0.
func characters(text string, pos int) int {
	if pos <= 0 || pos > len(text)+1 {
		return 0
	}
	n := 1
	for i := range text {
		if i >= pos-1 {
			break
		}
		n++
	}
	return n
}
