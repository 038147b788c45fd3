package node

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// pollEvery is how often a node looks whether it has to start or stop a component.
	pollEvery = 50 * time.Millisecond
	// openTimeout bounds one attempt to start the manager or the coordinator.
	openTimeout = 30 * time.Second
	// retryPause lies between an attempt that failed and the next.
	retryPause = time.Second
	// leaveTimeout bounds how long a node that stops tries to hand its leadership over.
	leaveTimeout = 3 * time.Second
	// attemptBits leaves room for several managers in one term of the system group. Each has an epoch
	// of its own, by which the metadata store refuses the writes of earlier ones.
	attemptBits = 16
)

// managerRole runs the cluster's manager while this node leads the system group. Only one goroutine
// at a time may use it.
type managerRole struct {
	n *Node
	// term is that of the running manager, 0 if there is none.
	term uint64
	closers
	lastTerm, attempts uint64
	notBefore          time.Time
}

// follow starts or stops the manager as the leadership requires.
func (m *managerRole) follow(ctx context.Context) error {
	var term uint64
	if g := m.n.host.Group(schema.SystemGroup); g != nil {
		term = g.Serving()
	}
	if term == m.term {
		return nil
	}
	if err := m.stop(ctx); err != nil || term == 0 || time.Now().Before(m.notBefore) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	err := m.start(ctx, term)
	if err != nil {
		m.notBefore = time.Now().Add(retryPause)
	}
	return err
}

func (m *managerRole) run(ctx context.Context) {
	if err := m.follow(ctx); err != nil && ctx.Err() == nil {
		m.n.log.Warn("failed to take over as the manager; trying again", slog.Any("error", err))
	}
}

func (m *managerRole) start(ctx context.Context, term uint64) error {
	n := m.n
	if term != m.lastTerm {
		m.lastTerm, m.attempts = term, 0
	}
	if m.attempts >= 1<<attemptBits {
		return fmt.Errorf("too many attempts in term %d", term)
	}
	epoch := term<<attemptBits | m.attempts
	m.attempts++
	if err := n.cluster.Lead(ctx, epoch); err != nil {
		return err
	}
	server := manager.Serve(manager.Options{
		Router: n.routing.router, Oracle: n.routing.oracle, Registry: n.registry, Shards: n.cluster,
		Logger: n.log.With(slog.String("component", "manager")),
	})
	m.onClose(func(context.Context) error { server.Close(); return nil })
	stopSequences := n.routing.sequences.Manage(n.catalog, term)
	m.onClose(func(ctx context.Context) error { stopSequences(ctx); return nil })
	stopBroker := n.notifications.Manage(term)
	m.onClose(func(context.Context) error { stopBroker(); return nil })
	if n.opts.inspect == nil {
		n.startJobs(&m.closers, vital("coordinator_deaths", 2*manager.BeatEvery, server.ExpireSilent))
		n.startJobs(&m.closers, periodic("membership", admission.Vital, manageMembersEvery, (&membershipManager{n: n}).run))
		m.onClose(spawn(n.balance))
	}
	m.term = term
	n.managerTerm.Store(term)
	n.log.Info("this node is the manager", slog.Uint64("term", term))
	return nil
}

func (m *managerRole) stop(ctx context.Context) error {
	if m.term != 0 && m.n.closing.Err() == nil {
		m.n.log.Info("this node is no longer the manager", slog.Uint64("term", m.term))
	}
	m.term = 0
	m.n.managerTerm.Store(0)
	return m.end(ctx)
}

// asManager wraps a periodic job so that it runs only on the manager. The job must stay correct if
// an old manager still runs it beside a new one.
func (n *Node) asManager(job func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if n.managerTerm.Load() == 0 {
			return nil
		}
		return job(ctx)
	}
}
