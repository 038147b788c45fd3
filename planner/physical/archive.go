package physical

import "github.com/dejaq/fasti/meta/schema"

// ArchiveScan reads the rows that a table has archived in a folder. Output: Columns in order.
type ArchiveScan struct {
	// Table has only the identity, the columns and the time of that table.
	Table         *schema.Table
	Folder, Alias string
	Columns       []int
	// Bounds are as in Path. They spare files and row groups, but a Filter above still has to test the rows.
	Bounds []KeyCond
	Out    []Field
}

// Fields implements Node.
func (n *ArchiveScan) Fields() []Field { return n.Out }

// Inputs implements Node.
func (n *ArchiveScan) Inputs() []Node { return nil }

// Traits implements Node.
func (n *ArchiveScan) Traits() Traits { return RepeatsValues }
