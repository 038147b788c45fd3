package move

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// This file closes the full shards of a table whose primary keys are checked in their rows' slices.

const (
	// maxSearchedShards is in how many closed shards a typical new row may have to look for its key. Beyond
	// that, forwarding entries are cheaper.
	maxSearchedShards = 4
	// maxClosedAtOnce bounds the slices that are closed during one pause of the writers.
	maxClosedAtOnce = 32
)

// closeFull closes all shards but the newest in the slices that have overflowed, and records their bounds.
func (v *visit) closeFull(ctx context.Context) error {
	if layout.Of(v.table).KeyCheck != layout.InRowPlace {
		return nil
	}
	storage := v.table.Storage()
	maps.DeleteFunc(v.staysOpen, func(id schema.ShardID, _ bool) bool { return v.census.Sizes[id].Rows == 0 })
	due, err := v.dueForClosing(ctx)
	if err != nil {
		return err
	}
	v.waiting += len(due)
	for batch := range slices.Chunk(due, maxClosedAtOnce) {
		if err := v.closeSlices(ctx, batch); err != nil {
			return errors.Join(err, v.recordBounds(ctx, storage))
		}
		v.waiting -= len(batch)
		v.opts.Logger.Info("closed full shards", slog.String("table", v.table.Name), slog.Int("slices", len(batch)))
	}
	return v.recordBounds(ctx, storage)
}

// dueForClosing returns a shard of each slice and partition that has overflowed and is worth closing.
func (v *visit) dueForClosing(ctx context.Context) ([]schema.ShardID, error) {
	view, storage := v.census.View, v.table.Storage()
	var due []schema.ShardID
	for _, s := range view.AllShards(storage) {
		if s.ID.Sequence == 0 || int(s.ID.Sequence) != len(view.Closed(storage).Beside(s.ID))+1 || !s.State.Live() || v.staysOpen[s.ID] {
			continue
		}
		switch isWorth, err := v.isWorthClosing(ctx, view.Slice(storage, s.ID.Start, s.ID.Partition)); {
		case err != nil:
			return nil, err
		case isWorth:
			due = append(due, s.ID)
		default:
			v.staysOpen[s.ID] = true
		}
	}
	return due, nil
}

// isWorthClosing judges the shards of a slice and partition. It takes the rows of the newest one as a
// sample of those to come, which have to search many closed shards if they arrive in no order.
func (v *visit) isWorthClosing(ctx context.Context, shards []schema.Shard) (bool, error) {
	full := shards[:len(shards)-1]
	if len(full) <= maxSearchedShards || len(full) > cluster.MaxClosedShards {
		return len(full) <= maxSearchedShards, nil
	}
	sample, typicalTime, err := v.measureKeys(ctx, shards[len(full)], v.draft)
	searched := 0
	for i := 0; i < len(full) && searched <= maxSearchedShards && err == nil; i++ {
		b := v.census.View.Closed(v.table.Storage()).Bounds(full[i].ID)
		if b == nil || b.Since == 0 {
			b = new(cluster.KeyBounds)
			*b, _, err = v.measureKeys(ctx, full[i], v.draft)
		}
		keysOverlap := bytes.Compare(b.FirstKey, sample.LastKey) <= 0 && bytes.Compare(sample.FirstKey, b.LastKey) <= 0
		if keysOverlap && b.FirstTime <= typicalTime && typicalTime <= b.LastTime {
			searched++
		}
	}
	return searched <= maxSearchedShards, err
}

// closeSlices closes all shards but the newest in the slices and partitions of some shards of one table.
func (m *Mover) closeSlices(ctx context.Context, ids []schema.ShardID) error {
	end, err := m.takeTurn(ctx)
	if err != nil {
		return err
	}
	defer end()
	tx, storage := m.opts.DB.Begin(txn.ReadCommitted), ids[0].Table
	defer func() { _ = tx.Rollback(ctx) }() // it has nothing but the lock
	if _, err := m.lockWriters(ctx, tx, storage, func() (int64, error) { return 0, nil }); err != nil {
		return err
	}
	limited, cancel := context.WithTimeout(ctx, switchTimeout)
	defer cancel()
	// No commit checks the closed shards. So a writer must find all their rows, even with an older timestamp.
	if err := m.opts.DB.Leaders.CatchUpWith(limited, storage); err != nil {
		return err
	}
	m.opts.AtStage(Closed)
	// A fenced coordinator has lost the table's lock, so writers may be adding keys to those shards.
	whileLocked := cluster.OnBehalfOf(limited, m.opts.Coordinator.Alive())
	for _, id := range ids {
		shards := m.opts.Cluster.View().Slice(storage, id.Start, id.Partition)
		if len(shards) == 0 {
			continue
		}
		if _, err := m.opts.Cluster.CloseShards(whileLocked, shards[len(shards)-1].ID); err != nil {
			m.cancelClosing()
			return err
		}
	}
	m.opts.AtStage(Switched)
	return m.announce(limited)
}

// cancelClosing keeps the caller from releasing the table's lock while a request to close shards may still
// arrive. If the metadata stays unreachable, the coordinator ends, and that voids the request too.
func (m *Mover) cancelClosing() {
	for m.opts.DB.Halted().Err() == nil {
		ctx, cancel := context.WithTimeout(m.opts.DB.Halted(), switchTimeout)
		err := m.opts.Cluster.CancelClosing(ctx)
		if cancel(); err == nil {
			return
		}
		time.Sleep(FinishEvery)
	}
}

// recordBounds reads the keys of the closed shards that have no bounds yet, whichever manager has closed them.
func (m *Mover) recordBounds(ctx context.Context, storage schema.TableID) error {
	for _, s := range m.opts.Cluster.View().AllShards(storage) {
		if b := m.opts.Cluster.View().Closed(storage).Bounds(s.ID); b != nil && b.Since == 0 && s.State.Live() {
			if err := m.recordBoundsOf(ctx, s.ID); err != nil {
				return err
			}
		}
	}
	return nil
}

func (m *Mover) recordBoundsOf(ctx context.Context, id schema.ShardID) error {
	end, err := m.takeTurn(ctx) // the shard must not move away while it is read
	if err != nil {
		return err
	}
	defer end()
	return m.measureAndRecord(ctx, id, nil)
}

// measureAndRecord records the bounds of a closed shard that cannot move. draft is as for measureKeys.
func (m *Mover) measureAndRecord(ctx context.Context, id schema.ShardID, draft []byte) error {
	view := m.opts.Cluster.View()
	s, ok := view.Shard(id)
	if !ok {
		return nil
	}
	// Statements above the bounds' timestamp then know of the closing, and need no forwarding entries.
	if err := m.announce(ctx); err != nil {
		return err
	}
	bounds, _, err := m.measureKeys(ctx, s, draft)
	if err != nil {
		return err
	}
	return m.opts.Cluster.SetKeyBounds(ctx, view, id, bounds)
}

// measureKeys returns the present bounds of a shard's keys, and the mean of their times.
// draft is the encoded descriptor of a table that is not in the catalog yet, or nil.
func (m *Mover) measureKeys(ctx context.Context, s schema.Shard, draft []byte) (b cluster.KeyBounds, meanTime int64, err error) {
	// The first shard of an old slice may have a forwarding entry for each of a billion rows.
	ctx, cancel := context.WithTimeout(ctx, 30*stepTimeout)
	defer cancel()
	err = m.call(ctx, s.Group, methodMeasureKeys, &step{shards: []schema.ShardID{s.ID}, data: draft}, func(r *wire.Reader) {
		b = cluster.KeyBounds{Since: route.ReadTimestamp(r), FirstTime: r.Int(), LastTime: r.Int(), FirstKey: r.Bytes(), LastKey: r.Bytes()}
		meanTime = r.Int()
	})
	return b, meanTime, err
}

// measureKeys answers Mover.measureKeys at the leader of the shard's group.
func (s *server) measureKeys(ctx context.Context, g *replica.Group, r *step, out *wire.Writer) error {
	return s.scan(ctx, g, r, r.data, func(scanner *mvcc.Scanner, codec *mvcc.Codec, at schema.Timestamp) error {
		var b cluster.KeyBounds
		times, rows, first, offsets := layout.Of(codec.Table()), 0, int64(0), 0.0
		from, to := keys.ShardBounds(g.ID(), r.shards[0])
		for scanner.Seek(from, to, nil); ; rows++ {
			locator, _, _, ok, err := scanner.NextVersion(mvcc.MaxTimestamp)
			if err == nil && rows%mvcc.PartRows == 0 {
				err = admission.Pace(ctx)
			}
			if err != nil {
				return err
			}
			if !ok {
				break
			}
			value, ok := codec.KeyInt(locator[keys.RowOffset:], times.Table.Time)
			if !ok {
				return mvcc.ErrCorrupt
			}
			us := times.Micros(value)
			if b.Add(locator[keys.RowOffset:], us); rows == 0 {
				first = us
			}
			offsets += float64(us - first)
		}
		out.Uint(uint64(at))
		out.Int(b.FirstTime)
		out.Int(b.LastTime)
		out.Bytes(b.FirstKey)
		out.Bytes(b.LastKey)
		out.Int(first + int64(offsets/float64(max(rows, 1))))
		return nil
	})
}
