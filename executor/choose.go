package executor

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/join"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
)

// choice is the operator of a physical.Choose. It builds a probe or a branch only when that has to run.
type choice struct {
	builder *builder
	node    *physical.Choose
	// built keeps the operators for the next run of the plan.
	built map[physical.Node]op.Operator
	// taken is the selected branch. The workers of a Gather take that of the choice in builder.choices.
	taken   physical.Node
	running op.Operator
	// fed holds the rows of the probe, if the node has a Feed.
	fed *join.Build

	q *op.Context
	// probes are those that are open. Each has returned at least probed rows.
	probes []openProbe
	probed int
	// firstRound is the number of rows that the first round reads of each probe.
	firstRound int
	early      earlyStart
}

type openProbe struct {
	op.Operator
	rows int
}

func (b *builder) choice(n *physical.Choose) *choice {
	return &choice{builder: b, node: n, built: map[physical.Node]op.Operator{}, firstRound: physical.FirstProbeRows}
}

// operator returns an operator of n that can be opened.
func (c *choice) operator(n physical.Node) (_ op.Operator, err error) {
	if !op.CanReuse(c.built[n]) {
		b := c.builder
		if len(c.node.Order) > 0 && slices.Contains(c.node.Probes, n) {
			b = new(*b)
			b.resizeProbe = func(_ *op.Context, planned int) int { return min(planned, c.firstRound) }
		}
		c.built[n], err = b.build(n)
	}
	return c.built[n], err
}

// Open selects a branch and opens it.
func (c *choice) Open(q *op.Context) (err error) {
	c.q, c.taken, c.probed = q, nil, 0
	switch shared := c.builder.choices[c.node]; {
	case shared != nil:
		c.taken = shared.taken
	case c.node.Feed != nil:
		q, err = c.feed(q)
	case len(c.node.Order) > 0:
		return c.startEarly()
	default:
		err = c.decide(q)
	}
	if err != nil {
		return err
	}
	return c.openTaken(q)
}

func (c *choice) openTaken(q *op.Context) (err error) {
	if c.running, err = c.operator(c.taken); err != nil {
		return err
	}
	return c.running.Open(q)
}

// decide runs the whole race of the probes.
func (c *choice) decide(q *op.Context) error {
	c.q, c.taken, c.probed = q, nil, 0
	return c.race(c.node.Most)
}

// race reads at least so many rows of each probe, and selects the branch of the first probe that ends. It reads
// twice as many rows in every round, so that no probe is read much further than the shortest.
func (c *choice) race(rows int) (err error) {
	n := c.node
	for c.taken == nil && err == nil && c.probed < max(rows, 1) {
		c.probed = min(2*c.probed+c.firstRound, n.Most)
		for i := 0; i < len(n.Probes) && c.taken == nil && err == nil; i++ {
			err = c.advance(i)
		}
		if c.taken == nil && c.probed == n.Most {
			c.taken = n.Branches[n.Otherwise]
		}
	}
	if c.taken != nil || err != nil {
		return errors.Join(err, c.closeProbes())
	}
	return nil
}

// advance reads the rows of probe i for the current round.
func (c *choice) advance(i int) error {
	if i == len(c.probes) {
		o, err := c.operator(c.node.Probes[i])
		if err != nil {
			return err
		}
		c.probes = append(c.probes, openProbe{Operator: o})
		if err := o.Open(c.q); err != nil {
			return err
		}
	}
	for p := &c.probes[i]; p.rows < c.probed; {
		b, err := p.Next()
		if b == nil || err != nil {
			c.taken = c.node.Branches[i]
			return err
		}
		p.rows += b.Count()
	}
	return nil
}

func (c *choice) closeProbes() (err error) {
	for _, p := range c.probes {
		err = errors.Join(err, p.Close())
	}
	c.probes = c.probes[:0]
	return err
}

// feed collects the rows of the probe as a hash join would, and returns a context with their values.
func (c *choice) feed(q *op.Context) (*op.Context, error) {
	n := c.node
	probe, err := c.operator(n.Probes[0])
	if err != nil {
		return nil, err
	}
	if c.fed, err = join.NewFeed(probe, n); err != nil {
		return nil, err
	}
	fed, err := c.fed.Feed(q)
	if c.taken = n.Branches[0]; err != nil || fed.Params[n.Feed.Values[0].Param-1].S != "" {
		return fed, err
	}
	if c.taken = n.Branches[n.Otherwise]; n.Most == 0 { // the probe may be unfinished, and its workers still busy
		err, c.fed = c.fed.Close(), nil
		return q, err
	}
	return fed, nil
}

// Divert implements op.Diverter.
func (c *choice) Divert(to op.Sinks) {
	if len(c.node.Order) == 0 {
		op.Divert(c.running, to)
	}
}

// Next returns the next rows of the branch.
func (c *choice) Next() (*vector.Batch, error) {
	if c.early.isRunning {
		return c.nextEarly()
	}
	return c.running.Next()
}

// Reusable reports whether all operators that have run are.
func (c *choice) Reusable() bool {
	for _, o := range c.built {
		if !op.CanReuse(o) {
			return false
		}
	}
	return c.early.scan == nil || op.CanReuse(c.early.scan)
}

// Close closes the branch.
func (c *choice) Close() (err error) {
	if c.running != nil {
		err = c.running.Close()
	}
	if c.fed != nil {
		err = errors.Join(err, c.fed.Close())
	}
	c.running, c.fed, c.q, c.early = nil, nil, nil, earlyStart{scan: c.early.scan}
	return errors.Join(err, c.closeProbes())
}
