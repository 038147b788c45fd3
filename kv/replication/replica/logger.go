package replica

import (
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"

	"go.etcd.io/raft/v3"
)

// raftLogger passes raft's words on; its Info is our Debug. Fatal and Panic must not
// return, because raft's state is not to be trusted any more; see raftFailure.
type raftLogger struct{ l *slog.Logger }

var _ raft.Logger = raftLogger{}

func (r raftLogger) Debug(...any)                {}
func (r raftLogger) Debugf(string, ...any)       {}
func (r raftLogger) Info(v ...any)               { r.l.Debug("raft", "message", fmt.Sprint(v...)) }
func (r raftLogger) Infof(f string, v ...any)    { r.l.Debug("raft", "message", lazyf{f, v}) }
func (r raftLogger) Warning(v ...any)            { r.l.Warn("raft", "message", fmt.Sprint(v...)) }
func (r raftLogger) Warningf(f string, v ...any) { r.l.Warn("raft", "message", lazyf{f, v}) }
func (r raftLogger) Error(v ...any)              { r.l.Error("raft", "message", fmt.Sprint(v...)) }
func (r raftLogger) Errorf(f string, v ...any)   { r.l.Error("raft", "message", lazyf{f, v}) }
func (r raftLogger) Fatal(v ...any)              { panic(errors.New("raft: " + fmt.Sprint(v...))) }
func (r raftLogger) Fatalf(f string, v ...any)   { panic(fmt.Errorf("raft: "+f, v...)) }
func (r raftLogger) Panic(v ...any)              { panic(errors.New("raft: " + fmt.Sprint(v...))) }
func (r raftLogger) Panicf(f string, v ...any)   { panic(fmt.Errorf("raft: "+f, v...)) }

// raftFailure converts a panic of the raft library into an error that stops the Host. The library
// panics with an error when it cannot read its log, and through raftLogger when the log contradicts
// what other replicas know. Any other panic is a bug of ours, and continues.
func raftFailure(p any) error {
	err, isError := p.(error)
	if _, isBug := p.(runtime.Error); isBug || !isError {
		panic(p)
	}
	return fmt.Errorf("%w\n%s", err, debug.Stack())
}

// lazyf is a message that is formatted when it is written.
type lazyf struct {
	format string
	args   []any
}

// LogValue implements slog.LogValuer.
func (l lazyf) LogValue() slog.Value { return slog.StringValue(fmt.Sprintf(l.format, l.args...)) }
