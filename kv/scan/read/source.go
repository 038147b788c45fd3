package read

import (
	"errors"

	"github.com/dejaq/fasti/kv/column/encoding"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// Source reads the stored rows of this node in one way. It belongs to one goroutine.
type Source interface {
	// Seek starts on the next units. There is exactly one, unless the scan's Order merges.
	Seek(units []Unit) error
	// Next returns the next rows, or nil at the end of the units.
	Next() (Morsel, error)
	// Close releases the source and its last morsel. It must be called once.
	Close() error
	// String names the way of reading.
	String() string
}

// Unit is the work that a Reader takes at a time. Usually that is the range [From, To) of store
// keys, in the neighbouring shards from First to Last of one group.
type Unit struct {
	Group schema.GroupID
	// Point means that the range has a single key: From without its last byte.
	Point bool
	// IsTight means that From and To are known to lie close to the first and the last key in between, and
	// agree in their first Skip bytes.
	IsTight     bool
	First, Last schema.ShardID
	From, To    []byte
	// Skip is how many leading bytes of a key a merge ignores when it compares keys.
	Skip int
	// Count is the number of shards, Keys or Ranges.
	Count int
	// Keys, if not nil, are locators to look up instead of the range. They may be of several groups.
	Keys [][]byte
	// Ranges, if not nil, are short ranges to read instead, whose rows share morsels.
	Ranges []Unit
	// Block is the segment.Block of the first shard.
	Block int64
	// Shards lists the shards, if the scan may read segments or parts.
	Shards []schema.ShardID
}

// Host is the node whose store is read. replica.Host implements it.
type Host interface {
	// AwaitRelief reports whether a read that has failed with err is worth repeating at other nodes.
	AwaitRelief(err error) bool
}

// Origin says where the current morsel of a Reader comes from. The Reader keeps it up to date, and
// the morsels of its Source point to it, so that no Source has to number morsels or explain errors.
type Origin struct {
	Host  Host
	Table *schema.Table
	// First and Last are the shards of the unit that is being read.
	First, Last schema.ShardID
	// Number is what Seq returns.
	Number uint64
}

// Seq implements Morsel.
func (o *Origin) Seq() uint64 { return o.Number }

// Explain turns an error that indicates corruption into a *DamagedError that names the shards.
func (o *Origin) Explain(err error) error {
	if err == nil {
		return nil
	}
	if o.Host.AwaitRelief(err) {
		return store.ErrReplaced // the statement runs again, at the new leaders
	}
	if d := store.Damage(err); d != nil {
		err = d
	} else {
		var format *keys.FormatError
		if !errors.Is(err, mvcc.ErrCorrupt) && !errors.Is(err, segment.ErrCorrupt) && !errors.Is(err, encoding.ErrCorrupt) && !errors.As(err, &format) {
			return err
		}
	}
	return &DamagedError{Table: o.Table, First: o.First, Last: o.Last, Err: err}
}
