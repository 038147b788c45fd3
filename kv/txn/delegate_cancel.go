package txn

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
)

// The stream of a delegated write carries the only copy of its result, and the site commits without
// waiting for the coordinator. So a cancellation must not end the stream while the result may be on
// its way. The coordinator first asks the group to record an abort, and the first decision stands:
//
//   - If the abort wins, the coordinator ends the stream, which stops the statement at its site.
//   - If the commit has won, the site has sent the result already, and the coordinator reads it.
//   - If the group no longer has records as old as the statement, only the site can tell the
//     outcome, and the coordinator waits for its reply.
//
// Once the coordinator has the result, or has predicted it, a cancellation ends the stream at once.
// Commit then learns the outcome from the group.

// These are the causes with which a cancellation ends the stream before the result has arrived.
var (
	errAbortWon   = errors.New("the group has recorded the abort")
	errSiteSilent = errors.New("the leader has not answered in time")
)

// The states of a siteStream. Only streamAwaitsResult is ever left.
const (
	streamAwaitsResult = iota
	// streamHasResult means that a cancellation may end the stream.
	streamHasResult
	// streamMustFinish means that the abort has come too late, so the site's replies count.
	streamMustFinish
)

// siteStream is the coordinator's end of a delegated statement's stream.
type siteStream struct {
	// Stream is nil if it could not be opened.
	wire.Stream
	ctx     context.Context
	cancel  context.CancelCauseFunc
	watcher route.Watcher

	// parent, unhook and state are used only if the stream outlasts a cancellation.
	parent uncancelled
	unhook func() bool
	state  atomic.Int32
}

// uncancelled is like context.WithoutCancel, but needs no allocation as a field of a struct.
type uncancelled struct{ context.Context }

func (*uncancelled) Deadline() (time.Time, bool) { return time.Time{}, false }
func (*uncancelled) Done() <-chan struct{}       { return nil }
func (*uncancelled) Err() error                  { return nil }

// openStream sends the statement. With protectsResult, the end of ctx calls interrupt instead of
// ending the stream. The caller must call closeStream, also after an error.
func (d *delegation) openStream(ctx context.Context, s *siteStream, job []byte, protectsResult bool) (err error) {
	parent := ctx
	if protectsResult {
		s.parent = uncancelled{ctx}
		parent = &s.parent
	}
	s.ctx, s.cancel = context.WithCancelCause(wire.Brief(parent))
	s.watcher.Start(s.ctx, d.p.group, d.node, s.cancel)
	if d.stream = s; protectsResult {
		s.unhook = context.AfterFunc(ctx, func() { d.interrupt(s) })
	}
	s.Stream, err = d.p.t.db.Network().Stream(s.ctx, d.node, methodDelegate, d.request(job))
	return err
}

func (d *delegation) closeStream() {
	s := d.stream
	if s == nil {
		return
	}
	if s.unhook != nil {
		s.unhook()
	}
	if s.Stream != nil {
		s.Close()
	}
	s.watcher.Stop()
	s.cancel(nil)
	d.stream = nil
}

// noteResult records that the result has arrived. If the statement is cancelled and its abort is
// still pending, it ends the stream, because the abort would wait behind a commit that is blocked.
func (d *delegation) noteResult(ctx context.Context) {
	d.hasResult = true
	if d.stream.state.CompareAndSwap(streamAwaitsResult, streamHasResult) && ctx.Err() != nil {
		d.closeStream()
		d.lost = context.Cause(ctx)
	}
}

// interrupt ends the stream of a cancelled statement as soon as that cannot lose a result, and after
// learnTimeout at the latest. It runs on its own goroutine, so it reads only constant fields of d.
func (d *delegation) interrupt(s *siteStream) {
	if s.state.Load() == streamHasResult {
		s.cancel(nil)
		return
	}
	t := d.p.t
	ctx, cancel := context.WithTimeout(t.db.halted, learnTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { s.cancel(errSiteSilent) })()
	for s.ctx.Err() == nil {
		o, err := t.abortDoubted(ctx, d.p.group, d.attempt)
		switch {
		case err == nil && !o.Committed:
			s.cancel(errAbortWon)
		case err == nil || errors.Is(err, replica.ErrExpired):
			s.state.CompareAndSwap(streamAwaitsResult, streamMustFinish)
			<-s.ctx.Done()
		default:
			select {
			case <-time.After(learnPause):
			case <-s.ctx.Done():
			}
		}
	}
}
