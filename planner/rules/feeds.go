package rules

import (
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/physical"
)

// Feeds gives each join whose left rows do not matter without a partner a parameter,
// numbered from next on, by which it may tell its left side what can have one.
func Feeds(n logical.Node, next int) logical.Node {
	number := func(j *logical.Join) logical.Node {
		if j.Lateral || j.Asof || len(j.On) == 0 || j.Kind != physical.Inner && j.Kind != physical.Right && j.Kind != physical.Semi && !j.BuildLeft {
			return j
		}
		c := *j
		c.Param = next
		next++
		return &c
	}
	return rewriteUp(n, func(n logical.Node) logical.Node {
		if j, ok := n.(*logical.Join); ok {
			return number(j)
		}
		return n
	})
}
