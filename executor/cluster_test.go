package executor_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/fragment"
	"github.com/dejaq/fasti/executor/operator/scan"
	"github.com/dejaq/fasti/executor/operator/scan/scantest"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
)

// cluster divides the rows of a store among sites in one process. Site i is node i+1.
type cluster struct {
	store  *scantest.Mem
	sites  int
	site   *fragment.Site
	mux    wire.Mux
	memory *op.Account
	visits atomic.Int64 // that have not ended
	// local makes every scan one that this node leads.
	local bool
	// serve, if not nil, stands in for the handler of all sites.
	serve wire.StreamHandler
	// onBuild, if not nil, may replace the operators of a site.
	onBuild func(op.Operator) op.Operator

	mu    sync.Mutex
	plans []string // the shapes of the fragments that the first site has run
	// spreads counts the fragments that have been sent to the sites.
	spreads atomic.Int32
}

func newClusterDatabase(sites int) *database {
	d := &database{Mem: scantest.New(), tables: map[string]*schema.Table{}}
	d.options = op.Options{Workers: 3, Now: time.Unix(1e9, 0), Clock: time.Unix(1e9, 0)}
	d.ShardRows, d.MorselRows = 7, 5
	c := &cluster{store: d.Mem, sites: sites, memory: op.NewAccount(nil, 1<<30)}
	c.site = &fragment.Site{Build: c.build, Memory: c.memory, Workers: 2, Version: "test", Logger: slog.New(slog.DiscardHandler)}
	c.mux.HandleExchange(fragment.Method, func(ctx context.Context, request []byte, pipe wire.Pipe) ([]byte, error) {
		if c.serve != nil {
			return nil, c.serve(ctx, request, pipe)
		}
		return c.site.Serve(ctx, request, pipe)
	})
	d.cluster = c
	return d
}

// serveThrough runs a fragment, and sends its last message through the pipe too, where a test can change it.
func (c *cluster) serveThrough(ctx context.Context, request []byte, pipe wire.Pipe) error {
	last, err := c.site.Serve(ctx, request, pipe)
	if err != nil {
		return err
	}
	return pipe.Send(last)
}

func (c *cluster) coordinator() *fragment.Coordinator {
	if c == nil {
		return nil
	}
	return &fragment.Coordinator{Router: c, Network: wire.Loopback(func(schema.NodeID) *wire.Mux { return &c.mux }), Version: "test"}
}

func (c *cluster) Divisible(context.Context, read.Spec) (bool, error) { return !c.local, nil }

func (c *cluster) AtSites(ctx context.Context, _ read.Spec, open func(context.Context, schema.NodeID, []byte) error) error {
	c.spreads.Add(1)
	errs := make([]error, c.sites)
	var all sync.WaitGroup
	for i := range c.sites {
		all.Go(func() { errs[i] = open(ctx, schema.NodeID(i+1), []byte{byte(i)}) })
	}
	all.Wait()
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) visit(_ context.Context, read []byte) (scan.Store, func(), error) {
	if len(read) != 1 {
		return nil, nil, errors.New("invalid read")
	}
	c.visits.Add(1)
	return scantest.Part{Mem: c.store, Index: uint64(read[0]), Parts: uint64(c.sites)}, func() { c.visits.Add(-1) }, nil
}

func (c *cluster) build(ctx context.Context, t fragment.Task) (op.Operator, func(), error) {
	if string(t.Read) == "\x00" {
		c.mu.Lock()
		c.plans = append(c.plans, shape(t.Plan))
		c.mu.Unlock()
	}
	root, release, err := executor.Visit(c.visit).Build(ctx, t)
	if err == nil && c.onBuild != nil {
		root = c.onBuild(root)
	}
	return root, release, err
}

// shape names the nodes of a fragment that do more than pass rows on, top first.
func shape(n physical.Node) string {
	var names []string
	for ; ; n = n.Inputs()[0] {
		switch n := n.(type) {
		case *physical.Gather, *physical.Project:
		case *physical.Scan:
			return strings.Join(append(names, fmt.Sprintf("%s/%d", n.Table.Name, len(n.Filter))), " ")
		default:
			names = append(names, strings.TrimPrefix(fmt.Sprintf("%T", n), "*physical."))
		}
	}
}

// spreadCount returns 0 without a cluster.
func (c *cluster) spreadCount() int32 {
	if c == nil {
		return 0
	}
	return c.spreads.Load()
}
