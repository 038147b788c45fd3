package node

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/dejaq/fasti/kv/replication/tso"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/clock"
)

// openClock starts to compare this node's clock with those of the others. The first comparison
// precedes the timestamp oracle, because timestamps can never return from the future.
func (n *Node) openClock(ctx context.Context) {
	o := clock.Options{Self: n.self.Node, Own: n.opts.Testing.Clock, Others: n.clockPeers}
	if o.Own == nil {
		o.Own = time.Now
	}
	var isCopy bool
	o.LastTrusted, isCopy = n.dir.LastRun()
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
	wasWrong, noted := false, time.Now()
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
		if hasStepped || time.Since(noted) > noteRunEvery {
			n.noteRun()
			noted = time.Now()
		}
	}))
}

// noteRunEvery is how often a node stores the time, by which its next start judges the clock.
const noteRunEvery = time.Hour

func (n *Node) noteRun() {
	n.notingRun.Lock()
	defer n.notingRun.Unlock()
	if err := n.dir.NoteRun(n.clock.Trusted(), n.isCopy.Load()); err != nil {
		n.log.Warn("failed to store the time", slog.Any("error", err))
	}
}

// clockTroubles returns the lines of /healthz about a step of the clock.
func (n *Node) clockTroubles() []string {
	switch step := time.Duration(n.clockStep.Load()).Round(time.Second); {
	case step > 0:
		return []string{fmt.Sprintf("this node's clock has jumped ahead by %s; deletion by age follows after an hour, or after fasti.confirm_clock()", step)}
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
