package scan

import (
	"cmp"
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/compute"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// timeSeeker is a Reader that can skip rows by their time; see txn.Reader.
type timeSeeker interface{ KeepTimes(lo, hi int64) }

// refinedBatches is how many batches are still counted once there are enough buckets. The first
// series usually shows the earliest buckets of the stretch, and counting computes each bucket twice.
const refinedBatches = 8

// bucketCounter keeps the earliest time buckets that one reader has given, for a
// physical.BucketLimit. Earliest means in the direction of the scan. Once the reader has enough
// buckets it skips rows that are later than all of them, and all readers stop after the stretch.
type bucketCounter struct {
	bucket  *compute.Program
	time    int // position of the time column
	enough  int
	flip    int64        // complements values in a descending scan, so that less is always earlier
	first   []seenBucket // in order, at most enough
	refined int          // batches
}

// seenBucket is a bucket, complemented by flip, and the time of one of its rows.
type seenBucket struct{ bucket, time int64 }

func newBucketCounter(n *physical.Scan, in []types.Type) (*bucketCounter, error) {
	c := &bucketCounter{time: slices.Index(n.Columns, n.Table.Time), enough: n.BucketLimit.Count}
	if n.Order.Desc {
		c.flip = -1
	}
	var err error
	c.bucket, err = compute.Compile([]expr.Expr{n.BucketLimit.Bucket}, in)
	return c, err
}

// count notes the buckets of a batch that s gives.
func (c *bucketCounter) count(s *Scan, b *vector.Batch) error {
	if c.refined == refinedBatches {
		return nil
	}
	results, err := c.bucket.Run(s.q, b)
	if err != nil {
		return err
	}
	v, rows := results[0], b.Rows().Selection()
	if v.Form == vector.Const {
		rows = rows[:1]
	}
	for i, r := range rows {
		if row := int(r); !v.IsNull(row) && (i == 0 || v.Int(row) != v.Int(int(rows[i-1]))) {
			c.add(seenBucket{v.Int(row) ^ c.flip, b.Cols[c.time].Int(row)})
		}
	}
	if len(c.first) < c.enough {
		return nil
	}
	c.refined++
	s.source.endAfter(b.Seq)
	if seeker, ok := s.reader.(timeSeeker); ok {
		if last := c.first[c.enough-1].time; c.flip == 0 {
			seeker.KeepTimes(math.MinInt64, last)
		} else {
			seeker.KeepTimes(last, math.MaxInt64)
		}
	}
	return nil
}

func (c *bucketCounter) add(b seenBucket) {
	at, found := slices.BinarySearchFunc(c.first, b, func(x, y seenBucket) int { return cmp.Compare(x.bucket, y.bucket) })
	if !found && at < c.enough {
		c.first = slices.Insert(c.first[:min(len(c.first), c.enough-1)], at, b)
	}
}

// endAfter says that no stretch after this one is needed.
func (s *Source) endAfter(stretch uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastStretch.Store(min(s.lastStretch.Load(), stretch))
}
