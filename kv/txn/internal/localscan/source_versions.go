package localscan

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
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
	v.pending, v.inRange, v.isInOrigin = units, false, true
	if ranges := units[0].Ranges; ranges != nil {
		v.pending, v.isInOrigin = ranges, false
	}
	return nil
}

func (v *versionSource) ownWrites(u *read.Unit) (*mvcc.Overlay, error) {
	return v.scan.own[u.Group].Overlay(&v.scan.cache, v.scan.snap, u)
}

func (v *versionSource) seekRange(u *read.Unit, own *mvcc.Overlay) {
	if v.inRange, v.group = true, 0; u.Point {
		v.scanner.SeekKey(u.From[:len(u.From)-1], own)
	} else {
		v.group = u.Group
		v.scanner.Seek(u.From, u.To, own)
	}
}

func (v *versionSource) Next() (_ read.Morsel, err error) {
	rows := &v.morsel.rows
	v.morsel.inOrigin = v.isInOrigin
	rows.Reset()
	if wanted := v.scan.spec.Order.Wanted; wanted > 0 {
		v.size = min(max(wanted, morselGrowth*v.size), vector.MaxRows)
		rows.Limit(v.size)
	}
	for v.inRange || len(v.pending) > 0 {
		if !v.inRange {
			own, err := v.ownWrites(&v.pending[0])
			if err != nil {
				return nil, err
			}
			v.seekRange(&v.pending[0], own)
			v.pending = v.pending[1:]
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
