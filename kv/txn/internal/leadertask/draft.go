package leadertask

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/replication/seal"
	"github.com/dejaq/fasti/kv/txn/internal/fill"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// This file packs a draft between the transactions that fill it. Row versions take about ten times the
// space of packed rows, so a table might otherwise not fit on the disk that it came from.

const methodPackDraft, methodCompactDraft = "site.pack-draft", "node.compact-draft"

// DraftCloser closes the full shards of one draft, which no transaction is writing. After an error they
// may still close at any time, so the draft must be given up.
type DraftCloser func(context.Context) error

// CloseDraftsWith sets the function that returns the DraftCloser of a draft, or nil if it needs none.
func (l *Leaders) CloseDraftsWith(newCloser func(*schema.Table) DraftCloser) {
	l.newCloser.Store(&newCloser)
}

// DraftPacker returns the fill.Options.EndRound that packs a draft, or nil if its rows cannot be packed.
func (l *Leaders) DraftPacker(t *schema.Table) func(ctx context.Context, rows int64, jobs int) error {
	if c, err := l.Sites.Local.Codec(t); err != nil || !c.Packs() {
		return nil
	}
	p := &draftPacker{leaders: l, table: t}
	if newCloser := l.newCloser.Load(); newCloser != nil {
		p.closeFull = (*newCloser)(t)
	}
	return p.endRound
}

// draftPacker packs one draft.
type draftPacker struct {
	leaders   *Leaders
	table     *schema.Table
	closeFull DraftCloser // or nil
	// packedUntil is the timestamp of the last round that has packed all of its shards.
	packedUntil schema.Timestamp
}

// endRound closes and packs the shards that have changed since the last round. No transaction may be writing the
// draft. Packing only saves space, so a failure leaves the shards to the next round.
func (f *draftPacker) endRound(ctx context.Context, rows int64, jobs int) error {
	if f.closeFull != nil {
		if err := f.closeFull(ctx); err != nil {
			return txnerr.FromGroup(err)
		}
	}
	if err := f.pack(ctx, rows, jobs); err != nil && ctx.Err() == nil {
		f.leaders.Sites.Logger.Warn("failed to pack a table that is being filled", slog.String("table", f.table.Name), slog.Any("error", err))
	}
	return nil
}

func (f *draftPacker) pack(ctx context.Context, rows int64, jobs int) error {
	l, t := f.leaders, f.table
	until, release, err := l.Snapshot(ctx)
	if err != nil {
		return err
	}
	release() // nobody collects the only versions of a draft's rows
	groups := l.GroupsOf(t.Storage())
	var packed, unfinished atomic.Int64
	err = remotescan.InParallel(ctx, len(groups), func(ctx context.Context, i int) error {
		return groups[i].Call(ctx, remotescan.Method(methodPackDraft), func(w *wire.Writer) {
			w.Bytes(schema.AppendTable(nil, t))
			w.Uint(uint64(f.packedUntil))
			w.Uint(uint64(until))
			w.Uint(uint64(jobs))
		}, func(r *wire.Reader) {
			if packed.Add(r.Int()); !r.Bool() {
				unfinished.Add(1)
			}
		})
	})
	if err == nil && unfinished.Load() == 0 {
		f.packedUntil = until
	}
	if packed.Load() == 0 {
		return err
	}
	// Compacting the parts rewrites all of them. That pays only if rows out of order have replaced many.
	return errors.Join(err, l.compactDraft(ctx, t.Storage(), packed.Load() > rows/4))
}

func (l *Leaders) servePackDraft(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	table, err := schema.DecodeTable(in.Bytes())
	d := seal.Draft{Table: table, Since: route.ReadTimestamp(in), Until: route.ReadTimestamp(in), Jobs: max(1, int(in.UintMax(fill.MaxJobs)))}
	if err := errors.Join(err, in.Done()); err != nil {
		return err
	}
	packed, done, err := l.Sealer.PackDraft(l.Sites.Local.Host.Admission().Ensure(ctx), g, d)
	out.Int(packed)
	out.Bool(done)
	return err
}

// compactDraft frees the space of a draft's replaced versions on every node. A store would do that
// by itself only after many more have arrived.
func (l *Leaders) compactDraft(ctx context.Context, storage schema.TableID, withParts bool) error {
	if !l.Sites.Local.Shared() {
		return l.compactDraftHere(ctx, storage, withParts)
	}
	ctx, cancel := context.WithTimeout(ctx, route.RetryFor)
	defer cancel()
	var w wire.Writer
	w.Uint(uint64(storage))
	w.Bool(withParts)
	if err := l.EachNode(ctx, methodCompactDraft, w.B); ctx.Err() == nil {
		return err
	}
	return nil // a slow or frozen node must not stop the filling
}

func (l *Leaders) serveCompactDraft(ctx context.Context, request []byte) ([]byte, error) {
	r := wire.NewReader(request)
	storage, withParts := route.ReadTableID(r), r.Bool()
	if err := r.Done(); err != nil {
		return nil, err
	}
	return nil, remotescan.Errors().Encode(l.compactDraftHere(ctx, storage, withParts))
}

func (l *Leaders) compactDraftHere(ctx context.Context, storage schema.TableID, withParts bool) error {
	sizes := map[keys.Kind]uint64{}
	for _, g := range l.Sites.Local.Host.Groups() {
		for _, kind := range []keys.Kind{keys.KindRow, keys.KindIndex, keys.KindPart} {
			size, err := l.Sites.Local.Data.DiskUsage(keys.TableBounds(g.ID(), kind, storage))
			if err != nil {
				return err
			}
			sizes[kind] += size
		}
	}
	kinds, replaced := []keys.Kind{keys.KindRow}, sizes[keys.KindRow]
	if withParts {
		kinds, replaced = append(kinds, keys.KindPart), replaced+sizes[keys.KindPart]
	}
	// The index entries share files with the versions, so a compaction rewrites many of them too.
	if replaced < sizes[keys.KindIndex]/2 {
		return nil
	}
	return l.CompactKinds(ctx, storage, kinds...)
}
