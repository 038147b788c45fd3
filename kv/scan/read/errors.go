package read

import (
	"fmt"
	"math"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// PastError says that a transaction that reads the past (Snapshot.ReadAt) goes too far back for a table.
type PastError struct {
	Table *schema.Table
	// Newer: the table did not have its present name and columns then. Else rows have been
	// changed since, and what they were is gone.
	Newer bool
}

func (e *PastError) Error() string {
	return fmt.Sprintf("txn: timestamp too old for table %s (newer: %v)", e.Table.Name, e.Newer)
}

// DamagedError says that what is stored of a table is not what was written (XX001).
type DamagedError struct {
	Table *schema.Table
	// First and Last are the shards that were being read.
	First, Last schema.ShardID
	// Err says what is wrong: of a damaged file it is a *store.DamageError.
	Err error
}

func (e *DamagedError) Error() string {
	to := ""
	if e.Last != e.First {
		to = " to " + ShardText(e.Table, e.Last)
	}
	return fmt.Sprintf("%s%s: %v", ShardText(e.Table, e.First), to, e.Err)
}

// Unwrap returns what is wrong.
func (e *DamagedError) Unwrap() error { return e.Err }

// ShardText names a shard: by the start of its slice, its partition and its sequence.
func ShardText(t *schema.Table, id schema.ShardID) string {
	at := ""
	switch {
	case id.Partition == schema.NullPartition:
		at = " without time"
	case !t.Sliced():
	case id.Start == math.MinInt64:
		at = " -infinity"
	case id.Start == math.MaxInt64:
		at = " infinity"
	default:
		at = " " + time.UnixMicro(id.Start+vector.EpochUnixMicro).UTC().Format("2006-01-02 15:04:05.999999")
	}
	return fmt.Sprintf("shard%s, partition %d, sequence %d", at, id.Partition, id.Sequence)
}
