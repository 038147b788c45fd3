package move

import (
	"context"
	"log/slog"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/manager"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/cleanup"
	"github.com/dejaq/fasti/meta/schema"
)

// This file closes the full shards of a draft while it is filled, because their forwarding entries would
// take ten times the space of the packed rows. No table lock is needed (A5): the only writer waits for the
// answer, and gives the draft up if there is none. It names the shards itself, so a request that arrives
// a second time finds them closed and does nothing.

func closeDraftMethod() route.Method {
	return route.Method{Name: "move.close-draft", Repeatable: true, Errors: manager.MetadataErrors}
}

// newDraftCloser is the function of DB.Leaders.CloseDraftsWith. It runs on the node that fills the draft.
func (m *Mover) newDraftCloser(t *schema.Table) txn.DraftCloser {
	if !needsUpkeep(m.opts.Cluster.View(), t) || layout.Of(t).KeyCheck != layout.InRowPlace {
		return nil
	}
	v := visit{Mover: m, tableUpkeep: newTableUpkeep(), table: t, draft: schema.AppendTable(nil, t)}
	return func(ctx context.Context) error {
		view := m.opts.Cluster.View()
		v.census = &cleanup.Census{View: view}
		due, err := v.dueForClosing(ctx)
		if len(due) == 0 || err != nil {
			return err
		}
		request := step{data: v.draft}
		for _, id := range due {
			shards := view.Slice(id.Table, id.Start, id.Partition)
			request.shards = append(request.shards, shards[len(shards)-1].ID)
		}
		if err := m.opts.DB.Leaders.CatchUpWith(ctx, t.Storage()); err != nil {
			return err
		}
		return m.opts.Router.Group(schema.SystemGroup).Call(ctx, closeDraftMethod(), request.write, nil)
	}
}

func (m *Mover) serveCloseDraft(ctx context.Context, _ *replica.Group, in *wire.Reader, _ *wire.Writer) error {
	request := readStep(in)
	if err := in.Done(); err != nil {
		return err
	}
	for _, newest := range request.shards {
		if err := m.closeBefore(ctx, newest, request.data); err != nil {
			return manager.Deposed(err)
		}
	}
	m.opts.Logger.Info("closed full shards of a draft", slog.Int("slices", len(request.shards)))
	// The writer's next transaction must know of the closing, and the sealer of the bounds.
	return m.opts.Oracle.Announce(ctx, m.opts.Cluster.View().Rev())
}

// closeBefore closes the shards of a draft that precede the newest of their slice, and records their bounds.
func (m *Mover) closeBefore(ctx context.Context, newest schema.ShardID, draft []byte) error {
	_, err := m.opts.Cluster.CloseShards(ctx, newest)
	id := newest
	for id.Sequence = 0; id.Sequence < newest.Sequence && err == nil; id.Sequence++ {
		if b := m.opts.Cluster.View().Closed(id.Table).Bounds(id); b != nil && b.Since == 0 {
			err = m.measureAndRecord(ctx, id, draft)
		}
	}
	return err
}

func draftCodec(descriptor []byte) (*mvcc.Codec, error) {
	t, err := schema.DecodeTable(descriptor)
	if err != nil {
		return nil, err
	}
	return mvcc.NewCodec(layout.WithDroppedColumns(t))
}
