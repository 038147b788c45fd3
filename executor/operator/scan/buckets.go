package scan

import (
	"cmp"
	"math"
	"slices"

	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
)

// timeSeeker is a Reader that can skip rows by their time; see read.Narrower.
type timeSeeker interface {
	KeepTimes(lo, hi int64)
	StopAfterWindow()
}

// Counting computes each bucket twice, and the first series usually shows the earliest buckets of the
// stretch. So after refinedBatches batches without an earlier bucket, only one batch in sampledBatches
// is counted, until there is an earlier bucket again.
const (
	refinedBatches = 2
	sampledBatches = 16
)

// bucketCounter keeps the earliest time buckets that one reader has given, for a
// physical.BucketLimit. Earliest means in the direction of the scan. Once the reader has enough
// buckets it skips rows that are later than all of them, and all readers stop after the stretch.
type bucketCounter struct {
	bucket  *compute.Program
	time    int // position of the time column
	enough  int
	flip    int64        // complements values in a descending scan, so that less is always earlier
	first   []seenBucket // in order, at most enough
	refined int          // batches since the last one that had a new bucket for first
	slice   int64        // the start of the slice, or of the shard, of the last batch
	sel     []uint16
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

// reset forgets the buckets of an earlier run.
func (c *bucketCounter) reset() { c.first, c.refined, c.slice = c.first[:0], 0, 0 }

// count notes the buckets of a batch that s gives. Once there are enough buckets, it drops the rows of
// b that are later than all of them, because each might become a group that is never needed.
func (c *bucketCounter) count(s *Scan, b *vector.Batch) error {
	if slice, _, _ := s.morsel.Times(); slice != c.slice {
		c.slice, c.refined = slice, 0
	}
	if c.refined++; c.refined > refinedBatches && c.refined%sampledBatches != 0 && len(c.first) == c.enough {
		return nil
	}
	results, err := c.bucket.Run(s.q, b)
	if err != nil {
		return err
	}
	v, times, rows := results[0], b.Cols[c.time], b.Rows().Selection()
	for i := range rows {
		// Times mostly ascend, so a descending scan finds its earliest buckets at the end of a batch.
		row := int(rows[i])
		if c.flip != 0 {
			row = int(rows[len(rows)-1-i])
		}
		if !v.IsNull(row) && (len(c.first) < c.enough || v.Int(row)^c.flip < c.first[c.enough-1].bucket) {
			c.add(seenBucket{v.Int(row) ^ c.flip, times.Int(row)})
		}
		if v.Form == vector.Const {
			break
		}
	}
	if len(c.first) < c.enough {
		return nil
	}
	s.source.endAfter(b.Seq)
	last := c.first[c.enough-1].time
	if seeker, ok := s.reader.(timeSeeker); ok {
		seeker.StopAfterWindow()
		if c.flip == 0 {
			seeker.KeepTimes(math.MinInt64, last)
		} else {
			seeker.KeepTimes(last, math.MaxInt64)
		}
	}
	c.sel = c.sel[:0]
	for _, r := range rows {
		if times.IsNull(int(r)) || times.Int(int(r))^c.flip <= last^c.flip {
			c.sel = append(c.sel, r)
		}
	}
	if 0 < len(c.sel) && len(c.sel) < len(rows) { // a batch must not be empty
		b.Sel = c.sel
	}
	return nil
}

// withinSlice reports whether a BucketLimit is known to span no more time than one slice. Workers
// divide a scan by stretches of slices, so only the first worker would find wanted rows.
func withinSlice(n *physical.Scan) bool {
	call, ok := n.BucketLimit.Bucket.(expr.Call)
	if !ok || len(n.Filter) > len(n.Implied) { // a filter may leave most buckets empty
		return false
	}
	width, ok := call.Args[0].(expr.Const)
	if !ok || width.T.ID != types.Interval {
		return false
	}
	iv := vector.IntervalOf(width.Value.W)
	return iv.Months == 0 && iv.Days == 0 && iv.Micros <= n.Table.Width/int64(n.BucketLimit.Count)
}

func (c *bucketCounter) add(b seenBucket) {
	at, found := slices.BinarySearchFunc(c.first, b, func(x, y seenBucket) int { return cmp.Compare(x.bucket, y.bucket) })
	if !found && at < c.enough {
		c.first = slices.Insert(c.first[:min(len(c.first), c.enough-1)], at, b)
		c.refined = 0
	}
}

// endAfter says that no stretch after this one is needed.
func (s *Source) endAfter(stretch uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastStretch.Store(min(s.lastStretch.Load(), stretch))
}
