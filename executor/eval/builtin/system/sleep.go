package system

import (
	"math"
	"time"

	"github.com/dejaq/fasti/executor/eval/builtin/datetime"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/tick"
)

// sleep is pg_sleep of seconds.
func sleep(e *kernel.Env, _ *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	m := kernel.Mask(args[0])
	for _, i := range rows.Selection() {
		if err := wait(e, args[0].F64[int(i)&m]); err != nil {
			return err
		}
	}
	return nil
}

// sleepFor is pg_sleep_for: until the session's clock shows the time that is an
// interval from now. Errors: 22008.
func sleepFor(e *kernel.Env, _ *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for _, i := range rows.Selection() {
		now := datetime.Micros(time.Now())
		until, err := datetime.ShiftTimestamp(now, vector.IntervalOf(args[0].Word(int(i))), e.SessionZone())
		if err != nil {
			return err
		}
		if err := wait(e, float64(until-now)/1e6); err != nil {
			return err
		}
	}
	return nil
}

// sleepUntil is pg_sleep_until.
func sleepUntil(e *kernel.Env, _ *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	m := kernel.Mask(args[0])
	for _, i := range rows.Selection() {
		seconds := math.Inf(1)
		switch us := args[0].I64[int(i)&m]; us {
		case vector.TimeInfinity:
		case vector.TimeNegInfinity:
			seconds = 0
		default:
			seconds = float64(us-datetime.Micros(time.Now())) / 1e6
		}
		if err := wait(e, seconds); err != nil {
			return err
		}
	}
	return nil
}

// wait waits until the seconds are over, for ever when they are infinite and not
// when they are negative or no number. Errors: that of a statement cancelled
// meanwhile.
func wait(e *kernel.Env, seconds float64) error {
	if err := e.Q.Check(); err != nil {
		return err
	}
	if !(seconds > 0) {
		return nil
	}
	d := time.Duration(math.MaxInt64) // 292 years
	if seconds < d.Seconds() {
		d = time.Duration(math.Ceil(seconds * float64(time.Second)))
	}
	admission.StepAside(e.Q.Go)
	if tick.Sleep(e.Q.Go, d) != nil {
		return e.Q.Cause()
	}
	return nil
}
