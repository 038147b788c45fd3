package executor

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/exchange"
	"github.com/dejaq/fasti/executor/operator/join"
	"github.com/dejaq/fasti/executor/operator/scan"
	"github.com/dejaq/fasti/planner/physical"
)

// gather makes a Gather over the part of a plan below n. Its workers share the
// scans, each reading other rows, and the right sides of joins, which are built
// once. A part that cannot be cut so runs in place, as one.
func (b *builder) gather(n *physical.Gather) (op.Operator, error) {
	if b.env.analysis.ForbidsReadAhead(n) {
		return b.build(n.Input)
	}
	if branches := b.branches(n); branches != nil {
		return b.union(branches)
	}
	if b.scans != nil || b.serial || !divisible(n.Input) && !readsBuckets(n.Input) {
		return b.build(n.Input)
	}
	c := &chain{builder: b.alone(), node: n.Input}
	c.builder.scans, c.builder.builds = map[*physical.Scan]*scan.Source{}, map[*physical.Join]*join.Build{}
	if err := c.share(n.Input); err != nil {
		return nil, err
	}
	first, err := c.Make()
	if err != nil {
		return nil, err
	}
	if c.builder.buckets != nil {
		return exchange.New(bucketChain{c}, first), nil
	}
	return exchange.New(c, first), nil
}

// alone returns a builder for a part of b's plan that is built once and not shared by workers.
func (b *builder) alone() *builder {
	return &builder{env: b.env, work: b.work, ctes: b.ctes, placed: b.placed, inputs: b.inputs, chunk: b.chunk, floors: b.floors, bypassed: b.bypassed, limits: b.limits}
}

// divisible reports whether workers that share the scans of n give, together,
// the rows that one gives.
func divisible(n physical.Node) bool {
	if !n.Traits().Has(physical.Divisible) {
		return false
	}
	inputs := n.Inputs()
	switch n := n.(type) { // the other inputs of these nodes are read once for all workers
	case *physical.Choose:
		inputs = n.Branches
	case *physical.Join:
		inputs = inputs[:1]
	case *physical.Pieces: // each worker reads whole pieces
		return true
	}
	return !slices.ContainsFunc(inputs, func(in physical.Node) bool { return !divisible(in) })
}

// chain is what the workers of one Gather run and share.
type chain struct {
	builder *builder
	node    physical.Node
	builds  []*join.Build // from the top down
}

// share makes what the workers share below n.
func (c *chain) share(n physical.Node) error {
	if r := physical.BucketsOf(n); r != nil {
		return c.shareBuckets(n, r)
	}
	if c.builder.split(n) != nil {
		c.shareFragment(n)
		return nil
	}
	inputs := n.Inputs()
	switch n := n.(type) {
	case *physical.Choose:
		if c.builder.choices == nil {
			c.builder.choices = map[*physical.Choose]*choice{}
		}
		c.builder.choices[n], inputs = c.builder.alone().choice(n), n.Branches
	case *physical.Scan:
		c.builder.scans[n] = scan.NewSource(c.builder.env.Txn, n)
		return nil
	case *physical.Join:
		right, err := c.builder.alone().right(n)
		if err != nil {
			return err
		}
		if c.builder.builds[n], err = c.builder.newBuild(right, n); err != nil {
			return err
		}
		c.builds = append(c.builds, c.builder.builds[n])
		return c.share(n.Left)
	}
	for _, in := range inputs {
		if err := c.share(in); err != nil {
			return err
		}
	}
	return nil
}

// Open opens the scans: there are as many workers as shards to read, at most.
func (c *chain) Open(q *op.Context) (workers int, err error) {
	workers, err = c.open(q, c.node)
	return max(workers, 1), err
}

// aloneBatches is how many full batches one worker has read before a second is of any use:
// starting it takes 100 µs, in which queries of few expressions read 10,000 to 50,000 rows.
const aloneBatches = 8

// open opens the scans below n and returns how many shards they read, but for small ones.
func (c *chain) open(q *op.Context, n physical.Node) (shards int, err error) {
	if s := c.builder.shared[n]; s != nil {
		err := s.rows.Open(q)
		return s.source.sites(), err
	}
	switch n := n.(type) {
	case *physical.Pieces:
		return c.openPieces(q, n)
	case *physical.Repartition:
		return 0, c.builder.buckets.Open(q)
	case *physical.Scan:
		s := c.builder.scans[n]
		s.Renew()
		if err := s.Open(q); err != nil {
			return 0, err
		}
		if s.Small(aloneBatches * int64(q.BatchRows)) {
			return 0, nil
		}
		shards, _ = s.Shards()
		return shards, nil
	case *physical.Choose:
		shared := c.builder.choices[n]
		if err := shared.decide(q); err != nil {
			return 0, err
		}
		return c.open(q, shared.taken)
	case *physical.Join:
		if q, err = c.builder.builds[n].Feed(q); err != nil {
			return 0, err
		}
		return c.open(q, n.Left)
	}
	for _, in := range n.Inputs() {
		k, err := c.open(q, in)
		if err != nil {
			return 0, err
		}
		shards += k
	}
	return shards, nil
}

// Make builds one worker's operators.
func (c *chain) Make() (op.Operator, error) { return c.builder.build(c.node) }

// Close closes the scans and the right sides.
func (c *chain) Close() error {
	var errs []error
	if c.builder.buckets != nil {
		errs = append(errs, c.builder.buckets.Close())
	}
	for _, s := range c.builder.scans {
		errs = append(errs, s.Close())
	}
	for _, s := range c.builder.shared {
		errs = append(errs, s.rows.Close())
	}
	// The input of a lower Build may still be using the key filters of a higher one.
	for _, j := range slices.Backward(c.builds) {
		errs = append(errs, j.Close())
	}
	return errors.Join(errs...)
}
