package txn

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/schema"
)

const methodFetch = "site.fetch"

// rowFetcher reads rows by their locators from the leaders of their groups. It uses nothing of the
// transaction that can change, so a Reader may use it.
type rowFetcher struct {
	db      *DB
	point   readPoint
	table   *schema.Table
	columns []int
	own     map[schema.GroupID]*written
}

func (t *Txn) newRowFetcher(tbl *schema.Table, columns []int) (*rowFetcher, error) {
	own, err := t.written(tbl.Storage())
	return &rowFetcher{t.db, t.readPoint(tbl.Storage()), tbl, columns, own}, err
}

// kindsOf returns the kinds of the columns of a scan.
func kindsOf(t *schema.Table, columns []int) []vector.Kind {
	kinds := make([]vector.Kind, len(columns))
	for i, o := range columns {
		if kinds[i] = vector.Bytes; o != Locator {
			kinds[i] = vector.KindOf(t.Columns[o].Type)
		}
	}
	return kinds
}

// groupFetch is the part of a fetch that goes to one group.
type groupFetch struct {
	locators [][]byte
	// own has, for each locator, what the transaction has written there.
	own []ownVersion

	exists  []bool // for each locator
	rows    *vector.Builder
	next    int // the locator, and nextRow the row, that fetch takes next
	nextRow uint32
}

// fetch appends the rows that exist to dst, in the order of their locators, and returns how many.
func (f *rowFetcher) fetch(ctx context.Context, locators [][]byte, dst *vector.Builder) (count int, err error) {
	own := &ownVersions{}
	if len(f.own) > 0 {
		for i, l := range locators {
			own.want(l, i)
		}
		if err := own.fill(f.own); err != nil {
			return 0, err
		}
	}
	byGroup, of := map[schema.GroupID]*groupFetch{}, make([]*groupFetch, len(locators))
	for i, l := range locators {
		id, _, _, err := mvcc.SplitLocator(l)
		if err != nil {
			return 0, err
		}
		if byGroup[id] == nil {
			byGroup[id] = &groupFetch{}
		}
		value, found := own.get(i)
		of[i] = byGroup[id]
		of[i].locators, of[i].own = append(of[i].locators, l), append(of[i].own, ownVersion{value, found})
	}
	groups := slices.Sorted(maps.Keys(byGroup))
	err = inParallel(ctx, len(groups), func(ctx context.Context, i int) error { return f.fetchGroup(ctx, groups[i], byGroup[groups[i]]) })
	if err != nil {
		return 0, err
	}
	// Copy runs of neighbouring rows that came from one group.
	var run []uint32
	for i, g := range of {
		if g.exists[g.next] {
			run = append(run, g.nextRow)
			g.nextRow++
		}
		if g.next++; len(run) > 0 && (i+1 == len(of) || of[i+1] != g) {
			if err := dst.AppendRows(g.rows.Columns(), run); err != nil {
				return 0, err
			}
			count, run = count+len(run), run[:0]
		}
	}
	return count, nil
}

func (f *rowFetcher) fetchGroup(ctx context.Context, id schema.GroupID, part *groupFetch) error {
	kinds := kindsOf(f.table, f.columns)
	return f.db.atLeader(ctx, id, methodFetch, func(g *replica.Group) (err error) {
		part.rows = vector.NewBuilder(kinds...)
		part.exists, err = f.fetchHere(ctx, g, part, part.rows.Append)
		return err
	}, func(w *wire.Writer) {
		f.point.write(w)
		route.WriteTable(w, f.table)
		writeColumns(w, f.columns)
		wire.WriteList(w, part.locators, w.Bytes)
		for _, v := range part.own {
			w.Bool(v.found)
			w.Bytes(v.value)
		}
	}, func(r *wire.Reader) {
		part.rows, part.exists = vector.NewBuilder(kinds...), make([]bool, len(part.locators))
		decoder, expected := vector.NewBlockDecoder(kinds...), 0
		for r.Bool() {
			b, err := decoder.Decode(r.Bytes())
			if err == nil {
				err = part.rows.Append(b)
			}
			if err != nil {
				r.Fail(err.Error())
			}
		}
		for i := range part.exists {
			if part.exists[i] = r.Bool(); part.exists[i] {
				expected++
			}
		}
		if expected != part.rows.Len() {
			r.Fail("wrong number of rows")
		}
	})
}

func (db *DB) serveFetch(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	f := rowFetcher{db: db, point: readReadPoint(in), table: route.ReadTable(in)}
	if err := in.Err(); err != nil {
		return err
	}
	f.columns = readColumns(in, f.table)
	part := groupFetch{locators: readStoreKeys(in, g.ID())}
	for range part.locators {
		part.own = append(part.own, ownVersion{found: in.Bool(), value: in.Bytes()})
	}
	if err := in.Done(); err != nil {
		return err
	}
	var encoder vector.BlockEncoder
	var block []byte
	exists, err := f.fetchHere(ctx, g, &part, func(b *vector.Batch) error {
		block = encoder.Append(block[:0], b)
		out.Bool(true)
		out.Bytes(block)
		return nil
	})
	out.Bool(false)
	for _, e := range exists {
		out.Bool(e)
	}
	return err
}

// fetchHere passes the rows that exist to emit. They count only if it returns no error.
func (f *rowFetcher) fetchHere(ctx context.Context, g *replica.Group, part *groupFetch, emit func(*vector.Batch) error) (exists []bool, err error) {
	db := f.db
	mark := db.opts.Data.Mark()
	codec, err := db.codec(f.table)
	if err == nil {
		err = db.barrierFor(ctx, g, &f.point, part.locators)
	}
	if err != nil {
		return nil, err
	}
	scanner, err := mvcc.NewScanner(db.opts.Data.Reader(), codec, f.point.at, true)
	if err != nil {
		return nil, err
	}
	m := db.morsels.Get().(*Morsel) //nolint:errcheck // the pool holds only *Morsel
	defer func() {
		m.rows.Reset()
		db.morsels.Put(m)
		err = errors.Join(err, scanner.Close())
	}()
	cols := make([]vector.Vector, len(f.columns))
	for len(exists) < len(part.locators) {
		for m.rows.Reset(); len(exists) < len(part.locators) && !m.rows.Full(); {
			locator, own, before := part.locators[len(exists)], part.own[len(exists)], m.rows.Rows()
			var overlay *mvcc.Overlay
			if own.found {
				overlay = mvcc.NewOverlay([]mvcc.OverlayEntry{{Key: locator, Value: own.value}})
			}
			scanner.SeekKey(locator, overlay)
			if _, err := scanner.Fill(&m.rows); err != nil {
				return nil, err
			}
			exists = append(exists, m.rows.Rows() > before)
		}
		b := vector.Batch{Len: m.rows.Rows()}
		if b.Len == 0 {
			continue
		}
		for i, c := range f.columns {
			if err := m.rows.Decode(c, 0, b.Len, &cols[i]); err != nil {
				return nil, err
			}
			b.Cols = append(b.Cols, &cols[i])
		}
		if err := emit(&b); err != nil {
			return nil, err
		}
	}
	return exists, db.verify(ctx, &f.point, mark, g)
}
