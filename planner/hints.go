package planner

import (
	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/planner/physical"
)

// This file turns off the optimizations that are only hints to an operator. A hint lets a scan leave out
// rows or work that the operators above it would discard anyway, so the plan is complete without it.

// switchHints removes the hints that are turned off from a finished plan, and counts the others.
func switchHints(n physical.Node, off optimization.Set) {
	// drops reports whether a hint has to go.
	drops := func(id optimization.ID, isPresent bool) bool { return isPresent && !off.Use(id) }
	switch n := n.(type) {
	case *physical.Scan:
		if drops(optimization.SeriesSearches, n.Lead != nil) {
			n.Lead = nil
		}
		if drops(optimization.SeriesEnds, n.FirstOf != nil) {
			n.FirstOf, n.OnePerRun = nil, false
		}
		if drops(optimization.ScanLimits, n.BucketLimit != nil || n.SeriesLimit != nil) {
			n.BucketLimit, n.SeriesLimit = nil, nil
		}
		if drops(optimization.SkipScans, n.EntryConds != nil) {
			n.EntryConds = nil
		}
		if drops(optimization.LockedEntries, n.SkipLocked) {
			n.SkipLocked, n.LockStrength = false, 0
		}
		if drops(optimization.StoredForms, n.Decimals != nil || n.Runs != nil || n.Coarse != nil) {
			n.Decimals, n.Runs, n.Coarse = nil, nil, nil
		}
		if drops(optimization.ImpliedBounds, n.Implied != nil) {
			n.Implied = nil
		}
	case *physical.Apply:
		// Without parameters, the memo is what gives an uncorrelated subquery one value for all rows.
		if drops(optimization.SubqueryMemos, n.Memo && len(n.Params) > 0) {
			n.Memo = false
		}
	case *physical.Precompute:
		switchHints(n.Input, off)
		switchHints(n.Otherwise, off)
		return
	}
	for _, in := range n.Inputs() {
		switchHints(in, off)
	}
}
