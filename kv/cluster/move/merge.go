package move

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/kv/txn/cleanup"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// merge is one merge, from its record to the activation of its targets.
type merge struct {
	*Mover
	record cluster.Merge
	table  *schema.Table
	// sizes describes the sources as they were when the merge was planned.
	sizes map[schema.ShardID]cleanup.ShardSize
	// pages counts what each group has received, and copies describes its finished targets.
	pages  map[schema.GroupID]uint64
	copies map[schema.GroupID][]replica.ShardStat
	// copiedRows counts the rows that were read from the sources.
	copiedRows, copiedBytes int64
}

// merge carries out a planned merge of t. After an error, Reopen and Finish undo or complete it.
func (m *Mover) merge(ctx context.Context, t *schema.Table, record cluster.Merge, sizes map[schema.ShardID]cleanup.ShardSize) (err error) {
	end, err := m.takeTurn(ctx)
	if err != nil {
		return err
	}
	defer end()
	if record.ID, _, err = m.opts.Oracle.Now(ctx, 2); err != nil { // the second is its SourcesID
		return err
	}
	m.running.Store(record.ID, nil)
	defer m.running.Delete(record.ID)
	x := merge{
		Mover: m, record: record, table: t, sizes: sizes,
		pages: map[schema.GroupID]uint64{}, copies: map[schema.GroupID][]replica.ShardStat{},
	}
	return x.run(ctx)
}

func (x *merge) run(ctx context.Context) error {
	if err := x.begin(ctx); err != nil {
		return err
	}
	for _, target := range x.record.Targets {
		if err := x.copyTarget(ctx, target); err != nil {
			return err
		}
	}
	if err := x.proveCopy(); err != nil {
		return err
	}
	tx := x.opts.DB.Begin(txn.ReadCommitted)
	defer func() { _ = tx.Rollback(ctx) }() // it has nothing but the lock
	lockedAt, err := x.lockWriters(ctx, tx, x.record.Storage(), func() (int64, error) { return x.copiedBytes, nil })
	if err != nil {
		return err
	}
	// The table's writers are waiting, so the last step takes no turns.
	switchErr := x.switchOver(admission.WithTask(ctx, nil), tx)

	// One of the copies should take writes before the lock is released, even if the caller has gone.
	ctx, cancel := context.WithTimeout(x.opts.DB.Halted(), switchTimeout)
	defer cancel()
	if state, err := x.reopenMerge(ctx, x.record.ID); err != nil || state != cluster.MoveSwitched {
		return cmp.Or(errors.Join(switchErr, err), errUndone)
	}
	x.opts.Counters.MergedShards.Add(int64(len(x.record.Sources)))
	x.opts.Logger.Info("merged old shards", slog.String("table", x.table.Name), slog.Int("shards", len(x.record.Sources)),
		slog.Int("into", len(x.record.Targets)), slog.Int64("bytes", x.copiedBytes), slog.Duration("pause", time.Since(lockedAt)))
	return nil
}

// begin records the merge in the metadata and then in the groups, which need ascending IDs.
func (x *merge) begin(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	m := &x.record
	if err := x.opts.Cluster.BeginMerge(ctx, m); err != nil {
		return err
	}
	x.opts.AtStage(Recorded)
	if err := eachGroup(m.Targets, func(group schema.GroupID, ids []schema.ShardID) error {
		return x.call(ctx, group, methodBegin, &step{id: m.ID, phase: replica.MoveReceiving, shards: ids}, nil)
	}); err != nil {
		return err
	}
	defer x.opts.AtStage(Exporting)
	return eachGroup(m.Sources, func(group schema.GroupID, ids []schema.ShardID) error {
		return x.call(ctx, group, methodBegin, &step{id: m.SourcesID(), phase: replica.MoveSending, shards: ids}, nil)
	})
}

// switchOver replaces the sources by the targets, unless the sources have changed. tx has the table's lock.
func (x *merge) switchOver(ctx context.Context, tx *txn.Txn) error {
	ctx, cancel := context.WithTimeout(ctx, switchTimeout)
	defer cancel()
	m := &x.record
	if err := eachGroup(m.Sources, func(group schema.GroupID, ids []schema.ShardID) error { return x.closeSources(ctx, group, ids) }); err != nil {
		return err
	}
	x.opts.AtStage(Closed)
	// The statement holds the horizon back for the installation, and brings the catalog up to date.
	if err := tx.Statement(ctx); err != nil {
		return err
	}
	if t := x.opts.Table(m.Storage()); t == nil || t.Version != x.table.Version {
		return cluster.ErrSourcesChanged
	}
	if err := eachGroup(m.Targets, func(group schema.GroupID, _ []schema.ShardID) error {
		install := &step{id: m.ID, at: tx.Snapshot.ReadTS(), page: x.pages[group], data: replica.MergeSummary(x.copies[group])}
		return x.call(ctx, group, methodInstall, install, nil)
	}); err != nil {
		return err
	}
	x.opts.AtStage(Installed)
	// A fenced coordinator has lost the table's lock, so writers may have planned with the sources.
	if err := x.opts.Cluster.SwitchMerge(cluster.OnBehalfOf(ctx, x.opts.Coordinator.Alive()), x.table, m.ID); err != nil {
		return err
	}
	x.opts.AtStage(Switched)
	return nil
}

// closeSources stops the writes to the sources in a group. It fails if one has a commit that the plan has not seen.
func (x *merge) closeSources(ctx context.Context, group schema.GroupID, ids []schema.ShardID) error {
	isChanged := false
	err := x.call(ctx, group, methodCloseSources, &step{id: x.record.SourcesID()}, func(r *wire.Reader) {
		for _, id := range ids {
			isChanged = route.ReadTimestamp(r) != x.sizes[id].LastCommit || isChanged
		}
	})
	if err == nil && isChanged {
		return cluster.ErrSourcesChanged
	}
	return err
}

// reopenMerge settles the outcome of a merge, and lets the copy that counts take writes.
func (m *Mover) reopenMerge(ctx context.Context, id schema.Timestamp) (state cluster.MoveState, err error) {
	if m.reopenedAt(id) == 0 {
		// A switch may have succeeded unnoticed, or may still be on its way. The first write counts.
		if err := m.opts.Cluster.UndoMerge(ctx, id); err != nil {
			return 0, err
		}
	}
	record := m.opts.Cluster.View().Merge(id)
	switch {
	case record == nil:
		return 0, errors.New("another manager has finished the merge")
	case m.reopenedAt(id) != 0:
		return record.State, nil
	case record.State == cluster.MoveUndoing:
		err = m.callGroups(ctx, record.Sources, methodEnd, &step{id: record.SourcesID(), keep: true})
	default:
		if err = m.announce(ctx); err == nil {
			err = m.callGroups(ctx, record.Targets, methodActivate, &step{id: id})
		}
	}
	if err != nil {
		return 0, err
	}
	return record.State, m.noteReopened(ctx, id)
}

// finishMerge removes the spare copy and the record of a reopened merge, once nobody reads that copy.
func (m *Mover) finishMerge(ctx context.Context, record *cluster.Merge) error {
	reopened := m.reopenedAt(record.ID)
	if reopened == 0 || record.State == cluster.MoveCopying {
		return nil
	}
	spare, discard := record.Targets, &step{id: record.ID}
	if record.State == cluster.MoveSwitched {
		if horizon, err := m.opts.DB.Horizon(ctx); horizon < reopened || err != nil {
			return err
		}
		spare, discard = record.Sources, &step{id: record.SourcesID(), at: reopened}
		if err := m.callGroups(ctx, record.Targets, methodEnd, &step{id: record.ID, keep: true, at: reopened}); err != nil {
			return err
		}
	}
	if err := eachGroup(spare, func(group schema.GroupID, _ []schema.ShardID) error {
		if err := m.call(ctx, group, methodEnd, discard, nil); err != nil {
			return err
		}
		return m.opts.DB.Leaders.ClearSegmentsIn(ctx, group, record.Storage())
	}); err != nil {
		return err
	}
	return m.opts.Cluster.RemoveMerge(ctx, record.ID)
}

// callGroups runs the same step in the groups of some shards.
func (m *Mover) callGroups(ctx context.Context, shards []schema.Shard, name string, request *step) error {
	return eachGroup(shards, func(group schema.GroupID, _ []schema.ShardID) error { return m.call(ctx, group, name, request, nil) })
}

// eachGroup calls f concurrently for the groups of some shards, each with its own shards in order.
func eachGroup(shards []schema.Shard, f func(schema.GroupID, []schema.ShardID) error) error {
	var all errgroup.Group
	for group, ids := range byGroup(shards) {
		all.Go(func() error { return f(group, ids) })
	}
	return all.Wait()
}

func byGroup(shards []schema.Shard) map[schema.GroupID][]schema.ShardID {
	ids := map[schema.GroupID][]schema.ShardID{}
	for _, s := range shards {
		ids[s.Group] = append(ids[s.Group], s.ID)
	}
	return ids
}
