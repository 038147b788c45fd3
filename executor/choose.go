package executor

import (
	"errors"

	"github.com/dejaq/fasti/executor/join"
	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/kv/vector"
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
}

func (b *builder) choice(n *physical.Choose) *choice {
	return &choice{builder: b, node: n, built: map[physical.Node]op.Operator{}}
}

// operator returns an operator of n that can be opened.
func (c *choice) operator(n physical.Node) (_ op.Operator, err error) {
	if !op.CanReuse(c.built[n]) {
		c.built[n], err = c.builder.build(n)
	}
	return c.built[n], err
}

// Open selects a branch and opens it.
func (c *choice) Open(q *op.Context) (err error) {
	switch shared := c.builder.choices[c.node]; {
	case shared != nil:
		c.taken = shared.taken
	case c.node.Feed != nil:
		q, err = c.feed(q)
	default:
		err = c.race(q)
	}
	if err != nil {
		return err
	}
	if c.running, err = c.operator(c.taken); err != nil {
		return err
	}
	return c.running.Open(q)
}

// race selects the branch of the first probe that ends. It reads twice as many rows of each probe in
// every round, so that none is read much further than the shortest.
func (c *choice) race(q *op.Context) (err error) {
	n := c.node
	var opened []op.Operator
	defer func() {
		for _, o := range opened {
			err = errors.Join(err, o.Close())
		}
	}()
	rows := make([]int, len(n.Probes))
	for limit := min(physical.FirstProbeRows, n.Most); ; limit = min(2*limit+physical.FirstProbeRows, n.Most) {
		for i, probe := range n.Probes {
			if i == len(opened) {
				o, err := c.operator(probe)
				if err != nil {
					return err
				}
				opened = append(opened, o)
				if err := o.Open(q); err != nil {
					return err
				}
			}
			for rows[i] < limit {
				b, err := opened[i].Next()
				if b == nil || err != nil {
					c.taken = n.Branches[i]
					return err
				}
				rows[i] += b.Count()
			}
		}
		if limit == n.Most {
			c.taken = n.Branches[n.Otherwise]
			return nil
		}
	}
}

// feed collects the rows of the probe as a hash join would, and returns a context with their values.
func (c *choice) feed(q *op.Context) (*op.Context, error) {
	n := c.node
	probe, err := c.operator(n.Probes[0])
	if err != nil {
		return nil, err
	}
	if c.fed, err = join.NewBuild(probe, &physical.Join{Kind: physical.Semi, Right: n.Probes[0], Feed: n.Feed}); err != nil {
		return nil, err
	}
	q, err = c.fed.Feed(q)
	if c.taken = n.Branches[0]; err == nil && q.Params[n.Feed.Values[0].Param-1].S == "" { // the Feed has given up
		c.taken = n.Branches[n.Otherwise]
	}
	return q, err
}

// Next returns the next rows of the branch.
func (c *choice) Next() (*vector.Batch, error) { return c.running.Next() }

// Reusable reports whether all operators that have run are.
func (c *choice) Reusable() bool {
	for _, o := range c.built {
		if !op.CanReuse(o) {
			return false
		}
	}
	return true
}

// Close closes the branch.
func (c *choice) Close() (err error) {
	if c.running != nil {
		err = c.running.Close()
	}
	if c.fed != nil {
		err = errors.Join(err, c.fed.Close())
	}
	c.running, c.fed = nil, nil
	return err
}
