package leadertask

import (
	"context"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/meta/schema"
)

// Compact makes the store of every node rewrite all that it has of a table, without what was
// removed. 0 stands for every table.
func (l *Leaders) Compact(ctx context.Context, storage schema.TableID) error {
	if !l.Sites.Local.Shared() {
		return l.compactHere(ctx, storage)
	}
	var w wire.Writer
	w.Uint(uint64(storage))
	return l.EachNode(ctx, methodCompact, w.B)
}

func (l *Leaders) serveCompact(ctx context.Context, request []byte) ([]byte, error) {
	r := wire.NewReader(request)
	storage := route.ReadTableID(r)
	if err := r.Done(); err != nil {
		return nil, err
	}
	return nil, remotescan.Errors().Encode(l.compactHere(ctx, storage))
}

func (l *Leaders) compactHere(ctx context.Context, storage schema.TableID) error {
	for _, g := range l.Sites.Local.Host.Groups() {
		if err := g.Settle(ctx, storage); err != nil {
			return err
		}
	}
	return l.CompactKinds(ctx, storage, keys.DataKinds()...)
}

// CompactKinds makes this node's store rewrite some kinds of keys of a storage; 0 stands for every storage.
func (l *Leaders) CompactKinds(ctx context.Context, id schema.TableID, kinds ...keys.Kind) error {
	for _, g := range l.Sites.Local.Host.Groups() {
		for _, kind := range kinds {
			from, to := keys.KindBounds(g.ID(), kind)
			if id != 0 {
				from, to = keys.TableBounds(g.ID(), kind, id)
			}
			if err := l.Sites.Local.Data.Compact(ctx, from, to); err != nil {
				return err
			}
		}
	}
	return nil
}
