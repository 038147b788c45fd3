package background

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
)

// Job describes background work. Name, Class and Run are required.
type Job struct {
	// Name identifies the job to operators, so it must not change between releases.
	Name  string
	Class admission.Class
	// Every is about the time from the start of one run to the start of the next. The first run
	// begins with the registration. If Every is 0, the job runs only after a wake-up.
	Every time.Duration
	// Wake has capacity 1. Signal on it asks for a run.
	Wake chan struct{}
	// Watch is an alternative to Wake. It blocks until there may be new work, and is then called again,
	// concurrently with Run. An error ends the calls. It must return one when its context ends.
	Watch func(context.Context) error
	// Delay postpones the first run and each run after a wake-up, so that work can accumulate.
	Delay time.Duration
	// Retry is the pause after a failure. The default is Every, or a second if that is 0.
	Retry time.Duration
	// DutyCycle, if not 0, bounds the share of the time that the job spends on a step whose cost grows with
	// the data. Run skips that step while IsResting, and reports its duration with Charge.
	DutyCycle float64
	// Debt says how far the job is behind: 0 means not at all, and 1 that users suffer. It is called
	// concurrently with Run, and must be quick.
	Debt func() float64
	// Task replaces the job's own task, for work that a library does in its goroutines.
	Task *admission.Task
	// Run does the work that is due. If it returns more and no error, the next run follows at once.
	Run func(context.Context) (more bool, err error)
}

// Step makes a Job.Run of a function that does all due work in one call.
func Step(f func(context.Context) error) func(context.Context) (bool, error) {
	return func(ctx context.Context) (bool, error) { return false, f(ctx) }
}

// Do is Step for a function that returns no error.
func Do(f func(context.Context)) func(context.Context) (bool, error) {
	return func(ctx context.Context) (bool, error) {
		f(ctx)
		return false, nil
	}
}

// Signal wakes the receiver of a channel with room for one signal, such as a job's Wake. It never blocks,
// because a signal that is already pending has the same effect.
func Signal(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// run is one call of Job.Run. The call's context carries it.
type run struct {
	isRequested, isAwaited bool
	shouldStop             atomic.Bool
	// heldUntil is the end of the last hold that has met the run, or nil.
	heldUntil atomic.Pointer[time.Time]
	// againIn is the argument of RunAgainIn.
	againIn time.Duration
	// isResting is the result of IsResting, and charged the sum of the durations given to Charge.
	isResting bool
	charged   atomic.Int64

	// The Registry's mutex guards the remaining fields.
	began    time.Time
	hasEnded bool
	err      error
}

type runKey struct{}

func runOf(ctx context.Context) *run {
	if r, ok := ctx.Value(runKey{}).(*run); ok {
		return r
	}
	return &run{}
}

// IsRequested reports whether Registry.Run has asked for the current run. The job should then not wait for
// data to become idle. It must still keep everything that a reader may need.
func IsRequested(ctx context.Context) bool { return runOf(ctx).isRequested }

// IsAwaited reports whether Registry.Run or Registry.AwaitIdle waits for the current run. A job that
// looks for work only in some of its runs must look in this one.
func IsAwaited(ctx context.Context) bool { return runOf(ctx).isAwaited }

// ShouldStop reports whether ctx has ended, or a hold waits for the end of the current run. A job with
// long runs checks it between its steps. The job runs again when the hold ends.
func ShouldStop(ctx context.Context) bool { return ctx.Err() != nil || runOf(ctx).shouldStop.Load() }

// IsHeld is like ShouldStop, but turns false again when the hold ends. It is for a job that starts tasks
// during its run, so that one long task does not keep the others waiting after a release.
func IsHeld(ctx context.Context) bool {
	until := runOf(ctx).heldUntil.Load()
	return ctx.Err() != nil || until != nil && time.Now().Before(*until)
}

type callerKey struct{}

// WithCaller marks the work of ctx as a part of a job's run. The methods of Registry do not wait for
// that job, whose run cannot end before they return.
func WithCaller(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, callerKey{}, name)
}

// Caller returns the name of the job on whose behalf ctx works, or "". Job.Run gets such a context.
func Caller(ctx context.Context) string {
	name, _ := ctx.Value(callerKey{}).(string)
	return name
}

// RunAgainIn sets the pause after the current run, in place of Job.Every. Only Run's goroutine may call it.
func RunAgainIn(ctx context.Context, pause time.Duration) { runOf(ctx).againIn = pause }

// IsResting reports whether the job has used up its Job.DutyCycle, and must skip its costly step. Another
// run follows when the rest ends. A run that a caller waits for never rests.
func IsResting(ctx context.Context) bool { return runOf(ctx).isResting }

// Charge counts the duration of a costly step towards the Job.DutyCycle of the current run.
func Charge(ctx context.Context, took time.Duration) { runOf(ctx).charged.Add(int64(took)) }
