package txn

import (
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// Reader is one worker's part of a scan, and belongs to one goroutine.
type Reader struct {
	scan *Scan
	rows *mvcc.Scanner
	// units are the scan's, as far as they were made when the last was taken.
	units []unit
	unit  int     // the one being read
	end   int     // behind the last unit that was taken
	take  int     // what was taken last: the number of a stretch or unit
	part  uint64  // morsels read of the unit
	more  bool    // a scanner stands in the unit, or in a source of it
	m     *Morsel // nil after Close

	keys [][]byte                         // locators of the unit that have not been looked up yet
	own  map[schema.GroupID]*mvcc.Overlay // for lookups: the transaction's rows, by written.newer

	ranges  []unit // of the unit, that have not been read to their end
	inRange bool   // rows stands in the first of them

	index    *indexReader // reads entries; nil without an index
	merge    *merge       // of a scan in the order of keys; nil before it is open
	want     int          // rows of the next morsel of a merge
	columnar *columnar    // nil when the scan may not read segments
	sources  []source     // of the unit, that are left
	source   batchSource  // that it has taken of a remote scan, or nil
	stopping bool         // the stretch that was taken last is the last to read
}

// StopAfterStretch allows the Reader to end after the current stretch of a scan in SliceOrder.
func (r *Reader) StopAfterStretch() { r.stopping = true }

func (db *DB) newMorsel() *Morsel {
	return db.morsels.Get().(*Morsel) //nolint:errcheck // the pool holds only *Morsel
}

// Open returns a Reader; the caller closes it. Several goroutines may call it.
func (s *Scan) Open() (*Reader, error) {
	withKeys := slices.ContainsFunc(s.spec.Columns, func(o int) bool { return o == Locator || s.codec.NeedsKey(o) })
	if s.row != nil || s.remote != nil {
		r := &Reader{scan: s, m: s.db.newMorsel()}
		r.m.columns = s.spec.Columns
		return r, nil
	}
	rows, err := mvcc.NewScanner(s.snap, s.codec, s.at, withKeys)
	if err != nil {
		return nil, err
	}
	rows.ReadOnly(s.spec.Columns)
	r := &Reader{scan: s, rows: rows, m: s.db.newMorsel()}
	r.m.columns = s.spec.Columns
	if s.spec.Order.merges() { // else it costs more than it spares
		rows.StepOver(s.db.opts.Host.Gaps())
	}
	switch {
	case s.index != nil:
		entries, err := mvcc.NewScanner(s.snap, s.codec, s.at, true)
		if err != nil {
			return nil, errors.Join(err, r.Close())
		}
		entries.StepOver(s.db.opts.Host.Gaps())
		r.index = &indexReader{entries: entries, cover: s.index.cover, filter: newEntryFilter(s)}
		if s.index.index.Inverted {
			r.index.terms = &termReader{scan: s}
		}
		entries.FilterTails(r.index.filter.tailFilter())
		if r.index.cover != nil {
			r.m.entries = newEntryRows(s)
		}
	case s.readsColumns():
		if r.columnar, err = newColumnar(s); err != nil {
			return nil, errors.Join(err, rows.Close())
		}
	}
	return r, nil
}

// Next returns the next rows, nil at the end. A morsel is of one unit, so that Seq
// orders the morsels of all Readers.
// What is damaged is a *DamagedError.
func (r *Reader) Next() (*Morsel, error) {
	m, err := r.next()
	if m != nil {
		m.reader = r
	}
	return m, r.scan.damaged(r.unit, err)
}

func (r *Reader) next() (*Morsel, error) {
	r.m.rows.Reset()
	r.m.window.columnar = nil
	if r.m.entries != nil {
		r.m.entries.rows.Reset()
	}
	if r.scan.row != nil {
		return r.single()
	}
	if r.scan.remote != nil {
		return r.nextRemote()
	}
	for {
		switch {
		case r.more:
			var err error
			switch {
			case r.index != nil && r.index.cover != nil:
				r.more, err = r.fillFromIndex()
			case r.index != nil:
				r.more, err = r.fillByIndex()
			case r.merge != nil:
				r.more, err = r.fillMerged()
			case len(r.ranges) > 0:
				r.more, err = r.fillByRanges()
			case len(r.keys) > 0:
				r.more, err = r.fillByKeys()
			default:
				r.more, err = r.rows.Fill(&r.m.rows)
			}
			if err != nil {
				return nil, err
			}
			if r.m.Rows() > 0 {
				return r.give(), nil
			}
		case len(r.sources) == 0:
			n := r.unit + 1
			if n >= r.end {
				if r.stopping {
					return nil, nil
				}
				r.take = int(r.scan.next.Add(1)) - 1
				if r.units, n, r.end = r.scan.taken(r.take); n == r.end {
					r.scan.next.Store(int64(r.take)) // no overflow by idle readers
					r.end = 0                        // nor another unit for who asks again
					return nil, nil
				}
			}
			if r.scan.spec.Order.merges() {
				if err := r.openMerge(n, r.end); err != nil {
					return nil, err
				}
				r.unit, r.more = r.end-1, true
				continue
			}
			if err := r.seek(n); err != nil {
				return nil, err
			}
		case r.sources[0].kind == fromVersions:
			r.rows.SeekVersions(r.sources[0].from, r.sources[0].to)
			r.sources, r.more = r.sources[1:], true
		default:
			ok, err := r.columnar.next(&r.sources[0], &r.m.window)
			if err != nil {
				return nil, err
			}
			if ok {
				return r.give(), nil
			}
			r.sources = r.sources[1:]
		}
	}
}

// single returns the row that the scan has looked up, to the first who asks.
func (r *Reader) single() (*Morsel, error) {
	row := r.scan.row
	if len(row.value) == 0 || r.scan.next.Add(1) > 1 {
		return nil, nil
	}
	r.scan.begun.Add(1)
	if err := r.m.rows.Single(r.scan.codec, row.locator, row.value); err != nil || r.m.rows.Rows() == 0 {
		return nil, err
	}
	r.m.seq, r.m.table = 0, nil
	return r.m, nil
}

// taken returns the units [from, end) of a take; they are equal behind the last.
func (s *Scan) taken(take int) (units []unit, from, end int) {
	if s.stretches == nil {
		return s.units, min(take, len(s.units)), min(take+1, len(s.units))
	}
	s.cutting.Lock()
	defer s.cutting.Unlock()
	for len(s.stretches) <= take && s.cutNext != nil {
		if !s.cutNext() {
			s.cutNext = nil
		}
	}
	switch {
	case take >= len(s.stretches):
		return s.units, 0, 0
	case take+1 == len(s.stretches):
		return s.units, s.stretches[take], len(s.units)
	}
	return s.units, s.stretches[take], s.stretches[take+1]
}

// give numbers the morsel.
func (r *Reader) give() *Morsel {
	r.m.seq = uint64(r.unit)<<32 | r.part
	if r.scan.spec.Order.By == SliceOrder {
		r.m.seq = uint64(r.take)
	}
	r.part++
	switch u := &r.units[r.unit]; {
	case r.index != nil || r.merge != nil || u.keys != nil || u.ranges != nil:
		r.m.table = nil
	case r.m.window.columnar != nil && r.m.window.source.kind == fromSegment:
		r.m.table, r.m.first, r.m.last = r.scan.spec.Table, r.m.window.first, r.m.window.last
	default:
		r.m.table, r.m.first, r.m.last = r.scan.spec.Table, u.first, u.last
	}
	return r.m
}

func (r *Reader) seek(n int) (err error) {
	u := &r.units[n]
	r.unit, r.part, r.more, r.sources = n, 0, true, r.sources[:0]
	r.scan.begun.Add(int64(u.count))
	if r.keys, r.ranges = u.keys, u.ranges; r.keys != nil || r.ranges != nil {
		return nil
	}
	if r.index != nil && r.index.terms != nil {
		r.index.terms.begin(u)
		return nil
	}
	own := r.scan.own
	if r.index != nil {
		own = r.scan.index.own
	}
	o, err := own[u.group].overlay(&r.scan.cache, r.scan.snap, u.first, u.last, u.from, u.to)
	if err != nil {
		return err
	}
	switch {
	case r.index != nil:
		r.index.entries.Seek(u.from, u.to, o)
	case u.point:
		r.rows.SeekKey(u.from[:len(u.from)-1], o)
	case o != nil || r.columnar == nil:
		r.rows.Seek(u.from, u.to, o)
	default:
		r.more = false
		r.sources, err = r.columnar.sources(u, r.sources)
	}
	return err
}

// Close releases the Reader and its last morsel.
func (r *Reader) Close() error {
	if r.m == nil {
		return nil
	}
	r.m.columns, r.m.batch, r.m.slots = nil, nil, nil
	r.m.rows.Reset()
	if r.m.entries != nil {
		r.m.entries.rows.Recycle()
	}
	r.m.window, r.m.entries, r.m.table, r.m.reader = window{}, nil, nil, nil
	r.scan.db.morsels.Put(r.m)
	r.m = nil
	if r.rows == nil {
		return nil
	}
	err := r.rows.Close()
	if r.index != nil {
		err = errors.Join(r.index.entries.Close(), r.index.terms.close(), err)
	}
	if r.columnar != nil {
		err, r.columnar = errors.Join(err, r.columnar.close()), nil
	}
	return err
}
