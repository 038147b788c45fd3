package catalog

import (
	"context"
	"errors"
	"strconv"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
)

// As returns the catalog as a coordinator uses it. Its writes succeed only while the coordinator
// lives, and its drafts are swept after the coordinator has died. It shares the view with c, so
// the caller ends it with Halt and not with Close.
func (c *Catalog) As(owner live.Coordinator) *Catalog {
	owned := &Catalog{store: c.store, now: c.now, mirror: c.mirror, txn: c.txn, owner: owner}
	owned.start(c.halted)
	return owned
}

// send runs a transaction on the condition that this catalog may still write: its coordinator
// lives or, if it has none, the store's claim as the manager stands. Otherwise it returns
// etcd.ErrNotManager.
func (c *Catalog) send(ctx context.Context, run func(context.Context, etcd.Txn) (etcd.TxnResult, error), t etcd.Txn) (etcd.TxnResult, error) {
	if c.owner.Node == 0 {
		t.Fenced = true
		return run(ctx, t)
	}
	alive := c.owner.Alive()
	t.If = append(t.If[:len(t.If):len(t.If)], alive)
	res, err := run(ctx, t)
	if err != nil || res.OK {
		return res, err
	}
	// The transaction did nothing. Find out whether trying again could help.
	kv, _, _, err := c.store.Get(ctx, alive.Key)
	if err == nil && kv.CreateRev != alive.CreateRev {
		err = errors.Join(live.ErrDead, etcd.ErrNotManager)
	}
	return res, err
}

// doneKey returns the key that holds the mark of the last change made by this node. Only this node
// writes it, so it tells the outcome of a commit that was not answered.
func (c *Catalog) doneKey() string { return donePrefix + strconv.Itoa(int(c.owner.Node)) }
