package node

import (
	"context"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/dejaq/fasti/kv/replication/tso"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/clock"
)

// openClock starts to compare this node's clock with those of the others. The first comparison
// precedes the timestamp oracle, because timestamps can never return from the future.
func (n *Node) openClock(ctx context.Context) {
	o := clock.Options{Self: n.self.Node, Own: n.opts.Testing.Clock, Uptime: n.opts.Testing.Uptime, Others: n.clockPeers}
	if o.Own == nil {
		o.Own = time.Now
	}
	if o.Uptime == nil {
		o.Uptime = clock.Uptime
	}
	var isCopy bool
	o.Last, isCopy = n.dir.LastRun()
	n.isCopy.Store(isCopy)
	if n.peers != nil {
		o.Call = n.peers.Call
	}
	n.clock = clock.New(o)
	if n.peers != nil {
		remove := n.mux.Handle(clock.Method, n.clock.Answer)
		n.onClose(func(context.Context) error { remove(); return nil })
		n.clock.Compare(ctx)
	}
	n.noteRun()
	n.onClose(func(context.Context) error { n.noteRun(); return nil })
	wasWrong, noted := false, n.clock.Trusted()
	n.startJobs(&n.closers, vital("clocks", clock.CompareEvery, func(ctx context.Context) {
		if n.peers != nil {
			n.clock.Compare(ctx)
		}
		skew, step := n.clock.Skew(), n.clock.Review()
		if skew != 0 && !wasWrong {
			n.log.Warn("this node's clock differs from the others; retention and row expiry go by their time", slog.Duration("ahead", skew))
		}
		wasWrong = skew != 0
		before := time.Duration(n.clockStep.Swap(int64(step)))
		hasStepped := (step - before).Abs() > time.Second
		if hasStepped && step != 0 {
			n.log.Warn("this node's clock has jumped; retention and row expiry go by the earlier time", slog.Duration("by", step))
		}
		// The monotonic clock would leave out the time that the machine sleeps.
		if now := n.clock.Trusted(); hasStepped || now.Round(0).Sub(noted) > noteRunEvery {
			n.noteRun()
			noted = now
		}
	}))
}

// catchUpEvery is how often a node whose timestamps lag behind dates checks whether they may leap.
const catchUpEvery = 10 * time.Second

// letTimestampsCatchUp brings timestamps back to dates after a doubt. It waits until their leap would cost no
// table its gc_ttl, because none has been written for that long.
func (n *Node) letTimestampsCatchUp(c *coordinator) {
	withHistory := c.catalog.Select(func(t *schema.Table) bool { return t.History > 0 })
	n.startJobs(&c.closers, vital("timestamps", catchUpEvery, func(ctx context.Context) {
		if n.clock.Memory().Skipped == 0 {
			return
		}
		tx := c.db.Begin(txn.RepeatableRead)
		defer func() { _ = tx.Rollback(context.WithoutCancel(ctx)) }() // it has only read
		if tx.Statement(ctx) != nil {
			return // the next run tries again
		}
		for _, t := range withHistory() {
			now := tx.Snapshot.ReadTS()
			since := now - min(now>>schema.LogicalBits, schema.Timestamp(t.History/1000))<<schema.LogicalBits
			if changes, err := tx.Snapshot.ChangedSince(ctx, t, math.MinInt64, math.MaxInt64, since); err != nil || changes.Newest() > since {
				return
			}
		}
		n.clock.CatchUp()
		n.noteRun()
	}))
}

// noteRunEvery is how often a node stores the time, by which its next start judges the clock.
const noteRunEvery = time.Hour

func (n *Node) noteRun() {
	n.notingRun.Lock()
	defer n.notingRun.Unlock()
	if err := n.dir.NoteRun(n.clock.Memory(), n.isCopy.Load()); err != nil {
		n.log.Warn("failed to store the time", slog.Any("error", err))
	}
}

// clockTroubles returns the lines of /healthz about a step of the clock.
func (n *Node) clockTroubles() []string {
	switch step := time.Duration(n.clockStep.Load()).Round(time.Second); {
	case step > 0:
		return []string{fmt.Sprintf("this node's clock has jumped ahead by %s; retention and row expiry follow after an hour, or after fasti.confirm_clock()", step)}
	case step < 0:
		return []string{fmt.Sprintf("this node's clock has been set back by %s", -step)}
	}
	return nil
}

// timelineKey is where the metadata store has the record of tso.Timeline.
const timelineKey = "/timeline"

// timeline returns the oracle's access to dates and to its record of them.
func (n *Node) timeline() tso.Timeline {
	return tso.Timeline{
		Date: n.clock.Now,
		Load: func(ctx context.Context) ([]byte, error) {
			kv, _, _, err := n.meta.Get(ctx, timelineKey)
			return kv.Value, err
		},
		Save: func(ctx context.Context, record []byte) error {
			if n.cluster.View().Level() < cluster.LevelTimeline {
				return nil
			}
			_, err := n.meta.Txn(ctx, etcd.Txn{Then: []etcd.Op{etcd.Put(timelineKey, record)}})
			return err
		},
	}
}

// clockPeers returns the other members of the cluster.
func (n *Node) clockPeers() (ids []schema.NodeID) {
	for _, other := range n.cluster.View().Nodes() {
		if other.ID != n.self.Node && other.State != cluster.NodeDead {
			ids = append(ids, other.ID)
		}
	}
	return ids
}
