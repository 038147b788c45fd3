package session

import (
	"strings"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/service/due"
	"github.com/dejaq/fasti/server/service/notify"
)

// Listening reports whether the session listens on a channel.
func (s *Session) Listening() bool { return s.runner.Notifications.IsListening() }

// listen is LISTEN. In a zone east of UTC, it also tells the timers of a due column about that zone.
func (s *Session) listen(channel string) error {
	if due.IsEastOfUTC(s.runner.ValueFormat().Zone) && due.MayBeChannel(channel) {
		if err := s.runner.Notifications.Listen(channel + due.EastSuffix); err != nil {
			return err
		}
	}
	return s.runner.Notifications.Listen(channel)
}

func (s *Session) unlisten(channel string) error {
	if due.MayBeChannel(channel) {
		if err := s.runner.Notifications.Unlisten(channel + due.EastSuffix); err != nil {
			return err
		}
	}
	return s.runner.Notifications.Unlisten(channel)
}

// Deliver sends the notifications that are waiting.
func (s *Session) Deliver(w *pgwire.Writer) {
	// The connection remembers a failed write and ends.
	_ = s.runner.Notifications.Deliver(func(n notify.Notification) error {
		// Only timers send without a process. Their payload is a value of a table.
		if n.PID == 0 && n.Payload != "" && !s.seesDuePayloads(n.Channel) {
			n.Payload = ""
		}
		return w.Notification(n.PID, n.Channel, n.Payload)
	})
}

// duePayloads remembers for which channels a role may see the payloads, as long as the catalog stays the same.
type duePayloads struct {
	view      *catalog.View
	role      schema.ObjectID
	isVisible map[string]bool
}

// seesDuePayloads reports whether the current role may select all due_by values of the tables that share a channel.
func (s *Session) seesDuePayloads(channel string) bool {
	a, err := s.runner.Identity.Authority()
	if err != nil || a.IsSuperuser {
		return err == nil
	}
	known := &s.duePayloads
	if known.view != a.View || known.role != a.Current.ID {
		*known = duePayloads{a.View, a.Current.ID, map[string]bool{}}
	}
	isVisible, isKnown := known.isVisible[channel]
	if isKnown {
		return isVisible
	}
	for _, t := range a.View.Tables() {
		if d, ok := t.Due(); ok && d.By >= 0 && due.Channel(t) == channel {
			if isVisible = seesColumn(a.View, a.Current.ID, t, t.Columns[d.By].ID); !isVisible {
				break
			}
		}
	}
	known.isVisible[channel] = isVisible
	return isVisible
}

func seesColumn(view *catalog.View, role schema.ObjectID, t *schema.Table, column schema.ColumnID) bool {
	if namespace := view.Object(schema.NamespaceObject, "", t.Namespace); namespace != nil {
		if have, _ := privilege.Rights(view, role, privilege.Object(namespace)); have&schema.Usage == 0 {
			return false
		}
	}
	read := &privilege.Access{Relation: schema.ObjectID(t.ID), Need: schema.Select, Read: []schema.ColumnID{column}}
	return privilege.Check(view, role, []*privilege.Access{read}) == nil && !privilege.RowSecurityApplies(view, role, t)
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
		if strings.HasSuffix(channel, due.EastSuffix) {
			continue
		}
		if err := add([]vector.Datum{vector.StringDatum(channel)}); err != nil {
			return err
		}
	}
	return nil
}
