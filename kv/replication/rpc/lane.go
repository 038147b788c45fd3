package rpc

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"google.golang.org/grpc"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/meta/tick"
)

const (
	// laneBytes bounds what waits for a stream: raft has 8 MiB of a group's log on the way,
	// and a node has 8 groups by default. What long rows make more of it is refused, and sent again.
	laneBytes = 64 << 20
	// letterCost is what a message and each of its entries count besides their data.
	letterCost = 128
)

// lane is one stream of messages to a node, and what waits for it.
type lane struct {
	r      *remote
	method string
	wake   chan struct{} // of capacity 1: letters is not empty any more

	mu      sync.Mutex
	open    bool // a stream takes what waits; else nothing does
	letters []letter
	bytes   int // cost of letters
}

func newLane(r *remote, method string) *lane {
	return &lane{r: r, method: method, wake: make(chan struct{}, 1)}
}

func (l letter) cost() int {
	n := letterCost
	for _, e := range l.m.GetEntries() {
		n += letterCost + len(e.GetData())
	}
	return n
}

// push reports whether the message is on its way.
func (l *lane) push(m letter) bool {
	n := m.cost()
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.open || l.bytes+n > laneBytes {
		return false
	}
	l.bytes += n
	l.letters = append(l.letters, m)
	if len(l.letters) == 1 {
		background.Signal(l.wake)
	}
	return true
}

// take moves the messages of the next frame into f; none if nothing waits.
func (l *lane) take(f frame) frame {
	f = f[:0]
	l.mu.Lock()
	defer l.mu.Unlock()
	size := 0
	for _, m := range l.letters {
		if size >= frameTarget {
			break
		}
		size += m.cost()
		f = append(f, m)
	}
	l.bytes -= size
	rest := copy(l.letters, l.letters[len(f):])
	clear(l.letters[rest:])
	l.letters = l.letters[:rest]
	return f
}

func (l *lane) isOpen() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.open
}

func (l *lane) setOpen(open bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.open, l.letters, l.bytes = open, nil, 0
}

// run keeps a stream open until ctx ends.
func (l *lane) run(ctx context.Context) {
	last, wait := "", time.Duration(0)
	for {
		opened, err := l.stream(ctx)
		if ctx.Err() != nil {
			return
		}
		if opened {
			last, wait = "", 0 // a connection that breaks should not cost an election
		}
		if s := err.Error(); s != last && l.method == methodUrgent { // the same again is no news
			l.r.p.opts.Logger.Warn("failed to reach a node", slog.Int("node", int(l.r.id)), slog.String("error", s))
			last = s
		}
		wait = min(2*wait+10*time.Millisecond, redialMax)
		if tick.Sleep(ctx, wait) != nil {
			return
		}
	}
}

// stream sends what comes until the stream ends; opened says that there was one.
func (l *lane) stream(ctx context.Context) (opened bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var helpers sync.WaitGroup
	defer func() { cancel(nil); helpers.Wait() }()
	st, err := l.connect(ctx)
	if err != nil {
		return false, err
	}
	helpers.Go(func() { cancel(st.RecvMsg(&frame{})) }) // nothing comes but the end
	l.setOpen(true)
	defer l.setOpen(false)
	if r := l.r; l.method == methodUrgent {
		r.p.opts.Logger.Info("node is reachable", slog.Int("node", int(r.id)))
		// Direct connections have no pings. They end with this stream, whose pings detect a dead or frozen node.
		r.p.wg.Go(func() { r.direct.run(ctx) })
		helpers.Go(func() { r.log.run(ctx) })
	}
	var f frame
	for {
		select {
		case <-l.wake:
		case <-ctx.Done():
			return true, context.Cause(ctx)
		}
		for f = l.take(f); len(f) > 0; f = l.take(f) {
			if err := st.SendMsg(&f); err != nil {
				<-ctx.Done() // the receiving side knows why
				return true, context.Cause(ctx)
			}
			clear(f)
		}
	}
}

// connect opens the lane's stream, which ends with ctx.
func (l *lane) connect(ctx context.Context) (packetStream, error) {
	if l.method == methodLog && l.r.p.opts.DialDirect != nil {
		// This fails for a node of an earlier release.
		if st, err := l.r.dialLog(ctx); err == nil {
			return st, nil
		}
	}
	return l.r.open(ctx, l.method, grpc.WaitForReady(true))
}
