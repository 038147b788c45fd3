package syscat

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const workColumns = "node_id int4, name text, class text, state text, waiting_for text, held_until timestamptz, debt float8, " +
	"time_worked interval, time_waited interval, runs int8, failures int8, last_success timestamptz, last_failure timestamptz, last_error text"

// maxWorkWait bounds the intervals of hold_work and await_idle.
const maxWorkWait = 366 * 24 * time.Hour

// workRows are the rows of fasti.background_work. Every role may read them, because /metrics serves the same
// figures without a login. Errors may name tables and files, so only the members of pg_read_all_stats see those.
func (r *Reader) workRows(e *emitter) error {
	nodes, silent := r.monitor.Work(r.q.Go)
	r.warnOfSilent(silent)
	seesErrors := r.watches("")
	instant := func(t time.Time) vector.Datum { return orNull(t.IsZero(), timestamp(t)) }
	interval := func(d time.Duration) vector.Datum {
		return policy.IntervalDatum(schema.Interval{Micros: d.Microseconds()})
	}
	for _, n := range nodes {
		for _, j := range n.Jobs {
			heldUntil := instant(j.HeldUntil)
			if time.Until(j.HeldUntil) > 2*maxWorkWait {
				heldUntil = vector.IntDatum(math.MaxInt64) // infinity, for --hold-work
			}
			e.add(number(n.Node), text(j.Name), text(j.Class), text(j.State), orNull(j.WaitingFor == "", text(j.WaitingFor)), heldUntil,
				vector.FloatDatum(j.Debt), interval(j.Worked), interval(j.Waited), number(j.Runs), number(j.Failures),
				instant(j.LastSuccess), instant(j.LastErrorAt), orNull(j.LastError == "" || !seesErrors, text(j.LastError)))
		}
	}
	return nil
}

// controlWork is hold_work, run_work and await_idle. A rollback does not undo them.
func (c *call) controlWork() (vector.Datum, error) {
	if err := c.checkOperator(); err != nil {
		return vector.NullDatum, err
	}
	if c.sig.Name == "run_work" {
		return text(""), c.workError(c.monitor.RunWork(c.q.Go, c.text(0)))
	}
	// The sum is a float, because the parts of an interval could overflow an integer.
	iv := vector.IntervalOf(c.args[len(c.args)-1].W)
	seconds := float64((int64(iv.Months)*30+int64(iv.Days))*24*60*60) + float64(iv.Micros)/1e6
	if seconds < 0 || seconds > maxWorkWait.Seconds() {
		return vector.NullDatum, sqlerr.New(sqlerr.InvalidParameterValue, "the interval of %s must be between 0 and 1 year", c.sig.Name)
	}
	length := time.Duration(seconds * float64(time.Second))
	if c.sig.Name == "hold_work" {
		return text(""), c.workError(c.monitor.HoldWork(c.q.Go, c.text(0), length))
	}
	return text(""), c.workError(c.monitor.AwaitIdle(c.q.Go, length))
}

func (c *call) workError(err error) error {
	const hint = "The view fasti.background_work lists the jobs."
	silent, isSilent := errors.AsType[*monitor.NodeError](err)
	switch {
	case err != nil && c.q.Go.Err() != nil:
		return context.Cause(c.q.Go)
	case errors.Is(err, background.ErrUnknown):
		return sqlerr.New(sqlerr.UndefinedObject, "background job \"%s\" does not exist", c.text(0)).WithHint(hint)
	case errors.Is(err, background.ErrVital):
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "background job \"%s\" is vital and cannot be held", c.text(0))
	case errors.Is(err, monitor.ErrBusy):
		return sqlerr.New(sqlerr.QueryCanceled, "await_idle timed out: %v", err).WithHint(hint)
	case errors.Is(err, monitor.ErrRunFailed):
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "%v", err)
	case isSilent:
		return sqlerr.New(sqlerr.CannotConnectNow, "node %d does not answer", silent.Node).WithHint("The call has had its effect on the other nodes.")
	}
	return err
}
