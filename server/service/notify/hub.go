package notify

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
)

// ErrUnavailable means that the manager could not be reached in time.
var ErrUnavailable = errors.New("the node that distributes notifications cannot be reached")

// Options configures a Hub. All fields are required.
type Options struct {
	Self schema.NodeID
	// Network reaches other nodes, and Mux receives their calls.
	Network wire.Network
	Mux     *wire.Mux
	// Manager returns the node that is believed to be the manager. It is called several times a
	// second, and should only ask other nodes if refresh is set.
	Manager func(ctx context.Context, refresh bool) (schema.NodeID, error)
	// Confirm returns nil if this node led the system group in a term at some moment during the call.
	Confirm func(ctx context.Context, term uint64) error
	// Dead reports whether a node's coordinator of an epoch has died.
	Dead func(node schema.NodeID, epoch uint64) bool
	// SharesTurns reports whether every node that may be the manager keeps the turns of commits; see order.go.
	SharesTurns func() bool
}

// Hub is a node's access to the notifications of the cluster.
type Hub struct {
	opts    Options
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup
	// broker is set while this node is the manager.
	broker atomic.Pointer[broker]
	// work wakes the goroutine that maintains the link.
	work chan struct{}
	// subscribing keeps the requests to listen and to unlisten in order. It is taken before mu.
	subscribing sync.Mutex
	// lastTurn is the number of the newest turn at the broker. turns are used instead until Options.SharesTurns.
	lastTurn atomic.Uint64
	turns    turns

	mu sync.Mutex
	// uplink is nil while the hub is not attached. attached is closed when it is set.
	uplink   *uplink
	attached chan struct{}
	// epoch is that of the coordinator that sends notifications, or 0.
	epoch uint64
	// lost is set until the broker has been told that notifications may be missing.
	lost bool
	// listeners has this node's listeners by channel.
	listeners map[string]map[*listener]struct{}
	// abandoned has the channels whose last listener on this node has left, until the broker knows.
	abandoned map[string]struct{}
	// catchesUp is the argument of KeepListeners, or nil.
	catchesUp func(channel string) bool
	// resubscribe is set from an interruption until the broker has heard of the listeners that stayed.
	resubscribe bool
	// giveUp disconnects those listeners if the hub stays detached. It is nil until a link has ended.
	giveUp *time.Timer
	// listened has the channels with a listener on any node.
	listened   map[string]struct{}
	watchers   map[*watcher]struct{}
	queueBytes int
	batches    uint64 // counts the batches that were queued
}

// NewHub returns the hub of a node. The caller closes it.
func NewHub(o Options) *Hub {
	h := &Hub{
		opts: o, work: make(chan struct{}, 1), attached: make(chan struct{}),
		listeners: map[string]map[*listener]struct{}{}, abandoned: map[string]struct{}{},
		listened: map[string]struct{}{}, watchers: map[*watcher]struct{}{},
	}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.running.Go(h.keepAttached)
	return h
}

// Close detaches the hub and waits for its goroutines.
func (h *Hub) Close() {
	h.cancel()
	h.running.Wait()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.giveUp != nil {
		h.giveUp.Stop()
	}
}

// KeepListeners names the channels whose publisher repeats, after each LISTEN, what a listener may
// have missed. catchesUp is called with the hub's lock held, so it must not block.
func (h *Hub) KeepListeners(catchesUp func(channel string) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.catchesUp = catchesUp
}

// Publish sends notifications that belong to no transaction, and returns when the manager has
// ordered them. After a failure of the network, a listener may get them twice. If Publish cannot
// reach the manager within some seconds it returns ErrUnavailable, and all listeners are
// disconnected or catch up as soon as possible, so the caller need not try again.
//
// The caller keeps to MaxChannel and MaxPayload, and to a few MiB in one call.
func (h *Hub) Publish(notifications ...Notification) error {
	return h.publish(0, 0, slices.Clone(notifications))
}

// publish sends notifications over one link after another until the broker has taken them. It has
// no context because canceling a statement must not lose the notifications of its commit.
func (h *Hub) publish(epoch, turn uint64, notifications []Notification) error {
	q := request{epoch: epoch, turn: turn, kind: kindNotify, notifications: notifications}
	for deadline := time.Now().Add(retryFor); ; {
		u, err := h.awaitUplink(h.ctx, deadline)
		if err != nil {
			h.reportLoss()
			return ErrUnavailable
		}
		if h.call(u, q) {
			return nil
		}
	}
}

// reportLoss disconnects all listeners of the cluster as soon as the manager can be reached.
func (h *Hub) reportLoss() {
	h.mu.Lock()
	h.lost = true
	h.mu.Unlock()
	background.Signal(h.work)
}

// declare tells the broker, once for each link, that a coordinator sends notifications. Unless turn is 0,
// the same request takes that turn. declare returns the link that it has used.
func (h *Hub) declare(ctx context.Context, epoch, turn uint64) (*uplink, error) {
	h.mu.Lock()
	h.epoch = epoch
	h.mu.Unlock()
	for deadline := time.Now().Add(retryFor); ; {
		u, err := h.awaitUplink(ctx, deadline)
		if err != nil {
			return nil, err
		}
		if u.declared.Load() == epoch && turn == 0 || h.call(u, request{epoch: epoch, turn: turn, kind: kindDeclare}) {
			u.declared.Store(epoch)
			return u, nil
		}
	}
}

// Retire withdraws the declaration of the node's coordinator, so that its end disconnects no
// listener on other nodes. The coordinator calls it after its last session has ended.
func (h *Hub) Retire(ctx context.Context) {
	h.mu.Lock()
	u, withdraw := h.uplink, h.epoch != 0 && !h.lost
	h.epoch = 0
	h.mu.Unlock()
	if u == nil || !withdraw {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	defer context.AfterFunc(ctx, u.cancel)()
	u.declared.Store(0)
	h.call(u, request{message: message{kind: kindDeclare}})
}

// apply handles an event from the broker. The caller holds mu.
func (h *Hub) apply(m message) {
	switch m.kind {
	case kindNotify:
		h.enqueue(m)
	case kindListen:
		for _, channel := range m.channels {
			h.listened[channel] = struct{}{}
			h.tellWatchers(channel)
		}
	case kindUnlisten:
		for _, channel := range m.channels {
			delete(h.listened, channel)
			h.tellWatchers(channel)
		}
	case kindReset:
		h.interrupt("A transaction may have committed without sending its notifications.")
	case kindDeclare, kindGiveUp: // only nodes send them
	}
}
