package sim

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"maps"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	kvread "github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

var feedWorlds = flag.Int("feeds", 1, "how many worlds TestFeeds runs")

// recordLedger is txn.Options.Record for ledgers. A record has one row's key, old value and new value.
func recordLedger(c txn.Change, add txn.AddRecord) error {
	for _, row := range c.Rows {
		var w wire.Writer
		var k int64
		for _, columns := range [][]*vector.Vector{c.Old, c.New} {
			if columns == nil {
				w.String("")
				continue
			}
			k = vector.At(columns[0], int(row)).I
			w.Bytes(columns[1].Bytes(int(row)))
		}
		w.Uint(uint64(k))
		if err := add(1, 0, w.B); err != nil {
			return err
		}
	}
	return nil
}

// follower keeps a copy of a ledger current through a slot, on changing nodes.
type follower struct {
	*ledger
	slot string
	// rows is the table at position.
	rows     map[byte]string
	position schema.Timestamp
	// seen has every record by its position.
	seen map[schema.Timestamp][]byte
}

func holderOf(c *coordinator) feed.Holder { return feed.Holder{Node: c.Node, Epoch: c.Epoch} }

func (w *world) newPublishedLedger(layout func(*schema.Table)) *ledger {
	w.withCoordinator(func(c *coordinator) error {
		change := w.node(c.Node).up().roles.catalog.As(c.Coordinator).Begin()
		publication := &schema.Object{ID: schema.NewID, Kind: schema.PublicationObject, Name: "p", Publication: &schema.Publication{Operations: schema.AllOperations}}
		_, err := change.Apply(c.ctx, &schema.Change{At: schema.ByVersions, Objects: []*schema.Object{publication}})
		if err == nil {
			_, err = change.Commit(c.ctx, catalog.Rows{})
		}
		return err
	})
	time.Sleep(time.Second) // until all nodes know it
	return w.newLedger(sparse, 0, 128, func(t *schema.Table) {
		layout(t)
		t.Feed.Publications = []schema.Published{{Name: "p", IsListed: true}}
	})
}

func (l *ledger) newFollower(slot string) *follower {
	f := &follower{ledger: l, slot: slot, seen: map[schema.Timestamp][]byte{}}
	l.withCoordinator(func(c *coordinator) error {
		h, err := c.feeds.Create(c.ctx, feed.Slot{Name: slot, Holder: holderOf(c)}, func(ctx context.Context) (schema.Timestamp, error) {
			x := c.db.Begin(txn.RepeatableRead)
			err := x.Statement(ctx)
			if f.position = x.Snapshot.ReadTS(); err == nil {
				f.rows, _, err = scan(ctx, x, kvread.Spec{Table: l.table, Columns: []int{0, 1}, Lo: math.MinInt64, Hi: math.MaxInt64}, 0)
			}
			return f.position, errors.Join(err, x.Rollback(ctx))
		})
		if err == nil {
			h.Release(c.ctx)
		}
		return err
	})
	return f
}

// follow reads from the slot's position until it has caught up so many times. It confirms only what earlier
// calls have read, so most records arrive twice.
func (f *follower) follow(c *coordinator, rounds int) error {
	ctx, cancel := context.WithTimeout(c.ctx, 4*patience)
	defer cancel()
	h, err := c.feeds.Acquire(ctx, f.slot, holderOf(c))
	if err != nil {
		return err
	}
	defer h.Release(ctx)
	reader, before := h.NewReader(0), f.position
	for pending := []feed.Record(nil); rounds > 0; {
		records, err := reader.Read(ctx, nil)
		if err != nil {
			return err
		}
		for _, r := range records {
			if pending = append(pending, r); r.EndsTransaction() {
				f.apply(pending)
				pending = nil
			}
		}
		if f.position = max(f.position, reader.Position()); len(records) == 0 {
			rounds--
			sleep(ctx, 3*time.Millisecond)
		}
	}
	return h.Confirm(ctx, before)
}

// apply applies a transaction. Its old values show whether an earlier one is missing.
func (f *follower) apply(records []feed.Record) {
	for _, r := range records {
		if r.End <= f.position {
			if !bytes.Equal(f.seen[r.Last], r.Data) {
				f.t.Errorf("position %d has had both %q and %q (F3)", r.Last, f.seen[r.Last], r.Data)
			}
			continue
		}
		in := wire.NewReader(r.Data)
		old, now, k := string(in.Bytes()), string(in.Bytes()), byte(in.Uint())
		if f.rows[k] != old || r.Begin != records[0].Begin || f.seen[r.Last] != nil {
			f.t.Errorf("key %d has %q, but the record %+v replaces %q (F2)", k, f.rows[k], r, old)
		}
		f.rows[k], f.seen[r.Last] = now, r.Data
	}
	f.position = max(f.position, records[0].End)
}

func (f *follower) requireEqual() {
	f.withCoordinator(func(c *coordinator) error { return f.follow(c, 1) })
	known := maps.Clone(f.known)
	maps.DeleteFunc(known, func(_ byte, value string) bool { return value == "" })
	require.Equal(f.t, known, f.rows, "F1")
}

// writeFarApart writes in several groups, and takes one write back.
func (t *ledgerTxn) writeFarApart(k byte) error {
	mark := t.x.Savepoint()
	if err := t.write(k+1, false); err != nil || t.x.Outdated() {
		return err
	}
	delete(t.written, k+1)
	err := t.x.RollbackTo(mark)
	for i := byte(0); i < 3 && err == nil && !t.x.Outdated(); i++ {
		err = t.write(k+80*i, i == 1)
	}
	return err
}

// awaitTrimmed waits until no replica has a record.
func (w *world) awaitTrimmed() {
	for _, n := range w.nodes {
		for rounds, size := 0, int64(1); size > 0; rounds++ {
			require.Less(w.t, rounds, 40, "node %d keeps %d bytes of records (F5)", n.id, size)
			for _, other := range w.nodes {
				_ = other.up().roles.feeds.Maintain(w.t.Context()) // the next round repeats it
			}
			time.Sleep(20 * time.Millisecond)
			size = n.up().roles.feeds.LocalUsage(feed.Slot{}).Bytes
		}
	}
}

// TestFeeds follows a table whose shards merge and move, under all faults (F1 to F3).
func TestFeeds(t *testing.T) {
	gotest.Slow(t)
	for i := 0; i < *feedWorlds && !t.Failed(); i++ {
		withLedgerWorld(t, uint64(2*i+3), func(w *world) {
			l := w.newPublishedLedger(ledgerLayouts[i%len(ledgerLayouts)])
			ctx, stop := context.WithCancel(w.t.Context())
			var clients sync.WaitGroup
			repeat := func(pause time.Duration, f func(*rand.Rand, *node)) {
				rng := rand.New(rand.NewPCG(w.seed, w.rng.Uint64()))
				clients.Go(func() { every(ctx, pause, func(context.Context) { f(rng, w.nodes[rng.IntN(len(w.nodes))]) }) })
			}
			// The checks judge what these calls have done.
			repeat(0, func(rng *rand.Rand, _ *node) { l.work(rng, ctx.Done()) })
			repeat(100*time.Millisecond, func(rng *rand.Rand, n *node) {
				_ = l.transact(n, txn.ReadCommitted, true, func(t *ledgerTxn) error { return t.writeFarApart(byte(rng.IntN(16))) })
			})
			repeat(time.Second, func(*rand.Rand, *node) { _ = l.tidy() })
			repeat(20*time.Millisecond, func(_ *rand.Rand, n *node) {
				if c, _ := n.enterCoordinator(); c != nil {
					defer c.users.Done()
					_ = c.feeds.Maintain(c.ctx)
				}
			})
			time.Sleep(time.Second)
			f := l.newFollower("s")
			repeat(100*time.Millisecond, func(_ *rand.Rand, n *node) {
				if c, _ := n.enterCoordinator(); c != nil {
					defer c.users.Done()
					_ = f.follow(c, 20)
				}
			})
			time.Sleep(2 * time.Second)
			w.net.setFair(false)
			w.trouble()
			w.heal()
			time.Sleep(5 * time.Second)
			stop()
			clients.Wait()
			l.check()
			f.requireEqual()
			f.requireEqual() // confirms the end
			w.awaitTrimmed()
			require.Greater(w.t, len(f.seen), 20)
		})
	}
}

// TestFeedScenarios has a transaction of many pages, and a slot that is lost while it is being read (F4).
func TestFeedScenarios(t *testing.T) {
	gotest.Slow(t)
	withLedgerWorld(t, 3, func(w *world) {
		l := w.newPublishedLedger(ledgerLayouts[0])
		f := l.newFollower("s")
		l.insist(func(t *ledgerTxn) (err error) {
			for k := byte(1); k < 12 && err == nil; k += 2 {
				err = t.x.Insert(t.ctx, t.table, t.next(k, strings.Repeat("long", 150_000)))
			}
			return err
		})
		f.requireEqual()
		w.withCoordinator(func(c *coordinator) error {
			h, err := c.feeds.Acquire(c.ctx, "s", holderOf(c))
			require.NoError(w.t, err)
			reader := h.NewReader(f.position)
			records, err := reader.Read(c.ctx, nil)
			require.NoError(w.t, err)
			require.Empty(w.t, records)
			l.writeNow(0)
			w.slotLimit.Store(1)
			w.awaitTrimmed()
			_, err = reader.Read(c.ctx, nil)
			require.ErrorContains(w.t, err, "the slot is lost because it needed")
			return nil
		})
	})
}
