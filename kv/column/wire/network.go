package wire

import (
	"context"
	"fmt"
	"sync"

	"github.com/dejaq/fasti/meta/schema"
)

// MaxMessage is the largest request, response or stream message, in bytes.
const MaxMessage = 1 << 30

// Network reaches the handlers of nodes. Its methods are safe for concurrent use. When the
// caller's context ends, so does the handler's, and the error wraps both ErrBroken and the cause.
type Network interface {
	// Call sends a request to a Handler and returns its response, which the caller owns.
	Call(ctx context.Context, node schema.NodeID, method string, request []byte) ([]byte, error)
	// Stream sends a request to a StreamHandler. The stream ends with ctx, and must be closed.
	Stream(ctx context.Context, node schema.NodeID, method string, request []byte) (Stream, error)
}

// Pipe carries the messages of a stream. It belongs to one goroutine at a time.
type Pipe interface {
	// Send blocks while the other side is too far behind. It does not keep message.
	Send(message []byte) error
	// Recv returns the next message, which the caller owns. On the calling side it returns io.EOF
	// after the handler has returned nil, and otherwise one of the errors of Network.Call.
	Recv() ([]byte, error)
}

// Stream is the calling side of a stream.
type Stream interface {
	Pipe
	// Close ends the stream, and cancels the handler if it still runs.
	Close()
}

// Handler answers a call. It owns request.
type Handler func(ctx context.Context, request []byte) ([]byte, error)

// StreamHandler serves a stream. It owns request.
type StreamHandler func(ctx context.Context, request []byte, pipe Pipe) error

// Mux holds the handlers of a node. The zero value has none. It is safe for concurrent use.
type Mux struct {
	mu      sync.RWMutex
	methods map[string]*method
}

type method struct {
	serve func(ctx context.Context, request []byte, pipe Pipe) ([]byte, error)
	// removed ends when the handler is removed, which cancels the calls that running counts.
	removed context.Context
	running sync.WaitGroup
}

// Handle registers a handler, replacing any other of that name. The returned function removes it,
// cancels its running calls and waits for them.
func (m *Mux) Handle(name string, h Handler) (remove func()) {
	return m.add(name, func(ctx context.Context, request []byte, _ Pipe) ([]byte, error) { return h(ctx, request) })
}

// HandleStream is Handle for a stream.
func (m *Mux) HandleStream(name string, h StreamHandler) (remove func()) {
	return m.add(name, func(ctx context.Context, request []byte, pipe Pipe) ([]byte, error) {
		return nil, h(ctx, request, pipe)
	})
}

// HandleExchange is HandleStream for a handler that returns the last message of its stream, or nil. That
// message travels together with the end of the stream, which saves a packet.
func (m *Mux) HandleExchange(name string, h func(ctx context.Context, request []byte, pipe Pipe) ([]byte, error)) (remove func()) {
	return m.add(name, h)
}

// HangUp ends the call of a handler that is blocked in its pipe, because the caller's process is frozen. Any
// goroutine may call it. It does nothing on a transport within one process.
func HangUp(pipe Pipe) {
	if p, ok := pipe.(interface{ HangUp() }); ok {
		p.HangUp()
	}
}

// HoldNext says that nobody needs the next message of a handler before the one after it, unless this process ends.
// A transport may then send both together, which saves waking the caller. It may lose the first if the machine fails.
func HoldNext(pipe Pipe) {
	if p, ok := pipe.(interface{ HoldNext() }); ok {
		p.HoldNext()
	}
}

type briefKey struct{}

// Brief returns a context for a stream that is as short as a call. The transport may then give it a
// connection that is faster, but that it cannot spare for long.
func Brief(ctx context.Context) context.Context { return context.WithValue(ctx, briefKey{}, true) }

// IsBrief reports whether a context comes from Brief.
func IsBrief(ctx context.Context) bool { return ctx.Value(briefKey{}) != nil }

type callerWatchKey struct{}

// WithCallerWatch returns a context for handlers in which WatchCaller calls watch. It is for a transport
// that is otherwise slow to notice that a caller has hung up.
func WithCallerWatch(ctx context.Context, watch func()) context.Context {
	return context.WithValue(ctx, callerWatchKey{}, watch)
}

// WatchCaller asks the transport to end the context of a handler promptly if its caller hangs up. A
// handler calls it before a wait that must not outlast its caller. It does nothing in other contexts.
func WatchCaller(ctx context.Context) {
	if watch, ok := ctx.Value(callerWatchKey{}).(func()); ok {
		watch()
	}
}

func (m *Mux) add(name string, serve func(context.Context, []byte, Pipe) ([]byte, error)) (remove func()) {
	removed, cancel := context.WithCancel(context.Background())
	entry := &method{serve: serve, removed: removed}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.methods == nil {
		m.methods = map[string]*method{}
	}
	m.methods[name] = entry
	return func() {
		m.mu.Lock()
		if m.methods[name] == entry {
			delete(m.methods, name)
		}
		m.mu.Unlock()
		cancel()
		entry.running.Wait()
	}
}

// Serve runs a handler on behalf of a transport. hangUp must end the call at once, so that a
// handler that is blocked in pipe returns; Serve calls it if the handler is removed meanwhile.
// The error is ErrUnreachable if there is no such handler, and otherwise a *Failure.
func (m *Mux) Serve(ctx context.Context, name string, request []byte, pipe Pipe, hangUp func()) ([]byte, error) {
	m.mu.RLock()
	entry := m.methods[name]
	if entry != nil {
		entry.running.Add(1)
	}
	m.mu.RUnlock()
	if entry == nil {
		return nil, fmt.Errorf("%w: it does not serve %s now", ErrUnreachable, name)
	}
	defer entry.running.Done()
	defer context.AfterFunc(entry.removed, hangUp)()
	response, err := entry.serve(ctx, request, pipe)
	if err != nil {
		return nil, FailureOf(err)
	}
	return response, nil
}

// WithSelf returns a Network that reaches the node self through its Mux, and other nodes through
// others. If others is nil, they are unreachable.
func WithSelf(self schema.NodeID, mux *Mux, others Network) Network {
	return &withSelf{self, Loopback(func(node schema.NodeID) *Mux {
		if node == self {
			return mux
		}
		return nil
	}), others}
}

type withSelf struct {
	self   schema.NodeID
	local  Loopback
	others Network
}

func (n *withSelf) to(node schema.NodeID) Network {
	if node == n.self || n.others == nil {
		return n.local
	}
	return n.others
}

func (n *withSelf) Call(ctx context.Context, node schema.NodeID, method string, request []byte) ([]byte, error) {
	return n.to(node).Call(ctx, node, method, request)
}

func (n *withSelf) Stream(ctx context.Context, node schema.NodeID, method string, request []byte) (Stream, error) {
	return n.to(node).Stream(ctx, node, method, request)
}
