package executor

import (
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
)

// This file runs the default branch of a choice before the choice is made; see physical.Choose.Order.

// probeSpeed is how many entries a probe counts for each row that the early scan examines. An entry takes a
// fraction of a row's time, so neither side of the race wastes much more than the winner needs.
const probeSpeed = 3

// minFirstRound is the least number of entries that a probe counts before the early scan starts.
// Sorting fewer rows is quicker than searching for them in the order of another key.
const minFirstRound = 8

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
		entries := probeSpeed * c.firstBatch(branch)
		// The doubling rounds add up to about the probe's limit only if the first is a power of two.
		for c.firstRound = physical.FirstProbeRows; c.firstRound > minFirstRound && c.firstRound/2 >= entries; {
			c.firstRound /= 2
		}
		// This is the last round that ends within those entries. The scan's pace asks for the later ones.
		if err := c.race((entries-c.firstRound)/2 + 1); err != nil {
			return err
		}
		if c.taken != nil {
			return c.openTaken(c.q)
		}
	}
	if !op.CanReuse(e.scan) {
		b := c.builder.alone()
		b.serial, b.missing = c.builder.serial, c.builder.missing
		b.pace, b.driving = c.pace, drivingScan(branch)
		if e.scan, err = b.build(branch); err != nil {
			return err
		}
	}
	c.running, e.isRunning = e.scan, true
	return c.running.Open(c.q)
}

// drivingScan returns the ordered scan in a branch, or nil. Its other scans serve joins, and may be long.
func drivingScan(n physical.Node) *physical.Scan {
	if s, ok := n.(*physical.Scan); ok {
		return s
	}
	if in := n.Inputs(); len(in) > 0 {
		return drivingScan(in[0])
	}
	return nil
}

// firstBatch returns the size of the first batch of the ordered scan in a branch.
func (c *choice) firstBatch(n physical.Node) int {
	s := drivingScan(n)
	if resize := c.builder.firstRowsOf(s); resize != nil {
		return resize(c.q, s.Order.Wanted)
	}
	return s.Order.Wanted
}

// pace is the scan.Pace of the early scan.
func (c *choice) pace(examined int) error {
	n := c.node
	if len(n.Probes) > 0 {
		if err := c.race(probeSpeed * examined); err != nil {
			return err
		}
	} else if examined >= n.Most {
		c.taken = n.Branches[1-n.Otherwise]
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
			if e.returned, err = sort.NewBookmark(physical.Types(c.node.Fields()), c.node.Order); err != nil {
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
