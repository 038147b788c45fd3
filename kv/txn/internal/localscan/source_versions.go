package localscan

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// versionSource reads ranges of row keys row by row. The scanner merges the store, the directory and
// the transaction's own writes.
type versionSource struct {
	rowReader  // empty until open, because a scan of columns often has no use for it
	scan       *Scan
	origin     *read.Origin
	isInOrigin bool // for the morsel
	// inRange means that the scanner has more rows. pending has the ranges that follow them.
	inRange bool
	pending []read.Unit
	// group is that of the current range, or 0 if the range has a single key.
	group schema.GroupID
	// size is the limit of the last morsel, if the scan's caller wants few rows.
	size int
	// rest is what is left of a unit that is read in steps.
	rest steps
	// inserted has the rows that Begin has left out of its result, or is nil.
	inserted *writebuf.SeriesRows
}

// steps is a unit for which the transaction's writes are copied a few at a time, so that a caller that stops early
// does not pay for all of them. from is nil at the end.
type steps struct {
	from, to []byte
	own      *writebuf.View
	newer    *mvcc.Overlay
	// writes is how many the next step takes.
	writes int
}

// morselGrowth is the factor by which morsels grow while a caller that wanted few rows goes on reading.
const morselGrowth = 8

func (v *versionSource) open() (err error) {
	if v.scanner == nil {
		v.rowReader, err = v.scan.newRowReader(v.origin)
	}
	return err
}

func (v *versionSource) Close() error {
	if v.scanner == nil {
		return nil
	}
	return v.rowReader.Close()
}

func (v *versionSource) String() string { return "versions" }

func (v *versionSource) Seek(units []read.Unit) error {
	v.pending, v.inRange, v.isInOrigin, v.rest = units, false, true, steps{}
	if ranges := units[0].Ranges; ranges != nil {
		v.pending, v.isInOrigin = ranges, false
	}
	return nil
}

// seekNext moves the scanner to the next step or unit.
func (v *versionSource) seekNext() error {
	if v.rest.from != nil {
		return v.seekStep()
	}
	s, u := v.scan, &v.pending[0]
	own := s.own[u.Group]
	if v.pending, v.group = v.pending[1:], u.Group; u.Point {
		v.group = 0
	}
	if ok, err := s.beginsWithDeletion(own, u, false); err != nil {
		return err
	} else if ok {
		return v.beginSteps(own, u)
	}
	writes, err := own.Overlay(&s.cache, s.snap, u)
	if err != nil {
		return err
	}
	if v.inRange = true; u.Point {
		v.scanner.SeekKey(u.From[:len(u.From)-1], writes)
	} else {
		v.scanner.Seek(u.From, u.To, writes)
	}
	return nil
}

// beginSteps starts on a unit behind the rows that the transaction has deleted.
func (v *versionSource) beginSteps(own *writebuf.View, u *read.Unit) error {
	s := v.scan
	newer, err := own.Newer(&s.cache, s.snap, u)
	if err != nil {
		return err
	}
	rest, err := s.skipCleared(own, newer, u, false)
	if err != nil || rest.IsEmpty() {
		return err
	}
	v.rest = steps{from: rest.From, to: rest.To, own: own, newer: newer, writes: s.spec.Order.Wanted}
	return v.seekStep()
}

func (v *versionSource) seekStep() error {
	r := &v.rest
	older, stop, err := r.own.Indexed(r.from, r.to, false, r.writes)
	if err != nil {
		return err
	}
	to := r.to
	if stop != nil {
		to = stop
	}
	v.scanner.Seek(r.from, to, r.newer.Within(r.from, to).Over(older))
	v.inRange, r.from, r.writes = true, stop, min(morselGrowth*r.writes, vector.MaxRows)
	return nil
}

func (v *versionSource) Next() (_ read.Morsel, err error) {
	rows := &v.morsel.rows
	v.morsel.inOrigin = v.isInOrigin
	rows.Reset()
	if wanted := v.scan.spec.Order.Wanted; wanted > 0 {
		v.size = min(max(wanted, morselGrowth*v.size), vector.MaxRows)
		rows.Limit(v.size)
	}
	for v.inRange || v.rest.from != nil || len(v.pending) > 0 {
		if !v.inRange {
			if err := v.seekNext(); err != nil {
				return nil, err
			}
			continue
		}
		// The scanner stops within a range when the morsel is full.
		if v.inRange, err = v.scanner.Fill(rows); err != nil || v.inRange && rows.Rows() > 0 {
			break
		}
	}
	if !v.scan.spec.Table.Sliced() && v.isInOrigin && v.group != 0 && rows.Rows() > 0 {
		v.scan.env.Host.Rows().CountScanned(v.group, v.scan.spec.Table.Storage(), rows.Rows())
	}
	return v.morsel.orNil(err)
}
