package node

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/server/http/admin"
	"github.com/dejaq/fasti/server/http/ingest"
	"github.com/dejaq/fasti/server/prom/store"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/protocol/socket"
	"github.com/dejaq/fasti/server/session"
)

// newIngest returns the handler of line protocol and remote write.
func (n *Node) newIngest(metrics prometheus.Registerer) *ingest.Handler {
	return ingest.New(ingest.Options{
		Clock: func() time.Time { return n.clock.Now() }, // the node has no clock yet
		NodeMemory: func() *op.Account {
			if c := n.coordinator.Load(); c != nil {
				return c.otherMemory
			}
			return nil
		},
		Database: func() ingest.Database {
			if c := n.coordinator.Load(); c != nil && c.wire != nil {
				return ingestDatabase{c}
			}
			return nil
		},
		IsReady: n.takesClients, Strict: n.opts.Config.IngestStrict, MaxMemory: n.memory.Ingest, PromQL: n.opts.PromQL,
		Level:       func() uint32 { return n.cluster.View().Level() },
		Promoted:    strings.Fields(strings.ReplaceAll(n.opts.Config.OTLPPromote, ",", " ")),
		IsEncrypted: admin.IsEncrypted, Metrics: metrics, Logger: n.log.With(slog.String("component", "ingest")),
	})
}

// maxHTTPConnections returns as many as the open-file limit allows, but fewer on a node with little memory.
func (n *Node) maxHTTPConnections() int {
	const connectionBytes = 32 << 10 // the buffers and the goroutine of an idle connection
	return min(n.files.HTTPSockets, int(max(n.memory.Ingest/connectionBytes, 256)))
}

// openSamples starts the storage of the Prometheus endpoint.
func (n *Node) openSamples(c *coordinator) {
	c.samples = store.New(store.Options{
		Engine: c.engine, Server: c.wire, CacheBytes: n.memory.Ingest, NodeMemory: c.otherMemory, Logger: n.log.With(slog.String("component", "prometheus")),
	})
	n.startJobs(&c.closers, c.samples.Jobs()...)
	c.onClose(func(context.Context) error { c.samples.StopReads(); return nil })
}

// ingestDatabase is a coordinator as package ingest sees it.
type ingestDatabase struct{ c *coordinator }

func (d ingestDatabase) Samples() *store.Store             { return d.c.samples }
func (d ingestDatabase) View() *catalog.View               { return d.c.catalog.View() }
func (d ingestDatabase) CatchUp(ctx context.Context) error { return d.c.engine.CatchUp(ctx) }

func (d ingestDatabase) Authenticate(ctx context.Context, c pgwire.Credentials) (pgwire.Proof, error) {
	return d.c.wire.Authenticate(ctx, c)
}

func (d ingestDatabase) RunDirect(ctx context.Context, st pgwire.Startup, use func(context.Context, *session.Direct) error) error {
	return session.RunDirect(ctx, d.c.wire, st, use)
}

func (d ingestDatabase) Connect(user string, address netip.AddrPort) (net.Conn, error) {
	client, server := socket.Pipe()
	d.c.wire.ServeAuthenticated(server, user, address)
	return client, nil
}
