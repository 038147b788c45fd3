package agg

import (
	"slices"

	"github.com/dejaq/fasti/executor/base/hash"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
)

// This file lets a prepared statement or a nested loop reuse a small aggregation, whose expressions are costly to compile.

// Reusable implements op.Reusable.
func (a *Aggregate) Reusable() bool { return a.isReusable && op.CanReuse(a.input) }

// rewind prepares the next run and reports true, if the last one had few rows and only plain calls.
func (a *Aggregate) rewind() bool {
	keepsText := func(p *compute.Program) bool { return p != nil && p.Text() > op.ReusedBytes }
	isSpecial := func(c *call) bool {
		return c.agg.NeedsAllRows() || c.collects || c.quantile != nil || c.sorted != nil || keepsText(c.filter) || keepsText(c.own)
	}
	a.isReusable = false
	if a.isSpent || a.groups > op.ReusedRows || a.widest > op.ReusedRows || a.frozen != nil || a.bypass != nil || a.expected > 0 ||
		keepsText(a.exprs) || slices.ContainsFunc(a.calls, isSpecial) ||
		slices.ContainsFunc(a.cols, func(c column) bool { return cap(c.v.Arena) > op.ReusedBytes }) {
		a.isSpent = true
		return false
	}
	for _, c := range a.calls {
		if c.cache = (arguments{}); c.renew() != nil {
			a.isSpent = true
			return false
		}
		if c.own != nil {
			c.own.Feed(nil)
		}
	}
	if a.exprs != nil {
		a.exprs.Feed(nil)
	}
	if a.groups = 1; a.table != nil {
		a.groups = 0
		a.table.Reset()
	} else {
		a.resize()
	}
	a.args, a.runs = arguments{}, hash.Runs{}
	a.built, a.more, a.isFull, a.given, a.isReusable = false, false, false, 0, true
	return true
}
