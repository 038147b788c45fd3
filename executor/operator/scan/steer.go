package scan

import (
	"bytes"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
)

// This file lets the operators above a scan in the order of a key stop it or move it on between two morsels.

// Pace is called with the number of rows that a scan has examined, also while none passes its filter. Its error
// ends the scan.
type Pace func(examined int) error

// Floor says that a merge join has no use for the rows before some value of a column.
type Floor struct {
	Column int
	Desc   bool // the rows before the value are the greater ones
	// Value returns the current value, or NULL if there is none.
	Value func() vector.Datum
}

const (
	// entriesPerRow is about how many index entries a scan skips in the time that it takes to look up a row.
	entriesPerRow = 16
	// firstPatience is how many rows before a Floor are read before the first seek. A seek costs as much as a
	// few hundred rows, so that number doubles with each seek, up to a batch.
	firstPatience = 16
)

type steering struct {
	pace  Pace
	floor Floor
	// target is the floor's last value, and targetSince the number of rows that had been read before it.
	target                vector.Datum
	targetSince, patience int64
	// skippedEarlier counts the index entries that were skipped before the last seek.
	skippedEarlier int64
}

func (s *steering) reset() {
	s.target, s.patience, s.skippedEarlier = vector.NullDatum, firstPatience, 0
}

// Steer gives a scan that owns its source a Pace and a Floor. Either may be the zero value.
func (s *Scan) Steer(pace Pace, floor Floor) {
	if s.pace = pace; pace != nil {
		s.source.onSkip = s.report
	}
	if o := s.source.node.Order; (o.By == physical.KeyOrder || o.By == physical.IndexOrder) && o.Groups == 0 {
		s.floor = floor
	}
}

func (s *Scan) skipped() int64 { return s.skippedEarlier + skippedEntries(s.source.rows) }

func (s *Scan) report() error { return s.pace(int(s.read + s.skipped()/entriesPerRow)) }

// steer runs before the scan takes its next morsel.
func (s *Scan) steer() error {
	s.tellMissing()
	if s.pace != nil {
		if err := s.report(); err != nil {
			return err
		}
	}
	if s.floor.Value == nil {
		return nil
	}
	if value := s.floor.Value(); value != s.target {
		s.target, s.targetSince = value, s.read
	}
	if s.target.Null || s.read-s.targetSince < s.patience {
		return nil
	}
	s.targetSince, s.patience = s.read, min(2*s.patience, vector.MaxRows)
	return s.seekTarget()
}

// seekTarget starts the store's scan again at the target. It does nothing unless the scan has a single range in
// the order of the floor's column, and has yet to reach the target.
func (s *Scan) seekTarget() error {
	var r request
	n := s.source.node
	if physical.VisitsEach(n.IndexSpans) || !r.evaluate(s.q, n, nil) {
		return nil
	}
	format, ranges := keys.FormatOf(n.Table, nil), r.RangesOfKey()
	if n.Order.By == physical.IndexOrder {
		format, ranges = keys.FormatOf(n.Table, n.Table.Index(n.Index)), r.Ranges
	}
	rest := ranges[0]
	at := len(rest.Equal)
	if len(ranges) > 1 || at == format.Len() || format.Ordinal(at) != n.Columns[s.floor.Column] || (format.Order(at).Desc != n.Order.Desc) != s.floor.Desc {
		return nil
	}
	last := vector.Vector{Kind: s.own[s.floor.Column].Kind}
	if err := s.morsel.Decode(s.floor.Column, s.at-1, s.at, &last); err != nil {
		return err
	}
	order := bytes.Compare(format.AppendValue(nil, at, vector.At(&last, 0)), format.AppendValue(nil, at, s.target))
	if order == 0 || order > 0 != n.Order.Desc {
		return nil
	}
	if s.floor.Desc {
		rest.Hi = &keys.Bound{Value: s.target}
	} else {
		rest.Lo = &keys.Bound{Value: s.target}
	}
	switch ranges = format.Normalize([]keys.Range{rest}); {
	case len(ranges) == 0:
		return s.end()
	case n.Order.By == physical.IndexOrder:
		r.Ranges = ranges
	default:
		r.KeyRanges = ranges
	}
	return s.reopen(&r)
}

// reopen replaces the store's scan by that of another request.
func (s *Scan) reopen(r *request) error {
	source, old := s.source, s.source.rows
	r.Hints.OnSkip = source.onSkip
	rows, err := source.store.Scan(s.q.Go, r.Spec)
	if err != nil {
		return err
	}
	source.counts.AddRead(int(skippedEntries(old)))
	s.skippedEarlier, source.rows = s.skipped(), rows
	if err := errors.Join(s.end(), old.Close()); err != nil {
		return err
	}
	s.reader, err = rows.Open()
	return err
}
