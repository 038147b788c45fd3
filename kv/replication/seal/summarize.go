package seal

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// This file stores the summaries by which searches leave shards out (segment.Summary).

// rowsPerQuiet says how long a changed shard must be idle before its keys are read again: one more quiet
// time for so many rows. Small changes of a large shard then take a tiny share of the sealer's time.
const rowsPerQuiet = 1 << 14

// hasSummaries reports whether a table has enough shards for summaries.
func hasSummaries(view *cluster.View, t *schema.Table) bool {
	return t.Sliced() && view.ShardCount(t.Storage()) >= segment.MinSummarizedShards
}

// summarizedKeys returns the IDs of the indexes that get summaries, and 0 for the primary key.
func summarizedKeys(t *schema.Table) (ids []schema.TableID) {
	if len(t.Key) > 0 {
		ids = append(ids, 0)
	}
	for i := range t.Indexes {
		if x := &t.Indexes[i]; x.State == schema.IndexReady && !x.Inverted {
			ids = append(ids, x.ID)
		}
	}
	return ids
}

// dueSummary is a summary that is missing or outdated.
type dueSummary struct {
	segment.SummaryID
	commit schema.Timestamp
	old    *segment.Summary
}

// summarize brings the summaries of a block up to date. done is false if a shard is not idle yet.
func (p *sealPass) summarize(ctx context.Context, t *schema.Table, id segment.ID, shards []replica.ShardStat) (done bool, err error) {
	stored, err := segment.ListSummaries(p.opts.Data.Reader(), id)
	if err != nil {
		return false, err
	}
	var due []dueSummary
	var newest schema.Timestamp
	for _, sh := range shards {
		newest = max(newest, sh.LastTS)
	}
	done = true
	for _, index := range summarizedKeys(t) {
		for _, sh := range shards {
			of := segment.SummaryID{Index: index, Shard: sh.ID}
			old, pause := stored[of], p.quiet/4
			if delete(stored, of); old != nil {
				pause = p.quiet * time.Duration(1+sh.Rows/rowsPerQuiet)
			}
			written := sh.LastTS
			if awaitsItsTime(t, sh.ID) {
				written = newest // messages arrive for all future slices, so one of them is idle only by chance
			}
			switch {
			case sh.ID.Index() || sh.LastTS == 0 || copies.Latest(sh.LastTS).Summary(old) == copies.Current:
			case len(shards) == 1 && sh.Rows < int64(p.opts.PackRows): // finding the summary would cost as much as the seek
			// The end of a move may delete the keys at any moment, and they may come back with the same commit.
			case p.group.Moves().Of(sh.ID) != nil, p.quiet >= 0 && written > p.ago(pause):
				done = false
			default:
				due = append(due, dueSummary{of, sh.LastTS, old})
			}
		}
	}
	if len(due)+len(stored) == 0 {
		return done, nil
	}
	if p.node.CheckDiskSpace(id.Group) != nil {
		return false, nil
	}
	return done, p.writeSummaries(ctx, t, id, due, stored)
}

// writeSummaries stores the due summaries of a block, and deletes those of dropped indexes and shards.
func (p *sealPass) writeSummaries(ctx context.Context, t *schema.Table, id segment.ID, due []dueSummary, unused map[segment.SummaryID]*segment.Summary) error {
	local, b := p.state[id.Group], p.opts.Data.NewBatch()
	defer func() { _ = b.Close() }()
	var err error
	for of, m := range unused {
		err = errors.Join(err, segment.DeleteSummary(b, id, of.Index, m))
	}
	for more := true; more && err == nil; more = len(due) > 0 {
		if due, err = p.fillWithSummaries(ctx, b, t, id, due); err == nil && !b.Empty() {
			err = local.Apply(b)
			b.Reset()
		}
	}
	if len(p.group.Tables(id.Table)) == 0 { // they may have been written after the table was dropped
		return p.removeSummaries(p.group, id.Table)
	}
	return err
}

// fillWithSummaries makes summaries from one snapshot until a batch is full, and returns the others.
func (p *sealPass) fillWithSummaries(ctx context.Context, b *store.Batch, t *schema.Table, id segment.ID, due []dueSummary) (rest []dueSummary, err error) {
	reader, err := p.newPacker(ctx, p.group, id.Table)
	if reader == nil || err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, reader.close()) }()
	for ; len(due) > 0 && b.Len() < segment.SummaryBatchBytes; due = due[1:] {
		d, isMoving := due[0], p.group.Moves().Of(due[0].Shard) != nil
		now, _ := p.group.Shard(d.Shard)
		if !reader.shows(d.commit, now.LastTS) || isMoving {
			continue
		}
		// A queue leaves thousands of empty slices behind. Only a unique index has entries for the rows of other shards.
		var m *segment.Summary
		if x := t.Index(d.Index); now.Rows == 0 && (x == nil || !x.Unique) {
			m = segment.NewSummaryBuilder(t, x).Finish()
		} else if m, err = reader.summaryOf(ctx, t, d.SummaryID); err != nil {
			return nil, err
		}
		m.Shard, m.Commit = d.Shard, d.commit
		if err := segment.PutSummary(b, id, d.Index, m, d.old); err != nil {
			return nil, err
		}
	}
	return due, nil
}

// summaryOf reads all keys of a shard.
func (p *packer) summaryOf(ctx context.Context, t *schema.Table, of segment.SummaryID) (_ *segment.Summary, err error) {
	var x *schema.Index
	prefix := keys.AppendRowPrefix(nil, p.group.ID(), of.Shard)
	if of.Index != 0 {
		x, prefix = t.Index(of.Index), keys.AppendIndex(nil, p.group.ID(), keys.KindIndex, of.Shard, of.Index)
	}
	builder := segment.NewSummaryBuilder(t, x)
	from, to := keys.Bounds(prefix)
	var entries *packedindex.Scanner
	if x == nil {
		p.rows.Seek(from, to, nil)
	} else {
		// A summary of only the stored entries would hide the rows of a marked shard.
		index := packedindex.Index{Table: t, Index: x, View: p.snap, At: p.read.Timestamp}
		if entries, err = packedindex.Open(ctx, index); err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, entries.Close()) }()
		entries.Seek(from, to, nil)
	}
	const keysPerPace = 256
	for count := 0; err == nil; count++ {
		var key []byte
		var ok bool
		if x == nil {
			key, _, _, ok, err = p.rows.NextVersion(mvcc.MaxTimestamp)
		} else {
			key, _, ok, err = entries.NextEntry()
		}
		if !ok || err != nil {
			break
		}
		if err = builder.Add(key[len(prefix):]); count%keysPerPace == 0 {
			err = cmp.Or(err, admission.Pace(ctx))
		}
	}
	return builder.Finish(), err
}

// removeSummaries deletes the summaries of the shards of a table that a group no longer has.
func (s *Sealer) removeSummaries(g *replica.Group, table schema.TableID) error {
	return segment.RemoveSummaries(s.opts.Data, g.Local().Apply, g.ID(), table, func(id schema.ShardID) bool {
		_, exists := g.Shard(id)
		return !exists
	})
}
