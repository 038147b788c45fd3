package rules

import (
	"reflect"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/planner/logical"
)

// rule is a rewrite of a tree.
type rule func(logical.Node) logical.Node

// Optional applies a rule that only makes a plan cheaper, unless it is turned off.
func (o *Options) Optional(id optimization.ID, n logical.Node, rewrite func(logical.Node) logical.Node) logical.Node {
	if !o.Off.Allows(id) {
		return n
	}
	rewritten := rewrite(n)
	// Most rules copy a tree even if they change nothing. The comparison is slow, so it stops at the first use.
	if optimization.IsCounting() && id.Uses() == 0 && !reflect.DeepEqual(n, rewritten) {
		id.Count()
	}
	return rewritten
}

// optional returns a rule that applies another one by Optional.
func (o *Options) optional(id optimization.ID, rewrite rule) rule {
	return func(n logical.Node) logical.Node { return o.Optional(id, n, rewrite) }
}
