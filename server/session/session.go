package session

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/executor/spool"
	"github.com/dejaq/fasti/executor/write"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/pgwire"
	"github.com/dejaq/fasti/server/syscat"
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
const DefaultDatabase = "fasti"

// Engine is what all sessions of a node share.
type Engine struct {
	Catalog  *catalog.Catalog
	Cluster  *cluster.Cluster
	DB       *txn.DB
	System   *syscat.Tables
	Activity *syscat.Activity
	Settings *Settings
	// Skeletons caches parsed statement shapes.
	Skeletons *skel.Cache
	// Memory is the node's budget for running statements.
	Memory *op.Account
	// Spool is where statements put what does not fit in memory; nil for nowhere.
	Spool *spool.Dir
	// Report renews the counts of rows that Cluster has, from which the planner estimates; nil for never.
	Report func(context.Context) error
	// Workers is how many goroutines one statement may use.
	Workers int
	// Version is Fasti's own version.
	Version string
	Clock   func() time.Time
	Logger  *slog.Logger

	counters counters
	indexes  leftIndexes
}

// Session is the state behind one connection.
type Session struct {
	engine         *Engine
	user, database string // user: the role that logged in
	pid            uint32
	rights         authority // as far as they still hold
	// assumed are the roles that the session has been, by name: one of the same name
	// that is made later is another. It grows with the roles that SET ROLE names.
	assumed map[string]schema.ObjectID
	vars    variables
	// configuring guards vars between the goroutines of a statement that calls
	// set_config.
	configuring sync.Mutex
	// epoch grows with every change of a setting; plans of an older epoch are
	// made anew.
	epoch  uint64
	values *value.Settings // of vars, nil when a setting has changed
	dated  *value.Settings // what valuesNow has made of them last
	limits *bounds         // of vars, as values
	// told has the reported settings as the client knows them; untold says that
	// some may have changed.
	told   map[string]string
	untold bool

	notices []*sqlerr.Error // not sent yet
	tx      transaction
	// several: the statements of a query string run, of which there are several;
	// they make what PostgreSQL calls an implicit transaction block.
	several bool
	// running is the context of the message or statement at work: reading and planning end
	// with it.
	running context.Context
	// due is when statement_timeout ends the statement whose messages come; zero before the first.
	due        time.Time
	statements map[string]*statement // "" is the unnamed one
	portals    map[string]*portal
	resting    map[*planner.Prepared]operators // closed, to be opened again
	backend    *syscat.Backend                 // what others see of this session
	server     netip.AddrPort                  // where the client has come to, zero for a Unix socket
	sequences  sequences
	temporary  temporary
	advisory   *txn.Advisory
	foreign    foreignKeys
	random     op.Random
}

var _ pgwire.Handler = (*Session)(nil)

// Open makes the session of a connection; status tells the client a setting.
func (e *Engine) Open(_ context.Context, st pgwire.Startup, status func(name, value string)) (pgwire.Handler, error) {
	s := &Session{
		engine: e, user: st.User, database: st.Database, pid: st.PID,
		vars:       newVariables(e.Settings),
		statements: map[string]*statement{},
		portals:    map[string]*portal{},
	}
	s.sequences.session = s
	s.advisory = e.DB.Advisory(replica.SessionID(st.PID))
	s.temporary.namespace = schema.TemporaryOf(uint64(s.pid))
	switch {
	case st.Database == DefaultDatabase:
	case st.Database == st.User: // what psql asks for when told nothing
		s.database = DefaultDatabase
	default:
		return nil, sqlerr.New(sqlerr.InvalidCatalogName, "database %q does not exist", st.Database)
	}
	role, err := e.admit(st.User)
	if err != nil {
		return nil, err
	}
	s.assumed = map[string]schema.ObjectID{role.Name: role.ID}
	s.vars.start["session_authorization"] = st.User
	for _, setting := range e.settingsOf(role) {
		name, text, _ := strings.Cut(setting, "=")
		if err := s.vars.set(s.vars.start, name, text); err != nil {
			return nil, err
		}
	}
	set := func(name, text string) error {
		layer := s.vars.start
		if strings.EqualFold(name, "session_authorization") {
			layer = map[string]string{} // as in PostgreSQL, checked only: it is who logged in
		}
		return s.assign(layer, name, text)
	}
	if err := startupOptions(st.Parameters["options"], set); err != nil {
		return nil, err
	}
	for name, text := range st.Parameters {
		if name == "options" {
			continue
		}
		if err := set(name, text); err != nil {
			return nil, err
		}
	}
	if _, err := s.settings(); err != nil {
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
	s.backend = &syscat.Backend{PID: s.pid, User: s.user, Database: s.database, Client: st.Client, Start: e.Clock(), Interrupt: st.Interrupt}
	s.server = st.Server
	s.backend.SetApplication(s.vars.must("application_name"))
	e.Activity.Add(s.backend)
	return s, nil
}

// Close rolls back what is open.
func (s *Session) Close() {
	s.closeAllPortals()
	s.rollback()
	s.advisory.Close()
	s.closeTemporary()
	s.engine.Activity.Remove(s.backend)
}

// settings returns the settings that change the text of values.
func (s *Session) settings() (*value.Settings, error) {
	if s.values == nil {
		v, err := s.vars.values()
		if err != nil {
			return nil, err
		}
		v.Names = s.engine.System.Names(s.view, s.path(), s.userName())
		s.values = v
	}
	return s.values, nil
}

// valuesNow returns the settings with the transaction's time, for the words now
// and today in dates, by which long values are read and written until the statement is interrupted.
// They are shared, and must not be changed.
func (s *Session) valuesNow() (*value.Settings, error) {
	if s.dated != nil && s.dated.Now.Equal(s.tx.now()) {
		return s.dated, nil
	}
	v, err := s.settings()
	if err != nil {
		return nil, err
	}
	c := *v
	c.Now = s.tx.now()
	c.Progress = func(int) error { return s.check() }
	s.dated = &c
	return s.dated, nil
}

// changed must follow every change of a setting.
func (s *Session) changed() {
	s.values, s.dated, s.limits = nil, nil, nil
	s.epoch++
	s.untold = true
	s.backend.SetApplication(s.vars.must("application_name"))
}

// opContext makes the context of one statement's execution.
func (s *Session) opContext(ctx context.Context, params []vector.Datum) (*op.Context, error) {
	values, err := s.valuesNow()
	if err != nil {
		return nil, err
	}
	memory, err := s.bounds()
	if err != nil {
		return nil, err
	}
	rights, err := s.authority()
	if err != nil {
		return nil, err
	}
	q := op.NewContext(ctx, op.Options{
		BatchRows: memory.batch, Workers: s.engine.Workers, Memory: s.engine.Memory, MemoryLimit: memory.statement,
		WorkMem: memory.work, Spool: s.engine.Spool.Space(memory.files), Values: values,
		Now: s.tx.now(), Clock: s.statementTime(), Params: params, Notice: s.notice,
		Session: op.Session{
			User: rights.current.Name, SessionUser: rights.session.Name, Database: s.database, Version: s.version(), SearchPath: s.path(),
			Client: s.backend.Client, Server: s.server, BackendPID: int32(s.pid), Query: s.backend.State().Query, Random: &s.random, Setting: s.settingNow, Sequences: &s.sequences,
		},
		System: functions{s.system(), s},
	})
	s.holds(q.Memory)
	return q, nil
}

// bounds is what the settings allow a statement, in bytes; batch in rows.
type bounds struct {
	statement, work, files int64
	batch                  int
}

func (s *Session) bounds() (b bounds, err error) {
	if s.limits != nil {
		return *s.limits, nil
	}
	if b.statement, err = parseSize(s.vars.must("max_query_memory")); err != nil {
		return b, err
	}
	if b.work, err = parseSize(s.vars.must("work_mem")); err != nil {
		return b, err
	}
	if s.vars.must("fasti.spill") == "on" {
		b.work = 1
	}
	b.files = -1
	if limit := s.vars.must("temp_file_limit"); limit != "-1" {
		if b.files, err = parseSize(limit); err != nil {
			return b, err
		}
	}
	if b.batch, err = strconv.Atoi(s.vars.must("fasti.batch_rows")); err == nil {
		s.limits = &b
	}
	return b, err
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
	if tag == "INSERT" {
		tag = "INSERT 0"
	}
	s.sendNotices(w)
	w.CompleteRows(tag, rows)
}

// tell sends the reported settings that have changed since the last time.
func (s *Session) tell(w *pgwire.Writer) {
	if !s.untold {
		return
	}
	s.untold = false
	for _, name := range s.vars.table.names {
		def := s.vars.table.byName[name]
		if !def.report {
			continue
		}
		if v, _ := s.setting(name); s.told[def.name] != v {
			s.told[def.name] = v
			w.Status(def.name, v)
		}
	}
}

// wants applies client_min_messages.
func (s *Session) wants(n *sqlerr.Error) bool {
	switch s.vars.must("client_min_messages") {
	case "error":
		return false
	case "warning":
		return n.Severity == "WARNING"
	}
	return true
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
		return onOff(err == nil && a.superuser), true
	case "transaction_read_only":
		return onOff(s.tx.isReadOnly(s)), true
	}
	return s.vars.get(name)
}

// fail ends the transaction after an error and gives the error its final form:
// the position in characters of text, and no values that the role may not read.
func (s *Session) fail(err error, text string) error {
	defer s.failed() // which forgets the role and the grants of the transaction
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
		s.restore(saved.clone())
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
