package due

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/packedindex"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

var errTableChanged = errors.New("the table's index has changed")

// reader reads one index in a group that this node leads.
type reader struct {
	opts  *Options
	index dueIndex
	group *replica.Group
	// codec is required by a scanner, although index entries are read without it.
	codec atomic.Pointer[mvcc.Codec]
}

// isRoutine reports whether a read has failed only because its table or its leader has changed.
func isRoutine(err error) bool {
	return errors.Is(err, errTableChanged) || errors.Is(err, replica.ErrNotLeader)
}

// moment is a timestamp that several reads can share, so that they need only one round trip in all. The zero
// value has none yet.
type moment struct {
	// clock was read before ts was taken.
	clock time.Time
	ts    schema.Timestamp
	rev   int64
	// vouched has the leaders on this node that were confirmed together with ts.
	vouched *replica.Vouched
}

// take gives the moment a timestamp, unless it has one.
func (m *moment) take(ctx context.Context, o *Options) (err error) {
	if m.ts != 0 {
		return nil
	}
	next := moment{clock: o.Clock()}
	if oracle, isRouted := o.Oracle.(*route.Oracle); isRouted {
		next.ts, next.rev, next.vouched, err = oracle.NowVouched(ctx, 1)
	} else {
		next.ts, next.rev, err = o.Oracle.Now(ctx, 1)
	}
	if err == nil {
		*m = next
	}
	return err
}

// read calls f with a snapshot that has every commit which was acknowledged before the call.
func (r *reader) read(ctx context.Context, f func(*snapshot) error) error {
	return r.readAt(ctx, new(moment), f)
}

// readAt calls f with a snapshot at a moment, which it renews if that is too old.
func (r *reader) readAt(ctx context.Context, m *moment, f func(*snapshot) error) error {
	for ; ; m.ts = 0 {
		if err := m.take(ctx, r.opts); err != nil {
			return err
		}
		ts := m.ts
		// The rows of a table that was dropped or truncated are removed only later.
		view, err := r.opts.Catalog.WaitRev(ctx, m.rev)
		if err != nil {
			return err
		}
		table := view.TableByID(r.index.table)
		if x, ok := indexOf(table, r.index.purpose); !ok || x != r.index.asStored() {
			return errTableChanged
		}
		if _, err := r.group.TableBarrier(replica.WithVouched(ctx, m.vouched), ts, r.index.storage); errors.Is(err, replica.ErrTooOld) {
			continue
		} else if err != nil {
			return err
		}
		if r.codec.Load() == nil {
			codec, err := mvcc.NewCodec(table)
			if err != nil {
				return err
			}
			r.codec.Store(codec)
		}
		// No transaction holds the horizon back for the timer. The store's snapshot keeps what is there
		// now, so it is enough that no version at ts has been collected yet.
		reads := func(id schema.GroupID) bool { return id == r.group.ID() }
		stored := r.opts.Host.Rows().Snapshot(r.opts.Data.Mark(), reads, table.Storage(), ts)
		if r.group.Horizon() > ts {
			if err := stored.Close(); err != nil {
				return err
			}
			continue
		}
		entries, err := mvcc.NewScanner(stored, r.codec.Load(), ts, false)
		if err != nil {
			return errors.Join(err, stored.Close())
		}
		entries.ExpectDeletions()
		// The timers may use an index that was packed before the table became a queue.
		scanner := packedindex.NewScanner(ctx, packedindex.Index{Table: table, Index: table.Index(r.index.id), View: stored, At: ts}, entries)
		scanner.Host = r.opts.Host
		err = f(&snapshot{ctx: ctx, index: &r.index, group: r.group.ID(), scanner: scanner, table: table, stored: stored, host: r.opts.Host, at: ts})
		return errors.Join(err, scanner.Close(), stored.Close())
	}
}
