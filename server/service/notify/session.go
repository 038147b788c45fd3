package notify

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// maxTransactionBytes bounds the notifications and subscription changes of one transaction. It
	// is well below maxLinkBytes and maxQueueBytes, so that one commit disconnects no listener.
	maxTransactionBytes = 8 << 20
	// maxChannels bounds the channels that one session listens on.
	maxChannels = 10000
)

// Session holds a SQL session's channels, and what its open transaction will do at its commit.
// Notify may be called by any goroutine of a running statement. The other methods belong to the
// session's goroutine.
type Session struct {
	hub    *Hub
	pid    uint32
	epoch  uint64
	client Client
	// channels are the committed subscriptions, oldest first.
	channels []string
	listener *listener // nil before the first LISTEN

	mu            sync.Mutex // guards the state of the transaction, which follows
	changes       []change
	notifications []Notification
	sent          map[Notification]struct{} // the set of notifications
	bytes         int
}

// change is a LISTEN or an UNLISTEN. An empty channel stands for all.
type change struct {
	channel string
	listen  bool
}

// Mark is a position in a transaction, to which RollbackTo returns. The zero value is its start.
type Mark struct{ changes, notifications, bytes int }

// NewSession returns the state of the session with a process ID, which runs on the node's
// coordinator of the given epoch. The caller closes it.
func (h *Hub) NewSession(pid uint32, epoch uint64, client Client) *Session {
	return &Session{hub: h, pid: pid, epoch: epoch, client: client}
}

// Close ends the session's subscriptions.
func (s *Session) Close() {
	if s.listener != nil {
		s.listener.close()
	}
}

// Channels returns the channels that the session listens on. The caller must not change the slice.
func (s *Session) Channels() []string {
	if s.client.ChannelPrefix == "" {
		return s.channels
	}
	names := make([]string, len(s.channels))
	for i, channel := range s.channels {
		names[i] = channel[len(s.client.ChannelPrefix):]
	}
	return names
}

// IsListening reports whether the session listens on a channel.
func (s *Session) IsListening() bool { return len(s.channels) > 0 }

// Deliver calls send for each notification that is waiting now, oldest first, until send fails.
func (s *Session) Deliver(send func(Notification) error) error {
	if s.listener == nil {
		return nil
	}
	return s.listener.drain(func(n Notification) error {
		n.Channel = n.Channel[len(s.client.ChannelPrefix):]
		return send(n)
	})
}

// Listen subscribes to a channel when the transaction commits.
func (s *Session) Listen(channel string) error {
	return s.addChange(change{channel, true})
}

// Unlisten ends a subscription when the transaction commits, or all of them if channel is empty.
func (s *Session) Unlisten(channel string) error { return s.addChange(change{channel, false}) }

func (s *Session) addChange(c change) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !c.listen && len(s.channels) == 0 && len(s.changes) == 0 {
		return nil // connection pools do this on every release
	}
	if c.channel != "" { // "" stands for all channels
		c.channel = s.client.ChannelPrefix + c.channel
	}
	if err := s.reserve(entryBytes + len(c.channel)); err != nil {
		return err
	}
	c.channel = strings.Clone(c.channel) // it may be part of a long statement
	s.changes = append(s.changes, c)
	return nil
}

// Notify sends a notification when the transaction commits, unless it sends the same one already.
func (s *Session) Notify(channel, payload string) error {
	switch {
	case channel == "":
		return sqlerr.New(sqlerr.InvalidParameterValue, "channel name cannot be empty")
	case len(channel) > MaxChannel:
		return sqlerr.New(sqlerr.InvalidParameterValue, "channel name too long")
	case len(payload) > MaxPayload:
		return sqlerr.New(sqlerr.InvalidParameterValue, "payload string too long")
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	channel = s.client.ChannelPrefix + channel
	n := Notification{Channel: channel, Payload: payload, PID: s.pid}
	if _, ok := s.sent[n]; ok {
		return nil
	}
	if err := s.reserve(n.size()); err != nil {
		return err
	}
	// The strings may share memory with a statement or a batch of rows.
	n.Channel, n.Payload = strings.Clone(channel), strings.Clone(payload)
	if s.sent == nil {
		s.sent = map[Notification]struct{}{}
	}
	s.sent[n] = struct{}{}
	s.notifications = append(s.notifications, n)
	return nil
}

func (s *Session) reserve(bytes int) error {
	if s.bytes+bytes > maxTransactionBytes {
		return sqlerr.New(sqlerr.ProgramLimitExceeded, "too many notifications in one transaction").
			WithDetail("The limit is %d bytes.", maxTransactionBytes)
	}
	s.bytes += bytes
	return nil
}

// Mark returns the current position in the transaction.
func (s *Session) Mark() Mark {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Mark{len(s.changes), len(s.notifications), s.bytes}
}

// RollbackTo forgets what the transaction has done since a mark.
func (s *Session) RollbackTo(m Mark) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case m.bytes == 0:
		s.changes, s.notifications, s.sent, s.bytes = nil, nil, nil, 0
	case m.bytes < s.bytes:
		for _, n := range s.notifications[m.notifications:] {
			delete(s.sent, n)
		}
		s.changes, s.notifications, s.bytes = s.changes[:m.changes], s.notifications[:m.notifications], m.bytes
	}
}

// Export appends the notifications of a transaction that another node will commit.
func (s *Session) Export(w *wire.Writer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	wire.WriteList(w, s.notifications, func(n Notification) {
		w.String(n.Channel[len(s.client.ChannelPrefix):])
		w.String(n.Payload)
	})
}

// Import calls Notify for each notification that Export has written.
func (s *Session) Import(r *wire.Reader) error {
	for range r.Len() {
		if err := s.Notify(r.String(), r.String()); err != nil {
			return err
		}
	}
	return nil
}

// Pending reports whether the transaction has anything for Commit to do.
func (s *Session) Pending() bool { return s.Mark().bytes > 0 }

// Commit ends the transaction. It calls commit, which commits the transaction's rows, and applies
// the subscription changes and sends the notifications if that succeeds. After an error, commit
// reports whether the rows may have been committed all the same.
//
// Everything that can fail is done before the call of commit. If the notifications cannot be sent
// afterwards, Commit still succeeds, and the cluster's listeners are disconnected.
func (s *Session) Commit(ctx context.Context, commit func() (ambiguous bool, err error)) error {
	s.mu.Lock()
	changes, notifications := s.changes, s.notifications
	s.mu.Unlock()
	s.RollbackTo(Mark{})

	channels, requested := applyChanges(s.channels, changes)
	if len(channels) > maxChannels {
		return sqlerr.New(sqlerr.ProgramLimitExceeded, "a session listens on at most %d channels", maxChannels)
	}
	err := s.listen(ctx, requested)
	// published stays nil unless the commit succeeds, so that even a panic ends the turn.
	var published []Notification
	if err == nil && len(notifications) > 0 {
		var endTurn func([]Notification)
		if endTurn, err = s.hub.takeTurn(ctx, s.epoch); err == nil {
			defer func() { endTurn(published) }()
		}
	}
	ambiguous := false
	if err == nil {
		ambiguous, err = commit()
	}
	if err == nil {
		s.channels, published = channels, notifications
	}
	if len(changes) > 0 && s.listener != nil {
		s.listener.keepOnly(s.channels) // carries out UNLISTEN, or undoes LISTEN after an error
	}
	if err != nil && ambiguous && len(notifications) > 0 {
		s.hub.reportLoss()
	}
	return err
}

// listen subscribes to channels.
func (s *Session) listen(ctx context.Context, channels []string) error {
	if len(channels) == 0 {
		return nil
	}
	if s.listener == nil {
		s.listener = s.hub.newListener(s.client)
	}
	return s.listener.listen(ctx, channels)
}

// CatchUp returns when the notifications that any node has published so far are waiting for Deliver. It follows
// a commit that another node has made for this session.
func (s *Session) CatchUp() {
	if !s.IsListening() {
		return
	}
	s.hub.mu.Lock()
	u := s.hub.uplink
	s.hub.mu.Unlock()
	// Without a link, the listeners have been interrupted. The request changes nothing, but waits for the link's events.
	if u != nil {
		s.hub.call(u, request{kind: kindUnlisten})
	}
}

// applyChanges returns the channels after the changes, oldest first, and those of them that a
// LISTEN has named. These include old channels, because a repeated LISTEN also informs watchers.
func applyChanges(before []string, changes []change) (after, requested []string) {
	if len(changes) == 0 {
		return before, nil
	}
	// order may list a channel several times. position says which of those entries is current.
	order, position, named := slices.Clone(before), map[string]int{}, map[string]bool{}
	for i, channel := range order {
		position[channel] = i
	}
	for _, c := range changes {
		switch {
		case c.listen:
			named[c.channel] = true
			if _, ok := position[c.channel]; !ok {
				position[c.channel] = len(order)
				order = append(order, c.channel)
			}
		case c.channel == "":
			position = map[string]int{}
		default:
			delete(position, c.channel)
		}
	}
	for i, channel := range order {
		if at, ok := position[channel]; ok && at == i {
			after = append(after, channel)
			if named[channel] {
				requested = append(requested, channel)
			}
		}
	}
	return after, requested
}
