package fragment

import (
	"cmp"
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/executor/operator/values"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
)

// stopGrace is how long Close waits for the end message of a site, if it waits at all.
const stopGrace = time.Second

// Router finds the sites of a scan. A transaction is one: see the methods of txn.Txn.
type Router interface {
	// Divisible reports whether other nodes lead shards of a scan, and each row can be found by
	// exactly one site.
	Divisible(ctx context.Context, s read.Spec) (bool, error)
	// AtSites calls open concurrently for each site, and again for the new leaders if a site fails
	// to open. It returns nil only if each shard belongs to exactly one call that returned nil.
	AtSites(ctx context.Context, s read.Spec, open func(ctx context.Context, node schema.NodeID, read []byte) error) error
}

// Coordinator starts the fragments of one transaction.
type Coordinator struct {
	Router  Router
	Network wire.Network
	// Version is the release of this node.
	Version string
}

// Running is a fragment that all of its sites have opened.
type Running struct {
	fragment *Fragment
	cancel   context.CancelFunc
	readers  []*reader
	counts   *op.RowCounts // of the statement
	profiled bool
	brief    bool
	union    *union // nil unless the sites' rows are read by one
}

// Start opens a fragment on the sites of spec. sides are the complete right sides of Split.Joins,
// which are not needed afterwards. The sites measure their operators if profiled is set.
func (c *Coordinator) Start(q *op.Context, f *Fragment, spec read.Spec, sides []*Side, profiled bool) (*Running, error) {
	m := request{
		plan: f.plan, fileLimit: q.Spool.Limit(), profiled: profiled, brief: wire.IsBrief(q.Go),
		paced: profiled || f.split.Scan.Order.By != physical.NoOrder && f.rows == math.MaxInt64,
		options: op.Options{
			SiteWorkers: q.SiteWorkers, Off: q.Off,
			Params: f.params, Now: q.Now, Clock: q.Clock, Expiry: q.Expiry, Values: q.Values,
			BatchRows: q.BatchRows, MemoryLimit: q.Memory.Limit(), WorkMem: q.WorkMem,
		},
	}
	for _, side := range sides {
		m.chunks = append(m.chunks, len(side.chunks))
	}
	common, kinds := m.encode(c.Version), vector.KindsOf(resultTypes(f.plan))
	ctx, cancel := context.WithCancel(q.Go)
	r := &Running{fragment: f, cancel: cancel, counts: q.Rows, profiled: profiled, brief: m.brief}
	var mu sync.Mutex
	err := c.Router.AtSites(ctx, spec, func(ctx context.Context, node schema.NodeID, read []byte) (err error) {
		message := slices.Concat(common, read)
		s := &stream{node: node, began: time.Now(), paced: m.paced, staysPaced: spec.Hints.SkipLocked, profiled: profiled, bytes: int64(len(message))}
		if s.pipe, err = c.Network.Stream(ctx, node, Method, message); err != nil {
			return err
		}
		if err := s.open(sides, m.brief); err != nil {
			s.close()
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		r.readers = append(r.readers, &reader{stream: s, blocks: blocks{decoder: vector.NewBlockDecoder(kinds...)}})
		return nil
	})
	if err != nil {
		r.profiled = false
		r.Close()
		return nil, q.Explain(lost(err))
	}
	// A merge then returns equal rows in the same order each time.
	slices.SortFunc(r.readers, func(a, b *reader) int { return cmp.Compare(a.stream.node, b.stream.node) })
	return r, nil
}

// Sites returns how many sites run the fragment.
func (r *Running) Sites() int { return len(r.readers) }

// Operator returns the operator that stands for Split.At. It may be called once.
func (r *Running) Operator() (rows op.Operator, err error) {
	f, inputs := r.fragment, make([]op.Operator, len(r.readers))
	for i, reader := range r.readers {
		inputs[i] = reader
	}
	switch {
	case len(r.readers) == 1:
		rows = r.readers[0]
	case f.split.merge != nil && len(r.readers) > 0:
		if rows, err = sort.NewMerger(inputs, resultTypes(f.plan), f.split.merge); err != nil {
			return nil, err
		}
	case r.brief:
		rows = values.NewAppend(inputs) // most rows have arrived already, so receivers would only add delay
	default:
		r.union = &union{readers: r.readers}
		rows = r.union
	}
	return f.finish(rows)
}

// Close ends the fragment on all sites. The operator must be closed already.
func (r *Running) Close() {
	if r.union != nil && !r.profiled {
		r.cancel()
	}
	timer := time.AfterFunc(stopGrace, r.cancel)
	defer timer.Stop()
	if r.union != nil {
		r.union.receivers.Wait()
	}
	for _, reader := range r.readers {
		// A site that has sent as many rows as its limit allows is about to end by itself, which is
		// cheaper than to cancel it.
		if r.profiled || reader.rows > 0 && reader.rows >= r.fragment.rows {
			reader.stream.stop()
		}
		reader.stream.close()
		r.counts.AddRemote(reader.stream.examined)
	}
	r.cancel()
}

// Report adds what the sites did to the statistics of the plan's nodes, after Close. The totals of
// each site go to the node label.
func (r *Running) Report(stats func(physical.Node) *op.Stats, label physical.Node) {
	f := r.fragment
	at := slices.Index(f.origins, f.split.At)
	for _, reader := range r.readers {
		s := reader.stream
		site := op.SiteStats{Node: s.node, Rows: reader.rows, Bytes: s.bytes, Time: s.elapsed}
		if s.end != nil && len(s.end.stats) == len(f.origins) {
			site.Time = s.end.time
			// The coordinator counts the rows of At and of the nodes above it.
			if at >= 0 {
				stats(f.split.At).Add(&op.Stats{Figures: s.end.stats[at].Figures})
			}
			for i := at + 1; i < len(f.origins); i++ {
				if f.origins[i] != nil {
					stats(f.origins[i]).Add(s.end.stats[i])
				}
			}
		}
		stats(label).Add(&op.Stats{Sites: []op.SiteStats{site}})
	}
}
