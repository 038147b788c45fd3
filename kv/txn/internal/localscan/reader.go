package localscan

import (
	"context"
	"fmt"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
)

// worker takes the units of a scan, in competition with other workers.
type worker struct {
	scan   *Scan
	origin read.Origin
	// pending has the units of the current task that are left, and number the position of the first of
	// them in the scan.
	pending      []read.Unit
	task, number int
	// stopping means that the current task is the last.
	stopping bool
	// isExhausted means that it has asked for a task after the scan's last one.
	isExhausted bool
	// found counts the rows that were returned. missing is how many more the caller wants, or 0 if that is unknown.
	found, missing int64
}

func (s *Scan) newWorker() worker {
	return worker{scan: s, origin: read.Origin{Host: s.env.Host, Table: s.spec.Table}}
}

// nextUnits returns the units for the next Seek, or nil at the end.
func (w *worker) nextUnits() (units []read.Unit) {
	s := w.scan
	if len(w.pending) == 0 && !w.stopping {
		w.task = int(s.nextTask.Add(1)) - 1
		all, from, end := s.unitsOfTask(w.task, float64(w.missing)/float64(max(w.found, 1)))
		w.pending, w.number, w.stopping = all[from:end], from, from == end
		w.isExhausted = from == end
	}
	if len(w.pending) == 0 {
		return nil
	}
	n := 1
	if s.spec.Order.Merges() {
		n = len(w.pending)
	}
	units, w.pending, w.number = w.pending[:n], w.pending[n:], w.number+n
	for i := range units {
		s.begun.Add(int64(units[i].Count))
	}
	w.origin.First, w.origin.Last = units[n-1].First, units[n-1].Last
	return units
}

// unitsOfTask returns all units so far, and the range [from, end) of those that belong to a task.
// The range is empty after the last task.
func (s *Scan) unitsOfTask(task int, demand float64) (units []read.Unit, from, end int) {
	if s.windows == nil {
		return s.units, min(task, len(s.units)), min(task+1, len(s.units))
	}
	s.cutting.Lock()
	defer s.cutting.Unlock()
	for len(s.windows) <= task && s.cutNext != nil {
		if !s.cutNext(demand) {
			s.cutNext = nil
		}
	}
	switch {
	case task >= len(s.windows):
		return s.units, 0, 0
	case task+1 == len(s.windows):
		return s.units, s.windows[task], len(s.units)
	}
	return s.units, s.windows[task], s.windows[task+1]
}

// Reader is the read.Reader of a Scan. It passes units to its source and numbers the morsels.
type Reader struct {
	worker
	read.Narrower             // the source, if that can skip rows
	source        read.Source // nil after Close
	// reading means that the source has units, of which it has returned so many morsels.
	reading bool
	morsels uint32
}

// Next implements read.Reader.
func (r *Reader) Next() (read.Morsel, error) {
	for {
		if r.reading {
			// A morsel has rows of only one Seek, so this number orders the morsels of all Readers.
			r.origin.Number = uint64(r.number-1)<<32 | uint64(r.morsels)
			if r.scan.numbersWindows() {
				r.origin.Number = uint64(r.task)
			}
			if m, err := r.source.Next(); m != nil || err != nil {
				if r.morsels++; m != nil {
					r.found += int64(m.Rows())
				}
				return m, r.origin.Explain(err)
			}
			r.reading = false
		}
		units := r.nextUnits()
		if units == nil && r.isExhausted {
			return nil, r.scan.spec.AtEnd
		} else if units == nil {
			return nil, nil
		}
		if err := context.Cause(r.scan.ctx); err != nil {
			return nil, err
		}
		if err := r.source.Seek(units); err != nil {
			return nil, r.origin.Explain(err)
		}
		r.reading, r.morsels = true, 0
	}
}

// Close implements read.Reader.
func (r *Reader) Close() error {
	source := r.source
	r.source, r.Narrower = nil, ignoredHints{}
	if source == nil {
		return nil
	}
	return source.Close()
}

// String names the Reader's source.
func (r *Reader) String() string { return fmt.Sprint(r.source) }

// Shard returns the first shard of the unit that the last morsel belongs to.
func (r *Reader) Shard() schema.ShardID { return r.origin.First }

// StopAfterWindow allows the Reader to end after the current window of a scan in SliceOrder.
func (r *Reader) StopAfterWindow() { r.stopping = true }

// SetMissing says how many more rows of a scan in SliceOrder the caller wants. With none, the Reader ends after
// its current window.
func (r *Reader) SetMissing(rows int64) { r.missing, r.stopping = rows, r.stopping || rows == 0 }

// ignoredHints is the read.Narrower of a source that cannot skip rows.
type ignoredHints struct{}

func (ignoredHints) KeepLeads([]vector.Datum)      {}
func (ignoredHints) SkipLeads([]vector.Datum)      {}
func (ignoredHints) BoundLeads(_, _ *vector.Datum) {}
func (ignoredHints) KeepEnds(bool)                 {}
func (ignoredHints) KeepTimes(_, _ int64)          {}
func (ignoredHints) BestFirst()                    {}
