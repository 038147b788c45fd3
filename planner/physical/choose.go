package physical

import "slices"

// FirstProbeRows is how many rows a Choose reads of one probe before it turns to the next.
const FirstProbeRows = 32

// Choose runs one of several Branches that have the same rows. It first reads its Probes in turns. The first
// probe that ends with fewer than Most rows selects the branch at its own position.
type Choose struct {
	Branches, Probes []Node
	Most             int
	// Otherwise is the position of the branch that runs if all probes have more rows.
	Otherwise int
	// Feed, if not nil, gives the rows of the only probe to the scans of its branch. That branch lacks the rows
	// for which the join above has no use. If Most is 0, the Feed has one value and takes its distinct values from any
	// number of rows. It then also gives up if they need more than a small share of work_mem.
	Feed *Feed
	// Order, if not nil, is the order of all branches. The Otherwise branch then follows one scan, and starts early:
	// the probes advance only as that scan examines rows, so they cost little if a LIMIT ends it soon. If a probe
	// ends, its branch continues after the rows that have been returned. Without Probes, there are two branches,
	// and the other one does so once the scan has examined Most rows.
	Order []SortKey
	// GivesWay marks such a choice whose second branch only bounds the worst case of the first. EXPLAIN shows the
	// first alone, unless the second has run.
	GivesWay bool
}

// Fields implements Node.
func (n *Choose) Fields() []Field { return n.Branches[0].Fields() }

// Inputs returns the branches and then the probes.
func (n *Choose) Inputs() []Node { return slices.Concat(n.Branches, n.Probes) }
