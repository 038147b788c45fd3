package executor

import (
	"errors"

	"github.com/dejaq/fasti/executor/op"
	"github.com/dejaq/fasti/executor/sort"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/planner/physical"
)

// This file runs the default branch of a choice before the choice is made; see physical.Choose.Order.

// probeSpeed is how many entries a probe counts for each row that the early scan examines. An entry takes a
// fraction of a row's time, so neither side of the race wastes much more than the winner needs.
const probeSpeed = 3

// errOvertaken ends the early scan when another operator has to go on.
var errOvertaken = errors.New("executor: another branch has been chosen")

// earlyStart is the state of a choice whose default branch has started early.
type earlyStart struct {
	scan      op.Operator // it is kept for the next run of the plan
	isRunning bool
	// last is the scan's last batch, and returned has its earlier ones. Most runs end after one batch, and
	// so need no Bookmark.
	last     *vector.Batch
	returned *sort.Bookmark
}

// startEarly opens the default branch, unless a probe ends in about the time of that branch's first batch.
func (c *choice) startEarly() (err error) {
	e, branch := &c.early, c.node.Branches[c.node.Otherwise]
	if len(c.node.Probes) > 0 {
		if err := c.race(probeSpeed * firstBatch(branch)); err != nil {
			return err
		}
		if c.taken != nil {
			return c.openTaken(c.q)
		}
	}
	if !op.CanReuse(e.scan) {
		b := c.builder.alone()
		b.pace = c.pace
		if e.scan, err = b.build(branch); err != nil {
			return err
		}
	}
	c.running, e.isRunning = e.scan, true
	return c.running.Open(c.q)
}

// firstBatch returns the size of the first batch of the ordered scan in a branch.
func firstBatch(n physical.Node) int {
	if s, ok := n.(*physical.Scan); ok {
		return s.Order.Wanted
	}
	return firstBatch(n.Inputs()[0])
}

// pace is the scan.Pace of the early scan.
func (c *choice) pace(examined int) error {
	n := c.node
	if len(n.Probes) > 0 {
		if err := c.race(probeSpeed * examined); err != nil {
			return err
		}
	} else if examined >= n.Most {
		c.taken = n.Branches[0]
	}
	// The early scan has to filter its rows on this node. In a cluster, it gives way to one that the sites can run.
	if c.taken == nil || c.taken == n.Branches[n.Otherwise] && c.builder.env.Pushdown == nil {
		return nil
	}
	return errOvertaken
}

// nextEarly returns the next rows of the early scan, or else the first of the branch that takes over.
func (c *choice) nextEarly() (_ *vector.Batch, err error) {
	e := &c.early
	if e.last != nil && c.taken == nil {
		if e.returned == nil {
			if e.returned, err = sort.NewBookmark(typesOf(c.node.Fields()), c.node.Order); err != nil {
				return nil, err
			}
		}
		if err := e.returned.Advance(c.q, e.last); err != nil {
			return nil, err
		}
	}
	if e.last, err = e.scan.Next(); !errors.Is(err, errOvertaken) {
		return e.last, err
	}
	err = e.scan.Close()
	if c.running, e.scan, e.isRunning = nil, nil, false; err != nil {
		return nil, err
	}
	if err := c.openTaken(c.q); err != nil {
		return nil, err
	}
	if e.returned != nil {
		c.running = e.returned.Resume(c.q, c.running)
	}
	return c.running.Next()
}
