package notify

import (
	"context"
	"time"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// maxQueueBytes bounds the notifications that wait for the sessions of one node. A notification
	// counts once, however many sessions wait for it.
	maxQueueBytes = 64 << 20
	// referenceBytes is the memory of a batch in one listener's queue.
	referenceBytes = 8
)

// batch holds the notifications of one transaction, and is shared by the listeners that want any.
type batch struct {
	notifications []Notification
	bytes         int
	references    int
}

// Client is the connection of a listening session. Its functions are called with the hub's lock
// held, so they must not block.
type Client struct {
	// ChannelPrefix identifies the client's database; see the function of that name.
	ChannelPrefix string
	// Wake is called when a notification has arrived for Session.Deliver.
	Wake func()
	// Disconnect ends the connection, because it may have missed a notification for the given reason.
	Disconnect func(reason string)
}

// listener is the subscription of one session. The hub's lock guards its fields.
type listener struct {
	// hearsSessions says that a session has notified one of its channels. Nothing would repeat such a notification.
	hearsSessions bool
	hub           *Hub
	client        Client
	channels      map[string]struct{}
	queue         []*batch
	backlog       int    // the bytes of the batches in queue
	newest        uint64 // the number of the last batch that was queued
	// active is set once a LISTEN has succeeded. Before that, the session cannot miss anything.
	active       bool
	disconnected bool
}

func (h *Hub) newListener(client Client) *listener {
	return &listener{hub: h, client: client, channels: map[string]struct{}{}}
}

// listen adds channels. When it returns nil, the listener gets whatever any node publishes on them.
// After an error the caller removes them with keepOnly.
func (l *listener) listen(ctx context.Context, channels []string) error {
	h := l.hub
	for deadline := time.Now().Add(retryFor); ; {
		u, err := h.awaitUplink(ctx, deadline)
		if err != nil {
			return err
		}
		// Another session of this node may listen too. The notifications that are still on their way to it are
		// from before this LISTEN. The request changes nothing, but waits for them.
		if u.local == nil {
			h.call(u, request{kind: kindUnlisten})
		}
		if l.add(u, channels) {
			h.subscribing.Lock()
			h.call(u, request{message: message{kind: kindListen, channels: channels}})
			h.subscribing.Unlock()
		}
		// A failed call or a reset may have removed all channels. A new listener then tries again.
		h.mu.Lock()
		disconnected, succeeded := l.disconnected, h.uplink == u && len(l.channels) > 0
		l.active = l.active || succeeded
		for _, channel := range channels {
			// The broker may have got the request to unlisten before this one.
			if h.listeners[channel] == nil {
				h.abandoned[channel] = struct{}{}
			}
		}
		h.mu.Unlock()
		if disconnected {
			return sqlerr.New(sqlerr.AdminShutdown, "this session may have missed a notification")
		}
		if succeeded {
			return nil
		}
	}
}

// add enters the listener for channels, unless the link has ended.
func (l *listener) add(u *uplink, channels []string) bool {
	h := l.hub
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.uplink != u || l.disconnected {
		return false
	}
	for _, channel := range channels {
		if h.listeners[channel] == nil {
			h.listeners[channel] = map[*listener]struct{}{}
			delete(h.abandoned, channel)
		}
		h.listeners[channel][l] = struct{}{}
		l.channels[channel] = struct{}{}
	}
	return true
}

// keepOnly removes all other channels, and with them their waiting notifications.
func (l *listener) keepOnly(channels []string) {
	keep := make(map[string]bool, len(channels))
	for _, channel := range channels {
		keep[channel] = true
	}
	l.hub.mu.Lock()
	defer l.hub.mu.Unlock()
	for channel := range l.channels {
		if !keep[channel] {
			l.remove(channel)
		}
	}
	if len(l.channels) == 0 {
		l.clear()
	}
}

func (l *listener) close() { l.keepOnly(nil) }

// drain passes the waiting notifications to send. It leaves those that arrive meanwhile for the
// next call, so that a steady stream cannot keep the session from its client's statements. It takes
// one batch at a time, so that the rest still counts towards the queue while send blocks.
func (l *listener) drain(send func(Notification) error) error {
	h := l.hub
	h.mu.Lock()
	for left := len(l.queue); left > 0 && len(l.queue) > 0; left-- {
		wanted := selectChannels(l.pop().notifications, l.channels)
		h.mu.Unlock()
		for _, n := range wanted {
			if err := send(n); err != nil {
				return err
			}
		}
		h.mu.Lock()
	}
	h.mu.Unlock()
	return nil
}

// QueueUsage returns the fraction of this node's queue that is in use.
func (h *Hub) QueueUsage() float64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return float64(h.queueBytes) / maxQueueBytes
}

// The callers of the remaining functions hold the hub's lock.

func (l *listener) remove(channel string) {
	if _, ok := l.channels[channel]; !ok {
		return
	}
	h := l.hub
	delete(l.channels, channel)
	delete(h.listeners[channel], l)
	if len(h.listeners[channel]) == 0 {
		delete(h.listeners, channel)
		h.abandoned[channel] = struct{}{}
		background.Signal(h.work)
	}
}

func (l *listener) pop() *batch {
	b := l.queue[0]
	l.queue[0] = nil
	l.queue = l.queue[1:]
	l.backlog -= b.bytes
	l.hub.queueBytes -= referenceBytes
	if b.references--; b.references == 0 {
		l.hub.queueBytes -= b.bytes
	}
	return b
}

func (l *listener) clear() {
	for channel := range l.channels {
		l.remove(channel)
	}
	for len(l.queue) > 0 {
		l.pop()
	}
	l.queue, l.active = nil, false
}

func (l *listener) disconnect(reason string) {
	if l.active {
		l.disconnected = true
		l.client.Disconnect(reason)
	}
	l.clear()
}

// interrupt disconnects the listeners that cannot catch up with lost notifications. For the others
// the hub repeats LISTEN.
func (h *Hub) interrupt(reason string) {
	for channel, listeners := range h.listeners {
		catchesUp := h.catchesUp != nil && h.catchesUp(channel)
		for l := range listeners {
			if !catchesUp || l.hearsSessions {
				l.disconnect(reason)
			}
		}
	}
	if h.resubscribe = len(h.listeners) > 0; h.resubscribe {
		background.Signal(h.work)
	}
}

func (h *Hub) disconnectAll(reason string) {
	for _, listeners := range h.listeners {
		for l := range listeners {
			l.disconnect(reason)
		}
	}
}

// enqueue gives notifications to their listeners. If the queue is then too large, it disconnects
// the slowest listeners, because waiting for them would hold up the commits of all nodes.
func (h *Hub) enqueue(m message) {
	b := &batch{notifications: m.notifications, bytes: m.size()}
	h.batches++
	type source struct {
		channel   string
		isSession bool
	}
	seen := map[source]bool{}
	for _, n := range b.notifications {
		from := source{n.Channel, n.PID != 0}
		if seen[from] {
			continue
		}
		seen[from] = true
		for l := range h.listeners[n.Channel] {
			l.hearsSessions = l.hearsSessions || from.isSession
			if l.newest == h.batches {
				continue
			}
			l.newest, l.queue, l.backlog = h.batches, append(l.queue, b), l.backlog+b.bytes
			b.references++
			l.client.Wake()
		}
	}
	if b.references > 0 {
		h.queueBytes += b.bytes + b.references*referenceBytes
	}
	for h.queueBytes > maxQueueBytes {
		h.slowestListener().disconnect("The queue of notifications is full, and this session was furthest behind.")
	}
}

func (h *Hub) slowestListener() (slowest *listener) {
	for _, listeners := range h.listeners {
		for l := range listeners {
			if slowest == nil || l.backlog > slowest.backlog {
				slowest = l
			}
		}
	}
	return slowest
}
