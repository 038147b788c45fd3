package pgwire

import (
	"log/slog"
	"time"

	"github.com/dejaq/fasti/server/protocol/socket"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// ClientChecks says how a connection finds out that its client has gone.
type ClientChecks struct {
	// Interval is client_connection_check_interval: how often a running statement looks at the socket.
	// With 0, only the next read or write notices.
	Interval time.Duration
	Probes   socket.Probes
}

// clientWatch applies a session's ClientChecks. The mutex of conn.running guards it, because a statement's
// workers may change settings.
type clientWatch struct {
	checks ClientChecks
	// timer calls checkClient. It is nil until the session first has an Interval.
	timer   *time.Timer
	isArmed bool
}

// watchClient is Startup.WatchClient.
func (c *conn) watchClient(checks ClientChecks) {
	c.running.mu.Lock()
	defer c.running.mu.Unlock()
	w := &c.running.watch
	if checks.Probes != w.checks.Probes {
		// As in PostgreSQL, a value that the kernel refuses does not fail the SET.
		if err := socket.SetProbes(c.net, checks.Probes); err != nil {
			c.server.opts.Logger.Warn("failed to set the TCP keepalive options of a connection", slog.Any("error", err))
		}
	}
	if checks.Interval != w.checks.Interval {
		if w.timer == nil {
			w.timer = time.AfterFunc(checks.Interval, c.checkClient)
		}
		w.isArmed = false
	}
	w.checks = checks
	w.arm()
}

// arm schedules the next check. The timer stays armed between messages, so a busy connection does not touch it.
func (w *clientWatch) arm() {
	if w.checks.Interval > 0 && !w.isArmed {
		w.isArmed = true
		w.timer.Reset(w.checks.Interval)
	}
}

// checkClient ends a running statement whose client has gone. A worker that has died in a long poll would
// otherwise take the next message, and an update that waits for a lock would commit much later.
func (c *conn) checkClient() {
	r := &c.running
	r.mu.Lock()
	r.watch.isArmed = false
	isWatched := r.active && r.watch.checks.Interval > 0
	if isWatched {
		r.watch.arm()
	}
	r.mu.Unlock()
	if isWatched && socket.IsPeerGone(c.net) {
		c.terminate(sqlerr.New(sqlerr.ConnectionFailure, "connection to client lost"))
	}
}
