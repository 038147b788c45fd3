package stats

import (
	"strings"
	"sync"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// maxPending is how many entries, and how many tables, a recorder holds before it hands them over.
const maxPending = 128

// Recorder counts for one session. Only that session calls its methods.
type Recorder struct {
	// Rows is where the session's operators count. Record empties it.
	Rows op.RowCounts

	node     *Node
	database schema.ObjectID

	mu      sync.Mutex // guards the fields below against readers of the node
	totals  Totals
	entries map[Key]*Entry
	tables  map[schema.TableID]TableTotals
}

// NewRecorder counts a new session and returns its recorder, which must be closed.
func (n *Node) NewRecorder(database schema.ObjectID) *Recorder {
	r := &Recorder{node: n, database: database, totals: Totals{Sessions: 1}, entries: map[Key]*Entry{}, tables: map[schema.TableID]TableTotals{}}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.recorders[r] = struct{}{}
	return r
}

// Close hands all counts over to the node.
func (r *Recorder) Close() {
	n := r.node
	n.mu.Lock()
	defer n.mu.Unlock()
	n.collect(r)
	n.ended.Add(&r.totals)
	AddTo(n.databases, r.database, &r.totals)
	delete(n.recorders, r)
}

// Statement is a parsed statement as the statistics know it.
type Statement struct {
	Kind Kind
	// Fingerprint is that of parse.Statement, or 0 to keep the statement out of pg_stat_statements.
	Fingerprint uint64
	// Source has the constants, which may be passwords.
	Source string

	normalized string
}

// Normalized returns the text without its constants. Only the first call computes it.
func (s *Statement) Normalized() string {
	if s.normalized == "" {
		s.normalized = strings.Clone(parse.Normalize(s.Source, MaxText))
	}
	return s.normalized
}

// Execution is the outcome of running a statement once.
type Execution struct {
	Role     schema.ObjectID
	Duration time.Duration
	// Rows is the count of the command tag. ReturnsRows says that those rows went to the client.
	Rows        int64
	ReturnsRows bool
	Failed      bool
	// Examined has the rows that a portal examined before it was suspended. Record adds the rest.
	Examined int64
}

// Record counts an execution, together with the rows that operators have counted since the last
// one. It allocates only for a statement or table that the recorder does not hold yet.
func (r *Recorder) Record(s *Statement, x Execution) {
	read, changes := r.Rows.Take()
	x.Examined += r.Rows.TakeExamined()
	r.mu.Lock()
	r.totals.Kinds[s.Kind].observe(x.Duration)
	r.totals.RowsRead += uint64(read)
	if x.ReturnsRows {
		r.totals.RowsReturned += uint64(x.Rows)
	}
	if !x.Failed {
		r.addChanges(changes)
		r.addToEntry(s, x)
	}
	isFull := len(r.entries) >= maxPending || len(r.tables) >= maxPending
	r.mu.Unlock()
	if isFull {
		r.node.mu.Lock()
		defer r.node.mu.Unlock()
		r.node.collect(r)
	}
}

func (r *Recorder) addChanges(changes []op.TableChanges) {
	for _, c := range changes {
		t := TableTotals{uint64(c.Inserted), uint64(c.Updated), uint64(c.Deleted)}
		r.tables[c.Table] = r.tables[c.Table].Plus(t)
		r.totals.RowsInserted += t.Inserted
		r.totals.RowsUpdated += t.Updated
		r.totals.RowsDeleted += t.Deleted
	}
}

func (r *Recorder) addToEntry(s *Statement, x Execution) {
	if s.Fingerprint == 0 {
		return
	}
	key := Key{x.Role, s.Fingerprint, r.database}
	e := r.entries[key]
	if e == nil {
		e = &Entry{Key: key, Text: s.Normalized()}
		r.entries[key] = e
	}
	e.Merge(&Entry{Calls: 1, Rows: x.Rows, Examined: x.Examined, Total: x.Duration, Min: x.Duration, Max: x.Duration})
}

// CountError counts an error that the client is sent.
func (r *Recorder) CountError(sqlstate string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.totals.addErrors(sqlstate[:min(2, len(sqlstate))], 1)
	if sqlstate == sqlerr.DeadlockDetected {
		r.totals.Deadlocks++
	}
}

// CountCommit counts a transaction that has committed.
func (r *Recorder) CountCommit() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.totals.Commits++
}

// CountRollback counts a transaction that has rolled back.
func (r *Recorder) CountRollback() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.totals.Rollbacks++
}

// CountReusedPlan counts a query that got the plan of an earlier one.
func (r *Recorder) CountReusedPlan() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.totals.ReusedPlans++
}

// CountRetry counts a statement that is rerun, and forgets the changes of its undone run.
func (r *Recorder) CountRetry() {
	read, _ := r.Rows.Take()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.totals.Retries++
	r.totals.RowsRead += uint64(read)
}
