package session

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/notify"
	"github.com/dejaq/fasti/server/pgwire"
)

func (e *Engine) openNotifications(st pgwire.Startup, database schema.ObjectID) *notify.Session {
	return e.Notifications.NewSession(st.PID, e.Epoch, notify.Client{
		Wake: st.Wake, ChannelPrefix: notify.ChannelPrefix(database),
		Disconnect: func(reason string) {
			st.Terminate("terminating connection because it may have missed a notification", reason)
		},
	})
}

// Listening reports whether the session listens on a channel.
func (s *Session) Listening() bool { return s.notifications.IsListening() }

// Deliver sends the notifications that are waiting.
func (s *Session) Deliver(w *pgwire.Writer) {
	// The connection remembers a failed write and ends.
	_ = s.notifications.Deliver(func(n notify.Notification) error { return w.Notification(n.PID, n.Channel, n.Payload) })
}

// commitAndNotify is commitRows together with the transaction's LISTEN, UNLISTEN and NOTIFY.
func (s *Session) commitAndNotify(ctx context.Context, t *txn.Txn, c *catalog.Tx) error {
	// Until commitRows is called, a failure leaves the rows and the catalog to the rollback.
	commit := func() error {
		s.tx.txn, s.tx.catalog = nil, nil
		s.handOverXID(t)
		return s.commitRows(ctx, t, c)
	}
	if !s.notifications.Pending() {
		return commit()
	}
	return s.notifications.Commit(ctx, func() (ambiguous bool, err error) {
		err = commit()
		return errors.Is(err, txn.ErrUnknown) || errors.Is(err, replica.ErrUnknown) || errors.Is(err, etcd.ErrUncertain), err
	})
}

// pgNotify is pg_notify. As in PostgreSQL, NULL counts as an empty string.
func (s *Session) pgNotify(_ *op.Context, args []vector.Datum) (vector.Datum, error) {
	var texts [2]string
	for i, arg := range args {
		if !arg.Null {
			texts[i] = arg.S
		}
	}
	return vector.StringDatum(""), s.notifications.Notify(texts[0], texts[1])
}

// queueUsage is pg_notification_queue_usage.
func (s *Session) queueUsage(*op.Context, []vector.Datum) (vector.Datum, error) {
	return vector.FloatDatum(s.engine.Notifications.QueueUsage()), nil
}

// listeningChannels is pg_listening_channels.
func (s *Session) listeningChannels(_ *op.Context, _ []vector.Datum, add func([]vector.Datum) error) error {
	for _, channel := range s.notifications.Channels() {
		if err := add([]vector.Datum{vector.StringDatum(channel)}); err != nil {
			return err
		}
	}
	return nil
}
