package txn

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/dejaq/fasti/kv/encoding"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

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
		to = " to " + shardText(e.Table, e.Last)
	}
	return fmt.Sprintf("%s%s: %v", shardText(e.Table, e.First), to, e.Err)
}

// Unwrap returns what is wrong.
func (e *DamagedError) Unwrap() error { return e.Err }

// AwaitRelief reports whether err comes from a damaged file whose groups other nodes have taken over.
func (db *DB) AwaitRelief(err error) bool { return db.opts.Host.AwaitRelief(err) }

// damaged returns an error of reading a unit, as a *DamagedError if it is one.
func (s *Scan) damaged(n int, err error) error {
	if err == nil {
		return nil
	}
	if s.db.AwaitRelief(err) {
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
	e := &DamagedError{Table: s.spec.Table, Err: err}
	s.cutting.Lock()
	defer s.cutting.Unlock()
	if n < len(s.units) {
		e.First, e.Last = s.units[n].first, s.units[n].last
	}
	return e
}

func (m *Morsel) damaged(err error) error { return m.reader.scan.damaged(m.reader.unit, err) }

// shardText names a shard: by the start of its slice, its partition and its sequence.
func shardText(t *schema.Table, id schema.ShardID) string {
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
