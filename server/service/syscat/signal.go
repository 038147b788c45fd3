package syscat

import (
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// unreachable gives an error of package monitor its SQLSTATE.
func (c *call) unreachable(err error) error {
	if cause := c.q.Check(); cause != nil {
		return cause
	}
	return sqlerr.New(sqlerr.CannotConnectNow, "could not reach the node of process %d", c.number(0)).WithDetail("%v", err)
}

// interrupt cancels the statement of a session on any node, or with end terminates the session. If
// there is no such session it warns and returns nil, as PostgreSQL does.
func (c *call) interrupt(end bool) (*monitor.Identity, error) {
	b, err := c.monitor.Find(c.q.Go, uint32(c.number(0)))
	if err != nil {
		return nil, c.unreachable(err)
	}
	if b == nil {
		c.warn("PID %d is not a PostgreSQL backend process", c.number(0))
		return nil, nil
	}
	me, other := c.roleNamed(c.q.Session.User), c.roleNamed(b.User)
	super := me.ok() && me.bool("rolsuper")
	switch {
	case super:
	case other.ok() && other.bool("rolsuper") && end:
		return nil, sqlerr.New(sqlerr.InsufficientPrivilege, "must be a superuser to terminate superuser process")
	case other.ok() && other.bool("rolsuper"):
		return nil, sqlerr.New(sqlerr.InsufficientPrivilege, "must be a superuser to cancel superuser query")
	case me.ok() && other.ok() && privilege.Inherits(c.view, schema.ObjectID(me.oid("oid")), schema.ObjectID(other.oid("oid"))):
	case me.ok() && privilege.Inherits(c.view, schema.ObjectID(me.oid("oid")), schema.SignalBackend):
	case end:
		return nil, sqlerr.New(sqlerr.InsufficientPrivilege, "must be a member of the role whose process is being terminated or member of pg_signal_backend")
	default:
		return nil, sqlerr.New(sqlerr.InsufficientPrivilege, "must be a member of the role whose query is being canceled or member of pg_signal_backend")
	}
	if err := c.monitor.Interrupt(c.q.Go, b, end); err != nil {
		return nil, c.unreachable(err)
	}
	return b, nil
}

func (c *call) cancelBackend() (vector.Datum, error) {
	b, err := c.interrupt(false)
	return vector.BoolDatum(b != nil), err
}

// terminateBackend is pg_terminate_backend, which may wait for the session's end.
func (c *call) terminateBackend() (vector.Datum, error) {
	wait := c.number(1)
	if wait < 0 {
		return vector.NullDatum, sqlerr.New(sqlerr.NumericValueOutOfRange, "\"timeout\" must not be negative")
	}
	b, err := c.interrupt(true)
	if b == nil || err != nil {
		return vector.BoolDatum(false), err
	}
	for end := time.Now().Add(time.Duration(wait) * time.Millisecond); wait > 0; {
		now, err := c.monitor.Find(c.q.Go, b.PID)
		if err != nil {
			return vector.NullDatum, c.unreachable(err)
		}
		if now == nil || !now.Start.Equal(b.Start) {
			break
		}
		if err := c.q.Check(); err != nil {
			return vector.NullDatum, err
		}
		if time.Now().After(end) {
			unit := "milliseconds"
			if wait == 1 {
				unit = "millisecond"
			}
			c.warn("backend with PID %d did not terminate within %d %s", b.PID, wait, unit)
			return vector.BoolDatum(false), nil
		}
		time.Sleep(5 * time.Millisecond)
	}
	return vector.BoolDatum(true), nil
}

// reloadConfiguration is pg_reload_conf, for all nodes. As in PostgreSQL, a bad file does not make it fail.
func (c *call) reloadConfiguration() (vector.Datum, error) {
	if err := c.checkOperator(); err != nil {
		return vector.NullDatum, err
	}
	for _, failure := range c.monitor.Reload(c.q.Go, monitor.ReloadRequest{Files: true}) {
		c.warn("could not reload the configuration of %v", failure)
	}
	return vector.BoolDatum(true), nil
}

func (r *Reader) warn(format string, args ...any) {
	if r.q.Notice != nil {
		w := sqlerr.New(sqlerr.Warning, format, args...)
		w.Severity = "WARNING"
		r.q.Notice(w)
	}
}
