package notify

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

// maxLinkBytes bounds the events that wait at the manager for one node.
const maxLinkBytes = 32 << 20

var errDetached = errors.New("notify: the node is not attached to this manager")

// broker orders and distributes the notifications of the cluster during one term of the manager.
type broker struct {
	// confirm returns nil if this node was still the manager at some moment during the call.
	confirm func(context.Context) error
	// self is this node. unconfirmed has a signal after its sessions have published without confirm.
	self        schema.NodeID
	unconfirmed chan struct{}
	// turns orders the commits of all nodes. Its lock is taken after mu.
	turns turns

	mu    sync.Mutex
	links map[schema.NodeID]*link // nil after close
	// listening counts, for each channel, the links that listen on it.
	listening map[string]int
}

// link is the broker's end of its connection to a hub. The broker's lock guards it.
type link struct {
	node schema.NodeID
	id   uint64
	// epoch is that of the coordinator that has declared to send notifications, or 0.
	epoch    uint64
	channels map[string]struct{}
	// turns are those that the node has taken and not used yet, by its numbers for them.
	turns map[uint64]*turn
	// position counts the events that were sent or queued.
	position uint64
	// end is called when the broker drops the link. It must not block.
	end func()
	// deliver takes the events of the manager's own hub. Other hubs have a queue instead.
	deliver     func(message)
	queue       []message
	queuedBytes int
	queued      chan struct{}
}

// Manage makes this node the broker during a term of the system group, until stop is called.
func (h *Hub) Manage(term uint64) (stop func()) {
	b := &broker{
		confirm: func(ctx context.Context) error { return h.opts.Confirm(ctx, term) },
		self:    h.opts.Self, unconfirmed: make(chan struct{}, 1),
		links: map[schema.NodeID]*link{}, listening: map[string]int{},
	}
	removeAttach := h.opts.Mux.HandleStream(methodAttach, b.serveLink)
	removeCall := h.opts.Mux.Handle(methodCall, b.serveCall)
	h.broker.Store(b)
	background.Signal(h.work)

	managing, end := context.WithCancel(h.ctx)
	var watcher sync.WaitGroup
	watcher.Go(func() { b.confirmAfterwards(managing, h.reportLoss) })
	watcher.Go(func() {
		for {
			select {
			case <-tick.After(checkEvery):
				b.noticeDeaths(h.opts.Dead)
			case <-managing.Done():
				return
			}
		}
	})
	return func() {
		h.broker.CompareAndSwap(b, nil)
		b.close() // nothing is published from now on
		end()
		watcher.Wait()
		removeAttach()
		removeCall()
	}
}

// confirmAfterwards confirms the term after the publications of this node's sessions, until ctx ends. If that
// fails, the listeners of a successor may have missed one.
func (b *broker) confirmAfterwards(ctx context.Context, reportLoss func()) {
	for {
		select {
		case <-b.unconfirmed:
			if b.confirm(ctx) != nil {
				reportLoss()
			}
		case <-ctx.Done():
			if len(b.unconfirmed) > 0 {
				reportLoss()
			}
			return
		}
	}
}

func (b *broker) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, l := range b.links {
		l.end()
		b.giveUpTurns(l)
	}
	b.links = nil
}

// attach adds a link in place of the node's previous one. Its first event lists the channels that
// have listeners.
func (b *broker) attach(l *link) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.links == nil {
		return errDetached
	}
	if old := b.links[l.node]; old != nil {
		b.drop(old)
	}
	l.channels, l.turns = map[string]struct{}{}, map[uint64]*turn{}
	b.links[l.node] = l
	b.send(l, message{kind: kindListen, channels: slices.Collect(maps.Keys(b.listening))})
	return nil
}

func (b *broker) detach(l *link) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.drop(l)
}

// drop ends a link, unless it has ended already. The caller holds mu.
func (b *broker) drop(l *link) {
	if b.links[l.node] != l {
		return
	}
	delete(b.links, l.node)
	l.queue = nil
	l.end()
	b.giveUpTurns(l)
	b.unlisten(l, slices.Collect(maps.Keys(l.channels)))
	if l.epoch != 0 {
		b.broadcast(message{kind: kindReset})
	}
}

// noticeDeaths disconnects all listeners if a coordinator has died after its declaration. Its link
// does not show that when its process is frozen or cut off.
func (b *broker) noticeDeaths(dead func(schema.NodeID, uint64) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, l := range b.links {
		if l.epoch != 0 && dead(l.node, l.epoch) {
			l.epoch = 0
			b.giveUpTurns(l)
			b.broadcast(message{kind: kindReset})
		}
	}
}

// execute runs a request. It returns the number of events that the link has been sent so far.
func (b *broker) execute(ctx context.Context, q request) (position uint64, err error) {
	// A deposed manager must not accept these, because its successor's listeners would miss them.
	// Its own sessions do not wait for that, which would cost each of their commits a round trip.
	isDeferred := q.kind == kindNotify && q.node == b.self && q.epoch != 0
	if !isDeferred && (q.kind == kindNotify || q.kind == kindReset) {
		if err := b.confirm(ctx); err != nil {
			return 0, err
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	l := b.links[q.node]
	if l == nil || l.id != q.link {
		return 0, errDetached
	}
	if q.epoch != 0 || q.kind == kindDeclare {
		l.epoch = q.epoch
	}
	switch q.kind {
	case kindNotify:
		if q.turn == 0 {
			b.publish(q.notifications)
		} else if !b.publishInTurn(l, q) {
			return 0, errDetached
		}
		if isDeferred {
			background.Signal(b.unconfirmed)
		}
	case kindListen:
		b.listen(l, q.channels)
	case kindUnlisten:
		b.unlisten(l, q.channels)
	case kindReset:
		b.broadcast(message{kind: kindReset})
	case kindDeclare:
		if q.turn != 0 {
			l.turns[q.turn] = b.turns.take()
		}
	case kindGiveUp:
		if t := l.turns[q.turn]; t != nil {
			delete(l.turns, q.turn)
			b.turns.giveUp(t)
		}
	}
	return l.position, nil
}

// publishInTurn publishes the notifications of a request after those of earlier turns. It returns false if the
// turn was given up meanwhile. The caller holds mu, which is released during the wait.
func (b *broker) publishInTurn(l *link, q request) bool {
	t := l.turns[q.turn]
	if t == nil { // it was taken over an earlier link
		t = b.turns.take()
		l.turns[q.turn] = t
	}
	b.mu.Unlock()
	b.turns.send(t, q.notifications, func(all []Notification) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.publish(all)
	})
	b.mu.Lock()
	defer delete(l.turns, q.turn)
	return l.turns[q.turn] == t
}

// giveUpTurns lets later commits pass those of a node that has gone. The caller holds mu.
func (b *broker) giveUpTurns(l *link) {
	for _, t := range l.turns {
		b.turns.giveUp(t)
	}
	clear(l.turns)
}

// publish sends each node the notifications of the channels that it listens on.
func (b *broker) publish(notifications []Notification) {
	for _, l := range b.links {
		if len(l.channels) == 0 {
			continue
		}
		if wanted := selectChannels(notifications, l.channels); len(wanted) > 0 {
			b.send(l, message{kind: kindNotify, notifications: wanted})
		}
	}
}

// selectChannels returns the notifications of the given channels. The result may be all itself.
func selectChannels(all []Notification, channels map[string]struct{}) []Notification {
	unwanted := func(n Notification) bool {
		_, ok := channels[n.Channel]
		return !ok
	}
	if !slices.ContainsFunc(all, unwanted) {
		return all
	}
	var wanted []Notification
	for _, n := range all {
		if !unwanted(n) {
			wanted = append(wanted, n)
		}
	}
	return wanted
}

func (b *broker) listen(l *link, channels []string) {
	for _, channel := range channels {
		if _, ok := l.channels[channel]; !ok {
			l.channels[channel] = struct{}{}
			b.listening[channel]++
		}
	}
	// Watchers are told of every new listener, not only of a channel's first.
	b.broadcast(message{kind: kindListen, channels: channels})
}

func (b *broker) unlisten(l *link, channels []string) {
	var abandoned []string
	for _, channel := range channels {
		if _, ok := l.channels[channel]; !ok {
			continue
		}
		delete(l.channels, channel)
		if b.listening[channel]--; b.listening[channel] == 0 {
			delete(b.listening, channel)
			abandoned = append(abandoned, channel)
		}
	}
	if len(abandoned) > 0 {
		b.broadcast(message{kind: kindUnlisten, channels: abandoned})
	}
}

func (b *broker) broadcast(m message) {
	for _, l := range b.links {
		b.send(l, m)
	}
}

// send passes an event to a link without blocking, and drops the link if it is too far behind.
func (b *broker) send(l *link, m message) {
	l.position++
	switch {
	case l.deliver != nil:
		l.deliver(m)
	case l.queuedBytes > maxLinkBytes:
		b.drop(l)
	default:
		l.queue = append(l.queue, m)
		l.queuedBytes += m.size()
		background.Signal(l.queued)
	}
}

// serveLink streams the events of another node's link until either side ends it.
func (b *broker) serveLink(ctx context.Context, encoded []byte, pipe wire.Pipe) error {
	q, err := decodeRequest(encoded)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l := &link{node: q.node, id: q.link, epoch: q.epoch, end: cancel, queued: make(chan struct{}, 1)}
	if err := b.attach(l); err != nil {
		return err
	}
	defer b.detach(l)
	for {
		select {
		case <-l.queued:
		case <-ctx.Done():
			return errDetached
		}
		b.mu.Lock()
		events := l.queue
		l.queue, l.queuedBytes = nil, 0
		b.mu.Unlock()
		if len(events) > 0 {
			if err := pipe.Send(encodeEvents(events)); err != nil {
				return err
			}
		}
	}
}

func (b *broker) serveCall(ctx context.Context, encoded []byte) ([]byte, error) {
	q, err := decodeRequest(encoded)
	if err != nil {
		return nil, err
	}
	position, err := b.execute(ctx, q)
	var w wire.Writer
	w.Uint(position)
	return w.B, err
}
