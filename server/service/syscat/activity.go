package syscat

import (
	"sync"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/sql/value"
)

// sessions returns the sessions of all nodes.
func (r *Reader) sessions() []monitor.Session {
	list, silent := r.monitor.Sessions(r.q.Go)
	r.warnOfSilent(silent)
	return list
}

func (r *Reader) warnOfSilent(nodes []*monitor.NodeError) {
	for _, n := range nodes {
		r.warn("node %d does not answer and is left out of the result", n.Node)
	}
}

// hiddenQuery stands for what a session does when the asking role may not see it.
const hiddenQuery = "<insufficient privilege>"

// watches reports whether the current role may see what a session does: it has the
// privileges of the session's role or those of pg_read_all_stats.
func (r *Reader) watches(user string) bool {
	watcher, watched := r.roleNamed(r.q.Session.User), r.roleNamed(user)
	if !watcher.ok() {
		return false
	}
	id := schema.ObjectID(watcher.oid("oid"))
	return privilege.Inherits(r.view, id, schema.ReadAllStats) || watched.ok() && privilege.Inherits(r.view, id, schema.ObjectID(watched.oid("oid")))
}

// awaitedLocks returns the kind of lock that each waiting session waits for, by its process ID.
func (r *Reader) awaitedLocks() map[uint32]monitor.LockKind {
	locks, _ := r.monitor.Locks(r.q.Go) // sessions has warned of the nodes that do not answer
	awaited := map[uint32]monitor.LockKind{}
	for _, l := range locks {
		if !l.Granted {
			awaited[l.PID] = l.Kind
		}
	}
	return awaited
}

func (r *Reader) activityRows(e *emitter) error {
	awaitedLocks := sync.OnceValue(r.awaitedLocks) // asked for only if another session can be waiting
	for _, s := range r.sessions() {
		var user any
		if w := r.roleNamed(s.User); w.ok() {
			user = w.oid("oid")
		}
		if !r.watches(s.User) {
			e.add(r.databaseOID(s.Database), s.Database, s.PID, user, s.User, s.Application, nil, nil, nil, nil, nil, nil, nil, nil, nil, hiddenQuery, nil)
			continue
		}
		var waitType, waitEvent any
		if s.AwaitsAdmission {
			waitType, waitEvent = "IPC", "Admission"
		} else if s.State == "active" && int32(s.PID) != r.q.Session.BackendPID && awaitedLocks()[s.PID] != "" {
			waitType, waitEvent = "Lock", string(awaitedLocks()[s.PID])
		}
		var from, port any = nil, int32(-1)
		kind := "client backend"
		if s.IsReplication {
			kind = "walsender"
		}
		if s.IsJob {
			port, kind = nil, "background worker"
		} else if s.Client.IsValid() {
			from, port = value.InetOf(s.Client.Addr()).Datum(), int32(s.Client.Port())
		}
		e.add(r.databaseOID(s.Database), s.Database, s.PID, user, s.User, s.Application, from, port, timestamp(s.Start),
			timestamp(s.Transaction), timestamp(s.Begin), timestamp(s.Changed), waitType, waitEvent, s.State, s.Query, kind)
	}
	return nil
}

// queryRows are the rows of fasti.queries: statements that run.
func (r *Reader) queryRows(e *emitter) error {
	now := r.q.Clock
	for _, s := range r.sessions() {
		if !s.Executing {
			continue
		}
		if !r.watches(s.User) {
			e.add(s.PID, s.User, s.Application, hiddenQuery, nil, nil, nil, nil)
			continue
		}
		e.add(s.PID, s.User, s.Application, s.Query, timestamp(s.Begin), micros(max(0, now.Sub(s.Begin).Microseconds())), s.MemoryUsed, s.MemoryPeak)
	}
	return nil
}
