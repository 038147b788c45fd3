package monitor

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

// maxQueryText is how many bytes of a statement's text are shown. Without a limit, a few large
// INSERTs would make their node miss the timeout.
const maxQueryText = 64 << 10

// Sessions returns the sessions of all nodes that answer, ordered by process id.
func (m *Monitor) Sessions(ctx context.Context) (all []Session, silent []*NodeError) {
	lists, silent := m.sessions.askAll(ctx, viewTimeout, filter{})
	all = slices.Concat(lists...)
	slices.SortFunc(all, func(a, b Session) int { return cmp.Compare(a.PID, b.PID) })
	return all, silent
}

// CountSessions returns how many sessions a user has on the nodes that answer.
func (m *Monitor) CountSessions(ctx context.Context, user string) (n int) {
	lists, _ := m.sessions.askAll(ctx, viewTimeout, filter{User: user})
	for _, list := range lists {
		n += len(list)
	}
	return n
}

// SessionsIn returns the sessions of all answering nodes that are connected to a database.
func (m *Monitor) SessionsIn(ctx context.Context, database schema.ObjectID) (all []Session, silent []*NodeError) {
	lists, silent := m.sessions.askAll(ctx, viewTimeout, filter{Database: database})
	return slices.Concat(lists...), silent
}

// Find returns the session with a process id, or nil if there is none. It returns a *NodeError if
// the session's node counts as alive and does not answer.
func (m *Monitor) Find(ctx context.Context, pid uint32) (*Identity, error) {
	node := m.opts.NodeOf(pid)
	if pid == 0 || !slices.Contains(m.nodes(), node) {
		return nil, nil
	}
	list, err := m.sessions.ask(ctx, node, commandTimeout, filter{PID: pid})
	if err != nil {
		return nil, &NodeError{node, err}
	}
	if len(list) == 0 {
		return nil, nil
	}
	return &list[0].Identity, nil
}

func (m *Monitor) localSessions(_ context.Context, f filter) (list []Session, _ error) {
	for _, b := range m.opts.Activity.list(f) {
		s := b.session()
		if f != (filter{}) {
			s.Query = "" // only the views show it
		} else if len(s.Query) > maxQueryText {
			s.Query = strings.ToValidUTF8(s.Query[:maxQueryText], "")
		}
		list = append(list, s)
	}
	return list, nil
}

// signal names its session by the start time too. The caller's privileges were checked against that
// session, and its process id may have been reused since.
type signal struct {
	PID       uint32
	Start     time.Time
	Terminate bool
}

// Interrupt cancels the statement of a session that Find has returned, or terminates the session.
// It does nothing if the session has ended meanwhile. Its error is a *NodeError.
func (m *Monitor) Interrupt(ctx context.Context, session *Identity, terminate bool) error {
	node := m.opts.NodeOf(session.PID)
	if _, err := m.signal.ask(ctx, node, commandTimeout, signal{session.PID, session.Start, terminate}); err != nil {
		return &NodeError{node, err}
	}
	return nil
}

func (m *Monitor) localSignal(_ context.Context, s signal) (struct{}, error) {
	for _, b := range m.opts.Activity.list(filter{PID: s.PID}) {
		if b.PID == s.PID && b.Start.Equal(s.Start) {
			b.Interrupt(s.Terminate)
		}
	}
	return struct{}{}, nil
}

// cancelKey is the content of the protocol's CancelRequest.
type cancelKey struct{ PID, Secret uint32 }

// ForwardCancel delivers a CancelRequest to the node of its session, which checks the secret. A load
// balancer may send the request to any node. The protocol has no answer, so failures are dropped.
func (m *Monitor) ForwardCancel(ctx context.Context, pid, secret uint32) {
	if node := m.opts.NodeOf(pid); slices.Contains(m.nodes(), node) {
		_, _ = m.cancel.ask(ctx, node, commandTimeout, cancelKey{pid, secret})
	}
}

func (m *Monitor) localCancel(_ context.Context, key cancelKey) (struct{}, error) {
	m.opts.Cancel(key.PID, key.Secret)
	return struct{}{}, nil
}
