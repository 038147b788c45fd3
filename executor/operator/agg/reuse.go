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

// rewind prepares the next run and reports true, if the last one had few rows and needed no files.
func (a *Aggregate) rewind() bool {
	keepsText := func(p *compute.Program) bool { return p != nil && p.Text() > op.ReusedBytes }
	keepsMuch := func(c *call) bool { return c.hasFiles() || keepsText(c.filter) || keepsText(c.own) }
	a.isReusable = false
	if a.isSpent || a.groups > op.ReusedRows || a.widest > op.ReusedRows || a.frozen != nil || a.bypass != nil || a.expected > 0 || a.spilled > 0 ||
		keepsText(a.exprs) || slices.ContainsFunc(a.calls, keepsMuch) ||
		slices.ContainsFunc(a.cols, func(c column) bool { return cap(c.v.Arena) > op.ReusedBytes }) {
		a.isSpent = true
		return false
	}
	for i, c := range a.calls {
		if c.begin(a.gives, a.calls[:i]) != nil {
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
