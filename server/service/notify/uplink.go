package notify

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

const (
	// checkEvery is how often a hub looks for a new manager, and the broker for dead coordinators.
	checkEvery = 200 * time.Millisecond
	// retryFor is how long a caller waits for a link. It covers an election and the manager's start.
	retryFor = 10 * time.Second
	// callTimeout is how long the broker may take to answer before the link counts as broken.
	callTimeout = 10 * time.Second
)

// uplink is a hub's end of its connection to the broker.
type uplink struct {
	id      uint64
	manager schema.NodeID
	local   *broker // nil if the manager is another node
	ctx     context.Context
	cancel  context.CancelFunc
	// declared is the epoch that the broker is known to have for this link.
	declared atomic.Uint64

	// position counts the events that were applied. If advanced is not nil, the next event closes
	// it. The hub's lock guards both.
	position uint64
	advanced chan struct{}
}

// keepAttached opens one link after another until the hub closes.
func (h *Hub) keepAttached() {
	for {
		h.runUplink()
		select {
		case <-tick.After(checkEvery):
		case <-h.work:
		case <-h.ctx.Done():
			return
		}
	}
}

// runUplink opens a link and maintains it until it ends.
func (h *Hub) runUplink() {
	u := &uplink{id: rand.Uint64(), manager: h.opts.Self, local: h.broker.Load()}
	u.ctx, u.cancel = context.WithCancel(h.ctx)
	var receiver sync.WaitGroup
	defer receiver.Wait()
	defer h.endUplink(u)

	// Commits may be in flight, so a new manager has to learn of the declaration at once.
	h.mu.Lock()
	epoch := h.epoch
	h.mu.Unlock()
	u.declared.Store(epoch)

	if u.local != nil {
		l := &link{node: h.opts.Self, id: u.id, epoch: epoch, end: u.cancel, deliver: func(m message) { h.receive(u, m) }}
		if u.local.attach(l) != nil {
			return
		}
		defer u.local.detach(l)
	} else {
		var err error
		if u.manager, err = h.opts.Manager(u.ctx, true); err != nil || u.manager == h.opts.Self {
			return
		}
		receiver.Go(func() { h.receiveStream(u, epoch) })
	}

	for check := tick.After(checkEvery); ; {
		select {
		case <-u.ctx.Done():
			return
		case <-h.work:
		case <-check:
			check = tick.After(checkEvery)
			// The stream from a manager that is frozen or cut off does not end by itself.
			if u.local == nil {
				if manager, err := h.opts.Manager(u.ctx, false); err == nil && manager != u.manager {
					return
				}
			}
		}
		if u.local != h.broker.Load() {
			background.Signal(h.work) // this node has become the manager, so the next link can open at once
			return
		}
		h.sendPending(u)
	}
}

// receiveStream applies the events of a manager on another node until the link ends.
func (h *Hub) receiveStream(u *uplink, epoch uint64) {
	defer u.cancel()
	stream, err := h.opts.Network.Stream(u.ctx, u.manager, methodAttach, request{node: h.opts.Self, link: u.id, epoch: epoch}.encode())
	if err != nil {
		return
	}
	defer stream.Close()
	for {
		encoded, err := stream.Recv()
		if err != nil {
			return
		}
		events, err := decodeEvents(encoded)
		if err != nil {
			return
		}
		h.receive(u, events...)
	}
}

// receive applies events. The first event of a link shows that the broker has accepted it.
func (h *Hub) receive(u *uplink, events ...message) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if u.ctx.Err() != nil {
		return
	}
	if h.uplink == nil {
		h.uplink = u
		close(h.attached)
		if h.giveUp != nil {
			h.giveUp.Stop()
		}
	}
	for _, m := range events {
		h.apply(m)
		u.position++
	}
	if u.advanced != nil {
		close(u.advanced)
		u.advanced = nil
	}
}

// endUplink ends a link and interrupts this node's listeners. It may be called more than once.
func (h *Hub) endUplink(u *uplink) {
	u.cancel()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.uplink != u {
		return
	}
	h.uplink, h.attached = nil, make(chan struct{})
	const reason = "The connection to the node that distributes notifications has ended."
	h.interrupt(reason)
	// The clients of a node that stays cut off should go to another one instead of hearing nothing.
	h.giveUp = time.AfterFunc(retryFor, func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		if h.uplink == nil {
			h.disconnectAll(reason)
		}
	})
	clear(h.abandoned)
	for channel := range h.listened {
		h.tellWatchers(channel)
	}
	clear(h.listened)
}

// awaitUplink returns the current link. It returns ErrUnavailable after the deadline.
func (h *Hub) awaitUplink(ctx context.Context, deadline time.Time) (*uplink, error) {
	for time.Now().Before(deadline) {
		h.mu.Lock()
		u, attached := h.uplink, h.attached
		h.mu.Unlock()
		if u != nil {
			return u, nil
		}
		select {
		case <-attached:
		case <-time.After(time.Until(deadline)):
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-h.ctx.Done():
			return nil, ErrUnavailable
		}
	}
	return nil, ErrUnavailable
}

// call runs a request at the broker, and reports whether it succeeded. After a failure the two
// sides may disagree about the link's state, so call ends the link.
//
// It also waits for the events that the request has caused on this node. A session therefore gets
// its own notifications before ReadyForQuery, as in PostgreSQL.
func (h *Hub) call(u *uplink, q request) bool {
	q.node, q.link = h.opts.Self, u.id
	var err error
	if u.local != nil {
		_, err = u.local.execute(u.ctx, q)
	} else {
		err = h.callRemote(u, q)
	}
	if err != nil {
		h.endUplink(u)
	}
	return err == nil
}

func (h *Hub) callRemote(u *uplink, q request) error {
	ctx, cancel := context.WithTimeout(u.ctx, callTimeout)
	defer cancel()
	response, err := h.opts.Network.Call(ctx, u.manager, methodCall, q.encode())
	if err != nil {
		return err
	}
	r := wire.NewReader(response)
	position := r.Uint()
	if err := r.Done(); err != nil {
		return err
	}
	for {
		h.mu.Lock()
		if u.position >= position {
			h.mu.Unlock()
			return nil
		}
		if u.advanced == nil {
			u.advanced = make(chan struct{})
		}
		advanced := u.advanced
		h.mu.Unlock()
		select {
		case <-advanced:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// sendPending sends the requests that no session waits for.
func (h *Hub) sendPending(u *uplink) {
	h.mu.Lock()
	attached, lost, changed := h.uplink == u, h.lost, len(h.abandoned) > 0 || h.resubscribe
	h.lost = lost && !attached
	h.mu.Unlock()
	if attached && lost && !h.call(u, request{message: message{kind: kindReset}}) {
		h.reportLoss()
	}
	if !attached || !changed {
		return
	}
	h.subscribing.Lock()
	defer h.subscribing.Unlock()
	h.mu.Lock()
	abandoned := slices.Collect(maps.Keys(h.abandoned))
	clear(h.abandoned)
	var kept []string
	if h.resubscribe && h.uplink == u { // otherwise the next link has to do it
		kept, h.resubscribe = slices.Collect(maps.Keys(h.listeners)), false
	}
	h.mu.Unlock()
	for _, m := range []message{{kind: kindUnlisten, channels: abandoned}, {kind: kindListen, channels: kept}} {
		if len(m.channels) > 0 {
			h.call(u, request{message: m})
		}
	}
}
