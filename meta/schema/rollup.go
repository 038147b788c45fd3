package schema

import "fmt"

// RollupNamespace holds the tables in which continuous aggregates (rollups) store their rows and
// their state. It is not a schema, so statements cannot name these tables.
const RollupNamespace = "pg_rollup"

// Rollup makes a view a continuous aggregate. Package server/service/rollup describes how it is kept.
type Rollup struct {
	// Source is the time-partitioned table, or the other continuous aggregate, whose time the view
	// divides into buckets.
	Source ObjectID
	// Rows is the time-partitioned table with the view's stored rows. It has the view's columns,
	// and its time column is the bucket.
	Rows TableID
	// State is the table whose single row says which of the stored rows are current.
	State  TableID
	Bucket Bucket
	// MaterializedOnly remembers TimescaleDB's option. It does not change what a read returns.
	MaterializedOnly bool
	// Revision counts the changes of the query. Each makes all buckets stale that are not frozen.
	Revision uint32
}

// Bucket holds the constant arguments of a continuous aggregate's time_bucket.
type Bucket struct {
	// Width and Offset have only Micros for an integer time column, which counts in its own unit.
	Width, Offset Interval
	// Origin is a value of the time column's type. It counts only if HasOrigin is set.
	Origin    int64
	HasOrigin bool
	// Zone is the name of the time zone, or "" for none.
	Zone string
}

// Rollup returns the body of a continuous aggregate, and nil for any other object and for nil.
func (o *Object) Rollup() *Rollup {
	if o == nil || o.View == nil {
		return nil
	}
	return o.View.Rollup
}

// RollupID returns the continuous aggregate that t is a part of, or 0 for a table of a user.
func (t *Table) RollupID() ObjectID {
	if t.Namespace != RollupNamespace || len(t.Depends) == 0 {
		return 0
	}
	return t.Depends[0].ID
}

// StoresRollup reports whether t holds the rows of a continuous aggregate.
func (t *Table) StoresRollup() bool { return t.RollupID() != 0 && t.Sliced() }

// nameRollupTable gives a part of a continuous aggregate a unique name, once the view has its ID.
func (t *Table) nameRollupTable() {
	switch id := t.RollupID(); {
	case id == 0:
	case t.Sliced():
		t.Name = fmt.Sprintf("rollup_%d", id)
	default:
		t.Name = fmt.Sprintf("rollup_%d_state", id)
	}
}
