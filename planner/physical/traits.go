package physical

import "slices"

// Traits is the set of properties by which the executor treats nodes of different kinds alike.
type Traits uint16

// A node must declare the first six traits if they hold. Otherwise results are wrong or memory is unbounded.
const (
	// Writes means that the node inserts, updates or deletes rows.
	Writes Traits = 1 << iota
	// MultipliesRows means that the locator of a stored row may be in several rows of the output.
	MultipliesRows
	// RepeatsValues means that a batch may have much more text than the input's, because the node puts a
	// value into many rows or takes rows from elsewhere.
	RepeatsValues
	// RerunsInput means that the node opens an input more than once, so scans may begin at any time.
	RerunsInput
	// PassesDemand means that the node needs no more rows of its inputs than its consumer has asked for, unless
	// it drops some. ReadsOnDemand means that it reads them one at a time. A node with neither reads all rows.
	PassesDemand
	ReadsOnDemand

	// The remaining traits only allow optimizations.

	// Rowwise means that the node turns each batch of its input into one batch, in the same order.
	Rowwise
	// Divisible means that workers which each run the node over a share of its scans return, together, its rows.
	Divisible
	// SelfContained means that the node needs neither a session nor a table, apart from its expressions and inputs.
	SelfContained
)

// Has reports whether t includes any of some traits.
func (t Traits) Has(some Traits) bool { return t&some != 0 }

func (t Traits) when(condition bool) Traits {
	if condition {
		return t
	}
	return 0
}

func (n *Scan) Traits() Traits        { return RepeatsValues | Divisible }
func (n *VirtualScan) Traits() Traits { return RepeatsValues }
func (n *Input) Traits() Traits       { return 0 }
func (n *Values) Traits() Traits      { return RepeatsValues | SelfContained }
func (n *Filter) Traits() Traits      { return Rowwise | PassesDemand | Divisible | SelfContained }
func (n *Project) Traits() Traits {
	return Rowwise | RepeatsValues | PassesDemand | Divisible | SelfContained
}
func (n *Recursive) Traits() Traits     { return RerunsInput | ReadsOnDemand }
func (n *WorkTable) Traits() Traits     { return RepeatsValues }
func (n *With) Traits() Traits          { return SelfContained }
func (n *CTEScan) Traits() Traits       { return RepeatsValues | SelfContained }
func (n *Limit) Traits() Traits         { return SelfContained }
func (n *Lock) Traits() Traits          { return PassesDemand }
func (n *DistinctOn) Traits() Traits    { return PassesDemand | SelfContained }
func (n *SingleRow) Traits() Traits     { return SelfContained }
func (n *ProjectSet) Traits() Traits    { return RepeatsValues | MultipliesRows | ReadsOnDemand }
func (n *Gather) Traits() Traits        { return PassesDemand | SelfContained }
func (n *Window) Traits() Traits        { return RepeatsValues }
func (n *GapFill) Traits() Traits       { return RepeatsValues }
func (n *Fetch) Traits() Traits         { return RepeatsValues | PassesDemand }
func (n *Chunked) Traits() Traits       { return RerunsInput | SelfContained }
func (n *Chunk) Traits() Traits         { return SelfContained }
func (n *Precompute) Traits() Traits    { return PassesDemand }
func (n *Insert) Traits() Traits        { return Writes }
func (n *Conflict) Traits() Traits      { return 0 }
func (n *Upsert) Traits() Traits        { return Writes }
func (n *Update) Traits() Traits        { return Writes }
func (n *Delete) Traits() Traits        { return Writes }
func (n *CreateTable) Traits() Traits   { return 0 }
func (n *CreateTableAs) Traits() Traits { return 0 }
func (n *Truncate) Traits() Traits      { return 0 }
func (n *Change) Traits() Traits        { return 0 }
func (n *CreateIndex) Traits() Traits   { return 0 }

func (n *Aggregate) Traits() Traits { return RepeatsValues | Divisible.when(n.Mode == Partial) }
func (n *Choose) Traits() Traits    { return PassesDemand | SelfContained | Divisible.when(n.Feed == nil) }

func (n *Append) Traits() Traits {
	return PassesDemand | Divisible.when(n.Order == nil) | SelfContained.when(n.Pruning == nil)
}

func (n *Sort) Traits() Traits {
	return RepeatsValues | SelfContained | Divisible.when(n.Limit >= 0) // a Sort by the same keys stands above the workers
}

func (n *Apply) Traits() Traits {
	return MultipliesRows | RerunsInput | SelfContained | RepeatsValues.when(!n.RightOnly) // RightOnly passes batches on as they are
}

func (n *Join) Traits() Traits {
	// In a right or full join, no worker would know whether another has found a partner for a right row.
	return MultipliesRows | RepeatsValues | SelfContained | Divisible.when(n.Merge == NotMerged && n.Kind != Right && n.Kind != Full)
}

// MayAddReferences reports whether a node that writes or locks rows can give them new values in the columns of
// a foreign key. Only then do the rows to which they refer have to be looked up.
func MayAddReferences(n Node) bool {
	switch n := n.(type) {
	case *Update:
		return !n.KeepsReferences
	case *Delete, *Fetch, *Lock:
		return false
	}
	return true
}

// ReadsVirtual reports whether n reads a system table or a transition table. Their provider serves one run.
func ReadsVirtual(n Node) bool {
	if p, ok := n.(*Precompute); ok && ReadsVirtual(p.Otherwise) {
		return true
	}
	_, is := n.(*VirtualScan)
	return is || slices.ContainsFunc(n.Inputs(), ReadsVirtual)
}
