package localscan

import (
	"cmp"
	"errors"
	"math"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/colscan"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
)

var _ read.Narrower = (*colscan.Source)(nil)

// newColumnSource returns a source that reads segments and parts, and leaves all other rows to a
// versionSource.
func newColumnSource(s *Scan, origin *read.Origin) (read.Source, error) {
	versions := &versionSource{scan: s, origin: origin}
	columns := colscan.New(colscan.Scan{
		Env: &s.env.Columns, Spec: &s.spec, Codec: s.codec, At: s.at, Snap: s.snap, Progress: &s.segments, IsSeries: s.isSeries,
	}, versions, origin)
	if s.own == nil {
		return columns, nil
	}
	return &writtenColumns{Source: columns, versions: versions, lo: math.MinInt64, hi: math.MaxInt64}, nil
}

// writtenColumns is the column source of a table that the transaction has written. It spares a scan of
// a few rows or series the work of laying all those writes over each unit.
type writtenColumns struct {
	*colscan.Source
	versions *versionSource
	// byVersions means that versions reads the whole unit.
	byVersions bool
	// lo and hi are the bounds from KeepTimes.
	lo, hi int64
	// piece bounds the next morsel of inserted rows, or the writes of the next step of series. It is 0 before BestFirst.
	piece int
	// series is what is left of a unit that is read by time. Its unit is nil for other units.
	series writtenSeries
}

// firstPiece is how many inserted rows come first under BestFirst. The sort has to refuse one of them before
// it calls KeepTimes.
const firstPiece = 4

func (w *writtenColumns) Seek(units []read.Unit) (err error) {
	s, u := w.versions.scan, &units[0]
	w.versions.inserted, w.piece = nil, min(w.piece, firstPiece)
	if ok, err := w.beginSeries(u); ok || err != nil {
		return err
	}
	if w.byVersions, err = s.beginsWithDeletion(s.own[u.Group], u, false); err != nil {
		return err
	}
	// The units of one series are not narrowed to its key.
	if w.byVersions = w.byVersions && !s.isSeries && len(s.spec.Leads) == 0; w.byVersions {
		return errors.Join(w.versions.open(), w.versions.Seek(units))
	}
	return w.Source.Seek(units)
}

func (w *writtenColumns) Next() (read.Morsel, error) {
	if w.series.unit != nil {
		return w.nextOfSeries()
	}
	if w.byVersions {
		return w.versions.Next()
	}
	// The inserted rows come first, because they are usually the latest.
	if w.versions.inserted != nil {
		if m, err := w.nextInserted(); m != nil || err != nil {
			return m, err
		}
	}
	return w.Source.Next()
}

func (w *writtenColumns) nextInserted() (read.Morsel, error) {
	v := w.versions
	if err := v.open(); err != nil {
		return nil, err
	}
	rows, inserted := &v.morsel.rows, v.inserted
	rows.Reset()
	v.morsel.inOrigin, inserted.Lo, inserted.Hi = true, max(inserted.Lo, w.lo), min(inserted.Hi, w.hi)
	var addErr error
	more, err := inserted.Next(func(locator, value []byte) bool {
		addErr = v.scanner.Add(rows, locator, value)
		return addErr == nil && !rows.Full() && rows.Rows() != w.piece
	})
	if w.piece = min(morselGrowth*w.piece, vector.MaxRows); !more {
		v.inserted = nil
	}
	return v.morsel.orNil(cmp.Or(err, addErr))
}

// BestFirst implements read.Narrower.
func (w *writtenColumns) BestFirst() {
	w.piece = firstPiece
	w.Source.BestFirst()
}

// KeepTimes implements read.Narrower.
func (w *writtenColumns) KeepTimes(lo, hi int64) {
	w.lo, w.hi = max(w.lo, lo), min(w.hi, hi)
	w.Source.KeepTimes(lo, hi)
}

// Begin implements colscan.Versions.
func (v *versionSource) Begin(u *read.Unit) (*mvcc.Overlay, error) {
	v.pending, v.inRange, v.group, v.isInOrigin, v.rest = u.Ranges, false, u.Group, u.Ranges == nil, steps{}
	if u.Ranges != nil {
		return nil, v.open()
	}
	s, own := v.scan, v.scan.own[u.Group]
	if !own.HasSeries(&s.spec, s.codec) {
		return own.Overlay(&s.cache, s.snap, u)
	}
	newer, err := own.Newer(&s.cache, s.snap, u)
	if err != nil {
		return nil, err
	}
	v.inserted, err = own.Series(&s.spec, u, newer)
	return v.inserted.Others, err
}

// SeekRange implements colscan.Versions.
func (v *versionSource) SeekRange(from, to []byte, own *mvcc.Overlay, withParts bool) error {
	if err := v.open(); err != nil {
		return err
	}
	if v.inRange = true; withParts {
		v.scanner.Seek(from, to, own)
	} else {
		v.scanner.SeekVersionsUnder(from, to, own)
	}
	return nil
}
