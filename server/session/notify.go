package session

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/service/notify"
)

// Listening reports whether the session listens on a channel.
func (s *Session) Listening() bool { return s.runner.Notifications.IsListening() }

// Deliver sends the notifications that are waiting.
func (s *Session) Deliver(w *pgwire.Writer) {
	// The connection remembers a failed write and ends.
	_ = s.runner.Notifications.Deliver(func(n notify.Notification) error { return w.Notification(n.PID, n.Channel, n.Payload) })
}

// pgNotify is pg_notify. As in PostgreSQL, NULL counts as an empty string.
func (s *Session) pgNotify(_ *op.Context, args []vector.Datum) (vector.Datum, error) {
	var texts [2]string
	for i, arg := range args {
		if !arg.Null {
			texts[i] = arg.S
		}
	}
	return vector.StringDatum(""), s.runner.Notifications.Notify(texts[0], texts[1])
}

// queueUsage is pg_notification_queue_usage.
func (s *Session) queueUsage(*op.Context, []vector.Datum) (vector.Datum, error) {
	return vector.FloatDatum(s.runner.Engine.Notifications.QueueUsage()), nil
}

// listeningChannels is pg_listening_channels.
func (s *Session) listeningChannels(_ *op.Context, _ []vector.Datum, add func([]vector.Datum) error) error {
	for _, channel := range s.runner.Notifications.Channels() {
		if err := add([]vector.Datum{vector.StringDatum(channel)}); err != nil {
			return err
		}
	}
	return nil
}
