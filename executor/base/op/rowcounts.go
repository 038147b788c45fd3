package op

import (
	"cmp"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/meta/schema"
)

// RowCounts collects how many rows operators have read and changed, for the server's statistics.
// It is safe for concurrent use. Adding to a nil *RowCounts does nothing.
type RowCounts struct {
	// Node, if not nil, also counts the rows that are read.
	Node *RowCounts

	// owner is set in the result of WithoutExamined, and keeps its other counts.
	owner *RowCounts

	// read has the rows that this node has examined. examined adds those of other nodes, which have
	// them in their own totals.
	read, examined atomic.Int64
	// buckets and changed only grow.
	buckets, changed atomic.Int64

	mu      sync.Mutex
	changes []TableChanges // one for each table that was written since the last Take
}

// TableChanges counts the changed rows of one table.
type TableChanges struct {
	Table                      schema.TableID
	Inserted, Updated, Deleted int
}

// WithoutExamined returns counts that add to those of c, except to the result of Examined. That number belongs
// to one statement, and would tell its role how many hidden rows match a condition.
func (c *RowCounts) WithoutExamined() *RowCounts { return &RowCounts{Node: c.Node, owner: c} }

// AddRead counts rows that a scan has examined.
func (c *RowCounts) AddRead(rows int) {
	if c != nil {
		cmp.Or(c.owner, c).read.Add(int64(rows))
		c.examined.Add(int64(rows))
		c.Node.AddRead(rows)
	}
}

// AddBuckets counts the values of due_by that a search by the due time alone has visited. Finding each has
// examined an index entry.
func (c *RowCounts) AddBuckets(n int) {
	if c != nil {
		c.AddRead(n)
		c.buckets.Add(int64(n))
	}
}

// Buckets returns the sum of all calls of AddBuckets.
func (c *RowCounts) Buckets() int64 { return c.buckets.Load() }

// AddRemote counts rows that a fragment has examined for this statement.
func (c *RowCounts) AddRemote(rows int64) {
	if c != nil {
		c.examined.Add(rows)
	}
}

// Examined returns the rows that scans have examined on all nodes since the last TakeExamined.
func (c *RowCounts) Examined() int64 { return c.examined.Load() }

// TakeExamined is like Examined, and starts that count again from zero.
func (c *RowCounts) TakeExamined() int64 { return c.examined.Swap(0) }

// Read returns the rows that scans have examined since the last Take.
func (c *RowCounts) Read() int64 { return c.read.Load() }

// AddChanges counts changed rows.
func (c *RowCounts) AddChanges(add TableChanges) {
	if c == nil {
		return
	}
	c = cmp.Or(c.owner, c)
	c.changed.Add(int64(add.Updated + add.Deleted))
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.changes {
		if t := &c.changes[i]; t.Table == add.Table {
			t.Inserted += add.Inserted
			t.Updated += add.Updated
			t.Deleted += add.Deleted
			return
		}
	}
	c.changes = append(c.changes, add)
}

// Changed returns how many rows have been updated or deleted so far.
func (c *RowCounts) Changed() int64 { return c.changed.Load() }

// Take returns this node's counts and starts them again from zero. The slice is valid until the next AddChanges.
func (c *RowCounts) Take() (read int64, changes []TableChanges) {
	c.mu.Lock()
	defer c.mu.Unlock()
	changes, c.changes = c.changes, c.changes[:0]
	return c.read.Swap(0), changes
}
