package node

import (
	"context"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/server/node/peer"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// waitForCoordinator is how long a client waits for the node's coordinator to start before it is
	// refused. It is longer than an election.
	waitForCoordinator = 10 * time.Second
	// doorMax bounds the clients that wait.
	doorMax = 2000
)

// door accepts SQL clients, also while the node has no coordinator.
type door struct {
	n      *Node
	refuse *pgwire.Server // answers clients that have waited in vain
	room   chan struct{}  // holds a token for each client that waits
	wg     sync.WaitGroup // of clients that wait, and of accept
}

// client is a new connection. isProgram marks one of the program that embeds the node.
type client struct {
	net.Conn
	isProgram bool
}

func (n *Node) openDoor() {
	d := &n.door
	d.n, d.room = n, make(chan struct{}, doorMax)
	d.refuse = pgwire.NewServer(func(context.Context, pgwire.Startup, func(name, value string)) (pgwire.Handler, error) {
		if !n.started() {
			return nil, sqlerr.New(sqlerr.CannotConnectNow, "the database system is starting up")
		}
		return nil, sqlerr.New(sqlerr.CannotConnectNow, "this node cannot reach a majority of the cluster").
			WithHint("A majority of the nodes must be running and able to reach each other.")
	}, pgwire.Options{TLS: n.tls, Logger: n.log.With(slog.String("component", "pgwire")), Audit: n.audit})
	n.onClose(d.close)
	for _, l := range n.doors() {
		d.wg.Go(func() { peer.Accept(l, func(c net.Conn) { d.serve(client{Conn: c}) }) })
	}
}

// serve takes a client over, and does not block.
func (d *door) serve(c client) {
	if d.here(c) {
		return
	}
	select {
	case d.room <- struct{}{}:
		d.wg.Go(func() {
			defer func() { <-d.room }()
			d.wait(c)
		})
	default:
		_ = c.Close()
	}
}

// here gives a client to the coordinator, if there is one.
func (d *door) here(c client) bool {
	co := d.n.coordinator.Load()
	switch {
	case co == nil:
		return false
	case c.isProgram:
		co.wire.ServeProgram(c.Conn, d.n.opts.RewordHint)
	default:
		co.wire.ServeConn(c.Conn)
	}
	return true
}

// wait gives a client to the next coordinator.
func (d *door) wait(c client) {
	for deadline := time.Now().Add(waitForCoordinator); !d.here(c); {
		switch {
		case time.Now().After(deadline):
			d.refuse.ServeConn(c.Conn)
			return
		case tick.Sleep(d.n.closing, pollEvery/5) != nil:
			_ = c.Close()
			return
		}
	}
}

// close ends it when the listeners are closed.
func (d *door) close(ctx context.Context) error {
	d.wg.Wait()
	d.refuse.Close(ctx)
	return nil
}
