package node

import (
	"context"
	"log/slog"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

const (
	// leadEvery is how often a node looks whether it leads.
	leadEvery = 50 * time.Millisecond
	// leadTimeout bounds one attempt to open a service.
	leadTimeout = 30 * time.Second
	// leadPause lies between an attempt that failed and the next.
	leadPause = time.Second
	// yieldAfter is how long the leader of the system group waits for the lead of the others.
	yieldAfter = 5 * time.Second
	// leaveTimeout bounds how long a node that stops tries to hand the lead over.
	leaveTimeout = 3 * time.Second
)

// runLead sees to it that the service is where all groups are led.
func (n *Node) runLead(ctx context.Context) {
	tick := time.NewTicker(leadEvery)
	defer tick.Stop()
	var pause time.Time // no attempt before
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		term := n.leads()
		if s := n.service.Load(); s != nil && (s.term != term || s.doubt.Load()) {
			n.log.Warn("this node does not serve any more", slog.Uint64("term", s.term))
			if err := n.retire(ctx); err != nil {
				n.log.Warn("close the service", slog.Any("error", err))
			}
		}
		n.yield(ctx)
		if term == 0 || n.service.Load() != nil || time.Now().Before(pause) {
			continue
		}
		open, cancel := context.WithTimeout(ctx, leadTimeout)
		err := n.serve(open, term)
		cancel()
		switch {
		case err == nil:
			n.log.Info("this node serves", slog.Uint64("term", term))
		case ctx.Err() == nil:
			pause = time.Now().Add(leadPause)
			n.log.Warn("this node leads and cannot serve yet", slog.Any("error", err))
		}
	}
}

// yield hands the system group to a node that leads another one, when this node leads the system
// group and does not get the others: it is too far behind in them. They follow there.
func (n *Node) yield(ctx context.Context) {
	system := n.host.Group(schema.SystemGroup)
	var to uint64
	for _, g := range n.host.Groups() {
		if l := g.Leader(); g.Serving() == 0 && l != 0 && l != g.Replica() {
			to, _ = n.replicaBeside(schema.SystemGroup, l)
		}
	}
	switch {
	case system.Serving() == 0 || to == 0:
		n.partial = time.Time{}
	case n.partial.IsZero():
		n.partial = time.Now()
	case time.Since(n.partial) > yieldAfter:
		n.partial = time.Time{}
		n.log.Warn("another node leads groups that this one cannot lead yet", slog.Uint64("node", to))
		ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
		defer cancel()
		if err := system.Transfer(ctx, to); err != nil && ctx.Err() == nil {
			n.log.Warn("hand the system group over", slog.Any("error", err))
		}
	}
}

// leads returns the term of the system group in which this node leads all groups, 0 if there
// is one that it does not lead: a statement needs their leaders in one place.
func (n *Node) leads() uint64 {
	for _, listed := range n.cluster.View().Groups() {
		if g := n.host.Group(listed.ID); g == nil || g.Serving() == 0 {
			return 0
		}
	}
	return n.host.Group(schema.SystemGroup).Serving()
}
