package node

import (
	"context"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/http/admin"
	"github.com/dejaq/fasti/server/http/console"
	"github.com/dejaq/fasti/server/protocol/auth"
	"github.com/dejaq/fasti/server/protocol/pgwire"
)

// newConsole returns the handler of the web console, which ends when the node closes.
func (n *Node) newConsole() *console.Handler {
	h := console.New(console.Options{Database: n.consoleDatabase, IsEncrypted: admin.IsEncrypted, Version: Version, Background: n.jobs})
	n.onClose(func(context.Context) error { h.Close(); return nil })
	return h
}

// consoleDatabase returns nil while the node has no coordinator.
func (n *Node) consoleDatabase() console.Database {
	if c := n.coordinator.Load(); c != nil && c.wire != nil {
		return consoleDatabase{ingestDatabase{c}, int(n.self.Node)}
	}
	return nil
}

// consoleDatabase is a coordinator as package console sees it.
type consoleDatabase struct {
	ingestDatabase
	node int
}

func (d consoleDatabase) Role(name string) *schema.Object {
	return d.View().Object(schema.RoleObject, "", name)
}

func (d consoleDatabase) Recheck(ctx context.Context, c pgwire.Credentials, proof pgwire.Proof) error {
	return d.c.wire.Recheck(ctx, c, proof)
}

func (d consoleDatabase) ResolveDatabase(name string) string {
	return d.c.engine.ResolveDatabase(name)
}

func (d consoleDatabase) Account(user string) auth.Account { return d.c.engine.Account(user) }
func (d consoleDatabase) Cancel(pid, secret uint32)        { d.c.wire.Cancel(pid, secret) }
func (d consoleDatabase) Node() int                        { return d.node }
