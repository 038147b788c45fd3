package logical

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// Fetch reads rows that are about to be changed, by the locators in a column of Input. It returns
// the columns of Input and Out, in any order of rows. Ordinals[i] is the ordinal of Out[i] in Table.
type Fetch struct {
	Input    Node
	Table    *schema.Table
	Alias    string
	Locator  Col
	Ordinals []int
	Out      []Col
}

// Cols returns the input's columns, then the fetched ones.
func (n *Fetch) Cols() []Col { return slices.Concat(n.Input.Cols(), n.Out) }

// Inputs implements Node.
func (n *Fetch) Inputs() []Node { return []Node{n.Input} }

// With implements Node.
func (n *Fetch) With(in []Node) Node { c := *n; c.Input = in[0]; return &c }
