package jobs

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/redact"
	"github.com/dejaq/fasti/sql/value"
)

const (
	// TickEvery is how often Tick should be called. No job runs more often.
	TickEvery = time.Second
	// maxFirstDelay bounds how long a new job waits for its first run. The wait gives the user time
	// to take back a mistaken retention.
	maxFirstDelay = time.Minute
	// refreshSaveEvery is how often the successes of schema.JobRefresh are stored. That job runs
	// every few seconds, and each write to the metadata store is synced on several nodes.
	refreshSaveEvery = 30 * time.Second
	// maxSaveOps bounds the statuses in one transaction. A status has less than 20 KiB.
	maxSaveOps = 32
)

// Func does one run of a job for its table.
type Func func(ctx context.Context, t *schema.Table) error

// Options connect a Scheduler to its node.
type Options struct {
	Store Store
	// Tables returns the newest descriptors of the tables that have jobs, and Table that of one, or nil.
	Tables func() []*schema.Table
	Table  func(schema.TableID) *schema.Table
	// Procedures, unless nil, returns the jobs of add_job in all databases. Call does one run of such a
	// job, in a session of its own.
	Procedures func() []policy.Job
	Call       func(context.Context, *policy.Job) error
	// InCharge reports whether this node runs the jobs of a table.
	InCharge func(*schema.Table) bool
	// Term is not 0 while this node is the manager, and differs each time that it becomes so.
	Term   func() uint64
	Clock  func() time.Time
	Logger *slog.Logger
	// Counters count the runs. They may be nil.
	Counters *Counters
	// Supervise, unless nil, is called before each scheduled run for a table, and its result afterwards. In between,
	// cancel makes the run fail with the given error.
	Supervise func(j *policy.Job, cancel context.CancelCauseFunc) (end func())
	// Background runs the lanes. It may be nil.
	Background *background.Registry
}

// all returns every job.
func (o *Options) all() (list []policy.Job) {
	if o.Procedures != nil {
		list = o.Procedures()
	}
	for _, t := range o.Tables() {
		list = append(list, policy.Of(t)...)
	}
	return list
}

// find returns a job as it is now, if it still exists.
func (o *Options) find(id schema.JobID) (policy.Job, bool) {
	if id.Kind() == schema.JobProcedure {
		for _, j := range o.Procedures() {
			if j.ID == id {
				return j, true
			}
		}
	} else if t := o.Table(id.Table()); t != nil {
		return policy.Get(t, id.Kind())
	}
	return policy.Job{}, false
}

// Scheduler runs the jobs that are due. It is safe for concurrent use after the calls of Register.
type Scheduler struct {
	opts      Options
	zones     *value.Zones
	funcs     map[schema.JobKind]Func
	workers   sync.WaitGroup
	stopLanes func()
	// old has the jobs that existed before the Scheduler. Their first run is not delayed.
	old map[schema.JobID]bool

	mu sync.Mutex
	// term is the one in which entries was loaded. runs ends with it.
	term    uint64
	runs    context.Context
	endRuns context.CancelFunc
	entries map[schema.JobID]*entry // one for each job that this node is in charge of
	lanes   [numKinds]lane
	gates   [numKinds]gate
	tasks   map[schema.JobID]*task // those of all lanes
}

// entry is the state of one job.
type entry struct {
	Status
	// stored says that the status belongs in the store. gone says that it must be deleted there.
	stored, gone bool
	// changes counts the changes of the entry, and saved is its value at savedAt.
	changes, saved uint64
	savedAt        time.Time
	// logged is the last error message in the log.
	logged string
}

// New returns a Scheduler that does nothing until Tick is called. The caller closes it.
func New(o Options) *Scheduler {
	if o.Counters == nil {
		o.Counters = new(Counters)
	}
	old := map[schema.JobID]bool{}
	for _, j := range o.all() {
		old[j.ID] = true
	}
	s := &Scheduler{opts: o, old: old, zones: value.NewZones(), funcs: map[schema.JobKind]Func{}}
	s.stopLanes = o.Background.Start(context.Background(), s.laneJobs()...)
	return s
}

// Register sets the function that runs the jobs of a kind.
func (s *Scheduler) Register(kind schema.JobKind, f Func) { s.funcs[kind] = f }

// Close cancels the running jobs and waits for them. No Tick may be running or follow.
func (s *Scheduler) Close() {
	s.stopLanes()
	s.endTerm()
}

func (s *Scheduler) endTerm() {
	if s.endRuns != nil {
		s.endRuns()
	}
	s.workers.Wait()
	s.opts.Counters.setFailing([numKinds]int64{}) // the next manager reports the failing jobs
}

// RunNow runs a job on this node, whatever its schedule says. The run does not count in its Status.
func (s *Scheduler) RunNow(ctx context.Context, j *policy.Job) error {
	if j.Object != nil {
		return s.opts.Call(ctx, j)
	}
	f := s.funcs[j.Kind]
	if f == nil {
		return sqlerr.NotSupported("running job %d", j.ID)
	}
	return f(ctx, j.Table)
}

type scheduledKey struct{}

// IsScheduled reports whether a Func runs because of its job's schedule, and not because somebody has asked for it.
func IsScheduled(ctx context.Context) bool {
	return ctx.Value(scheduledKey{}) != nil && !background.IsRequested(ctx)
}

// NextStart returns when a job is due according to its stored status; see the function NextStart.
func (s *Scheduler) NextStart(ctx context.Context, j *policy.Job) (int64, error) {
	statuses, err := Load(ctx, s.opts.Store)
	status := statuses[j.ID]
	return NextStart(&j.Policy, &status, s.zones), err
}

// Tick stores the statuses that have changed, and starts the jobs that are due. It does not wait for
// them. Only one goroutine at a time may call it.
func (s *Scheduler) Tick(ctx context.Context) {
	err := s.followTerm(ctx)
	if err == nil {
		s.queueDue()
		err = s.save(ctx) // Jobs also run if this fails: retention may be what frees a full disk.
		s.start()
	}
	if err != nil && ctx.Err() == nil && !errors.Is(err, etcd.ErrNotManager) {
		s.opts.Logger.Warn("failed to read or store the statuses of jobs", slog.Any("error", err))
	}
}

// followTerm starts afresh from the store when this node has become the manager or ceased to be it.
func (s *Scheduler) followTerm(ctx context.Context) error {
	term := s.opts.Term()
	if term == s.term && s.entries != nil {
		return nil
	}
	s.endTerm()
	entries := map[schema.JobID]*entry{}
	if term != 0 {
		statuses, err := Load(ctx, s.opts.Store)
		if err != nil {
			s.entries = nil
			return err
		}
		for id, status := range statuses {
			e := &entry{Status: status, stored: true}
			if e.Running != 0 { // the run was interrupted, so the job is still due
				e.Running = 0
				e.changes++
			}
			entries[id] = e
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.term, s.entries = term, entries
	s.lanes, s.tasks = [numKinds]lane{}, map[schema.JobID]*task{}
	s.runs, s.endRuns = context.WithCancel(context.Background())
	return nil
}

// queueDue brings the entries in line with the catalog, and queues the jobs that are due.
func (s *Scheduler) queueDue() {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.opts.Clock().UnixMicro()
	var due []*task
	exists := map[schema.JobID]bool{}
	var failing [numKinds]int64
	for _, j := range s.opts.all() {
		exists[j.ID] = true
		permanent := j.Table == nil || j.Table.Temporary == 0
		if j.Table != nil && !s.opts.InCharge(j.Table) || permanent && s.term == 0 {
			continue
		}
		e := s.entries[j.ID]
		if e == nil || e.gone {
			e = &entry{Status: Status{First: now}, stored: permanent, changes: 1}
			if !s.old[j.ID] {
				e.First = min(shift(now, j.Every, 1, time.UTC), now+maxFirstDelay.Microseconds())
			}
			s.entries[j.ID] = e
			delete(s.old, j.ID)
		}
		if e.Rewind(now) {
			e.changes, e.savedAt = e.changes+1, time.Time{}
		}
		if s.tasks[j.ID] == nil && s.isDue(&j, e, now) {
			due = append(due, &task{id: j.ID, owner: j.Owner()})
		}
		if last, ok := e.Last(); ok && last.isFailure() && !j.Paused {
			failing[j.Kind]++
		}
	}
	s.opts.Counters.setFailing(failing)
	for id, e := range s.entries {
		switch {
		case exists[id]:
		case !e.stored:
			delete(s.entries, id)
		case !e.gone:
			e.gone = true
			e.changes++
		}
	}
	for id, t := range s.tasks {
		if !exists[id] && t.cancel != nil {
			t.cancel()
		}
	}
	// A continuous aggregate has a higher ID than those it reads, and so starts after them.
	slices.SortFunc(due, func(a, b *task) int { return cmp.Compare(a.id, b.id) })
	for _, t := range due {
		l := &s.lanes[t.id.Kind()]
		s.tasks[t.id], l.waiting = t, append(l.waiting, t)
	}
}

func (s *Scheduler) isDue(j *policy.Job, e *entry, now int64) bool {
	return !j.Paused && e.Running == 0 && NextStart(&j.Policy, &e.Status, s.zones) <= now
}

// run does one run of a job and records it.
func (s *Scheduler) run(ctx context.Context, id schema.JobID) {
	// The job may have been changed or removed while it waited for others.
	j, ok := s.opts.find(id)
	if !ok || ctx.Err() != nil {
		return
	}
	start := s.opts.Clock().UnixMicro()
	s.mu.Lock()
	e := s.entries[id]
	if ok = e != nil && !e.gone && s.isDue(&j, e, start); ok {
		e.Running = start
		e.changes++
	}
	s.mu.Unlock()
	if !ok {
		return
	}
	running := &s.opts.Counters[j.Kind].Running
	running.Add(1)
	err := s.runWithinLimit(ctx, &j, start)
	running.Add(-1)
	if ctx.Err() != nil {
		return // the job is gone, or the next manager repeats the run
	}
	run := Run{Start: start, Finish: s.opts.Clock().UnixMicro()}
	failure, isSQL := errors.AsType[*sqlerr.Error](err)
	if err != nil && !isSQL {
		failure = sqlerr.New(sqlerr.InternalError, "%v", err)
	}
	if failure != nil {
		run.Code, run.Message = failure.Code, failure.Message
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.opts.Counters.countRun(j.Kind, run)
	e.Record(run)
	e.Honored = j.NextStartSet
	e.changes++
	// A table that is being written is no news, and neither is the same error as last time.
	if failure != nil && failure.Code != sqlerr.LockNotAvailable && run.Message != e.logged {
		message, hint := redact.Message(failure), redact.Text(failure.Hint)
		// A procedure's error can quote any value, such as a password. So can the classes of bad data,
		// violated constraints and RAISE in other jobs.
		if j.Kind == schema.JobProcedure || slices.Contains([]string{"22", "23", "P0"}, failure.Code[:2]) {
			message, hint = "see timescaledb_information.job_errors", ""
		}
		s.opts.Logger.Warn("failed to run a job", slog.String("job", j.Title()), slog.String("table", cmp.Or(j.Table, &schema.Table{}).Name),
			slog.String("sqlstate", failure.Code), slog.String("error", message), slog.String("hint", hint))
	}
	e.logged = run.Message
}

func (s *Scheduler) runWithinLimit(ctx context.Context, j *policy.Job, start int64) error {
	const longest = 100 * 365 * 24 * time.Hour // a time.Duration holds 292 years
	limit := min(cmp.Or(shift(start, j.TimeLimit(), 1, time.UTC)-start, never), longest.Microseconds())
	ctx, stop := context.WithTimeoutCause(ctx, time.Duration(limit)*time.Microsecond,
		sqlerr.New(sqlerr.QueryCanceled, "the job ran longer than its max_runtime").WithHint("alter_job can raise the limit."))
	defer stop()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if s.opts.Supervise != nil && j.Table != nil {
		defer s.opts.Supervise(j, cancel)()
	}
	err := s.RunNow(context.WithValue(ctx, scheduledKey{}, true), j)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// save stores the statuses that have changed, and deletes those of jobs that are gone.
func (s *Scheduler) save(ctx context.Context) error {
	type write struct {
		id      schema.JobID
		entry   *entry
		changes uint64
		op      etcd.Op
	}
	var writes []write
	var failed error
	now := s.opts.Clock()
	s.mu.Lock()
	for id, e := range s.entries {
		routine := id.Kind() == schema.JobRefresh && !e.gone && e.FailedInARow == 0 && e.Successes > 1
		if !e.stored || e.changes == e.saved || routine && now.Sub(e.savedAt) < refreshSaveEvery {
			continue
		}
		w := write{id, e, e.changes, etcd.Delete(statusKey(id))}
		if !e.gone {
			var err error
			w.op, err = putStatus(id, &e.Status)
			failed = cmp.Or(failed, err)
		}
		writes = append(writes, w)
	}
	s.mu.Unlock()
	if failed != nil {
		return failed
	}
	for batch := range slices.Chunk(writes, maxSaveOps) {
		t := etcd.Txn{Fenced: true}
		for _, w := range batch {
			t.Then = append(t.Then, w.op)
		}
		if _, err := s.opts.Store.Txn(ctx, t); err != nil {
			return err // the next Tick writes them again
		}
		s.mu.Lock()
		for _, w := range batch {
			w.entry.saved, w.entry.savedAt = w.changes, now
			if w.entry.gone {
				delete(s.entries, w.id)
			}
		}
		s.mu.Unlock()
	}
	return nil
}
