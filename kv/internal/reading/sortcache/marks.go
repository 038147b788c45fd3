package sortcache

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/vector"
)

// A scan for the last seconds of all series gains nothing from sorted rows. But the runs know which row IDs
// have only earlier times, and so spare that scan a look at each part of the shard.

// markRows is the least number of rows between two marks, except at the end of the rows of one Extend.
const markRows, markBytes = 1024, 24

// mark describes the rows of a run whose IDs are below endID, and not below that of the mark before it.
type mark struct {
	endID  uint64
	newest int64
	rows   int
}

// appendMark accounts for the last n of some rows, whose IDs end with lastID.
func (w *runWriter) appendMark(marks []mark, rows *vector.Builder, n int, lastID uint64) []mark {
	times := w.timeValues(rows)
	if times == nil {
		return nil
	}
	if len(marks) == 0 || marks[len(marks)-1].rows >= markRows {
		marks = append(marks, mark{newest: math.MinInt64})
	}
	m := &marks[len(marks)-1]
	*m = mark{lastID + 1, max(m.newest, slices.Max(times[len(times)-n:])), m.rows + n}
	return marks
}

// setMarks gives a run the marks of the runs that it has taken in, followed by those of its new rows.
func (r *Run) setMarks(merged []*Run, newer []mark) {
	for _, older := range merged {
		r.marks = append(r.marks, older.marks...)
	}
	r.marks = append(r.marks, newer...)
	r.bytes += markBytes * int64(cap(r.marks))
}

// SkipBefore returns a bound of row keys below which all rows of a shard's runs are earlier than a time.
// It returns nil if it knows none.
func SkipBefore(key Key, runs []*Run, time int64) []byte {
	var endID uint64
	for _, r := range runs {
		n := slices.IndexFunc(r.marks, func(m mark) bool { return m.newest >= time })
		if n < 0 {
			n = len(r.marks)
		}
		if n > 0 {
			endID = r.marks[n-1].endID
		}
		if n == 0 || n < len(r.marks) {
			break
		}
	}
	if endID == 0 {
		return nil
	}
	return boundOf(key, endID)
}
