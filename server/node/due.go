package node

import (
	"context"
	"log/slog"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/due"
	"github.com/dejaq/fasti/server/service/notify"
)

// startDueTimers notifies listeners when rows fall due in the groups that this node leads.
func (n *Node) startDueTimers() {
	if n.opts.inspect != nil {
		return
	}
	hub := n.notifications
	timers := due.Start(due.Options{
		Host: n.host, Data: n.data, Oracle: n.routing.oracle, Catalog: n.catalog, HasListener: hub.Listened,
		Clock: n.clock.Now, ClockRange: n.clock.Range,
		Publish: func(channel string, payloads []string) error {
			list := make([]notify.Notification, len(payloads))
			for i, payload := range payloads {
				list[i] = notify.Notification{Channel: channel, Payload: payload}
			}
			return hub.Publish(list...)
		},
		OnAnnounced: n.counters.ObserveDueDelay, Logger: n.log.With(slog.String("component", "due")),
	})
	n.dueTimers = timers
	hub.KeepListeners(timers.Announces)
	stopWatching := hub.Watch(func(channel string, _ bool) { timers.ListenersChanged(channel) })
	n.onClose(func(context.Context) error { stopWatching(); timers.Close(); return nil })
}

// backlog is monitor.Options.Backlog. A node that is only inspected has no timers, and so measures nothing.
func (n *Node) backlog(ctx context.Context, g *replica.Group, table schema.TableID) (*due.Backlog, error) {
	if n.dueTimers == nil {
		return nil, nil
	}
	return n.dueTimers.Backlog(ctx, g, table)
}
