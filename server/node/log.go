package node

import (
	"context"
	"log/slog"
	"net/http"

	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/server/node/logsummary"
	"github.com/dejaq/fasti/server/protocol/audit"
)

// openLog sets up the node's log, which summarizes repeated warnings, and its audit trail, which does not.
func (n *Node) openLog() {
	summary := logsummary.New(n.opts.Logger.Handler())
	n.log, n.audit = slog.New(summary), audit.New(n.opts.Logger)
	n.jobs = background.New(n.turns, n.log) // here, because each of the two needs the other
	n.onClose(func(ctx context.Context) error { summary.Flush(ctx); return nil })
	n.startJobs(&n.closers, vital("log_summaries", logsummary.FlushEvery, summary.Flush))
}

// configuredAudit returns what the node's flags ask it to log.
func (n *Node) configuredAudit() audit.Policy {
	c := &n.opts.Config
	return audit.Policy{Connections: c.LogConnections, Disconnections: c.LogDisconnections, Statements: audit.LevelNamed(c.LogStatement)}
}

// auditRequests is admin.Access.Audit.
func (n *Node) auditRequests(next http.Handler) http.Handler {
	return n.audit.Requests(next, func(user, database string) audit.Policy {
		if c := n.coordinator.Load(); c != nil {
			return c.engine.AuditPolicy(user, database)
		}
		return n.configuredAudit()
	})
}
