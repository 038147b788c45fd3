package statement

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// DueSearchesBuffer is the capacity of Engine.DueSearches.
	DueSearchesBuffer = 64
	// A search of at most fewBuckets values of due_by, or of fewRows rows, costs little more than its statement.
	fewBuckets, fewRows = 8, 256
)

// DueSearch reports a costly search by the due time alone.
type DueSearch struct {
	Table schema.TableID
	// IsLease says that the statement has locked the rows that it found, as a consumer does.
	IsLease bool
}

// dueSearch measures the execution of a plan that misses due indexes. A nil *dueSearch does nothing.
type dueSearch struct {
	plan    *Plan
	reports chan<- DueSearch
	counts  *op.RowCounts
	// These are the counts when the execution began.
	examined, buckets, changed int64
}

func (r *Runner) beginDueSearch(p *Plan, counts *op.RowCounts) *dueSearch {
	if p.MissedDueIndexes == nil {
		return nil
	}
	return &dueSearch{p, r.Engine.DueSearches, counts, counts.Examined(), counts.Buckets(), counts.Changed()}
}

// end reports the tables if the search was costly.
func (s *dueSearch) end() {
	if s == nil {
		return
	}
	examined, buckets := s.counts.Examined()-s.examined, s.counts.Buckets()-s.buckets
	// Finding and opening a bucket costs about as much as reading this many rows through the index.
	const rowsPerBucket = 8
	// Changing a row costs as much as scanning this many. An index would hardly speed up the change of a whole campaign.
	const rowsPerChange = 32
	isCostlyScan := buckets == 0 && examined > fewRows+rowsPerChange*(s.counts.Changed()-s.changed)
	// A search through the index is costly if it has opened many buckets, and found few rows in each.
	if isCostly := isCostlyScan || buckets > fewBuckets && buckets*rowsPerBucket > examined || buckets > fewRows; !isCostly {
		return
	}
	for _, id := range s.plan.MissedDueIndexes {
		select {
		case s.reports <- DueSearch{Table: id, IsLease: s.plan.Locks != ""}:
		default:
		}
	}
}
