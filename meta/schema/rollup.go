package schema

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// RollupNamespace holds the tables in which continuous aggregates (rollups) store their rows and
// their state. It is not a schema, so statements cannot name these tables.
const RollupNamespace = "pg_rollup"

// Rollup makes a view a continuous aggregate. Package server/rollup describes how it is kept.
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

// The fields of a Rollup's message.
const (
	rollupSource           = 1 // varint
	rollupRows             = 2 // varint
	rollupState            = 3 // varint
	rollupWidth            = 4 // message: an interval
	rollupOffset           = 5 // message: an interval
	rollupOrigin           = 6 // zigzag
	rollupHasOrigin        = 7 // varint, 1
	rollupZone             = 8 // string
	rollupMaterializedOnly = 9 // varint, 1
)

func appendRollup(b []byte, r *Rollup) []byte {
	b = appendUint(b, rollupSource, uint64(r.Source))
	b = appendUint(b, rollupRows, uint64(r.Rows))
	b = appendUint(b, rollupState, uint64(r.State))
	b = appendInterval(b, rollupWidth, r.Bucket.Width)
	b = appendInterval(b, rollupOffset, r.Bucket.Offset)
	b = appendInt(b, rollupOrigin, r.Bucket.Origin)
	b = appendBool(b, rollupHasOrigin, r.Bucket.HasOrigin)
	b = appendString(b, rollupZone, r.Bucket.Zone)
	return appendBool(b, rollupMaterializedOnly, r.MaterializedOnly)
}

func (r *Rollup) field(num protowire.Number, f field) error {
	switch num {
	case rollupSource:
		return setUint(&r.Source, f)
	case rollupRows:
		return setUint(&r.Rows, f)
	case rollupState:
		return setUint(&r.State, f)
	case rollupWidth:
		return setInterval(&r.Bucket.Width, f)
	case rollupOffset:
		return setInterval(&r.Bucket.Offset, f)
	case rollupOrigin:
		return setInt(&r.Bucket.Origin, f)
	case rollupHasOrigin:
		r.Bucket.HasOrigin = f.num != 0
	case rollupZone:
		return setString(&r.Bucket.Zone, f)
	case rollupMaterializedOnly:
		r.MaterializedOnly = f.num != 0
	default: // a field of a later release
	}
	return nil
}
