package txn

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/cluster"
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

func (t *Txn) newRowFetcher(ctx context.Context, tbl *schema.Table, columns []int) (*rowFetcher, error) {
	own, err := t.written(ctx, tbl.Storage())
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

// fetch is a list of locators whose rows are being read. Rows can be wide, so it holds only one
// morsel of each group at a time: about mvcc.MorselBytes.
type fetch struct {
	fetcher *rowFetcher
	groups  []*groupFetch
	// pending has the group of each locator that next has not passed yet.
	pending []*groupFetch
}

// groupFetch is the part of a fetch that goes to one group.
type groupFetch struct {
	id schema.GroupID
	// locators are those that the leader has not answered yet. own has, for each of them, what the
	// transaction has written there.
	locators [][]byte
	own      []ownVersion

	// exists is what remains of the leader's last answer, with an entry for each locator. The first
	// of these rows that exists is rows[nextRow].
	exists  []bool
	rows    *vector.Builder
	nextRow uint32
}

// ownVersions looks the locators up among the transaction's writes. It makes one pass for all of
// them, because each pass reads the staged chunks back from their leaders.
func (f *rowFetcher) ownVersions(locators [][]byte) (*ownVersions, error) {
	own := &ownVersions{}
	if len(f.own) == 0 {
		return own, nil
	}
	for i, l := range locators {
		own.want(l, i)
	}
	if len(locators) > 1 {
		return own, own.fill(f.own)
	}
	// A single key needs only the chunks that write its shard.
	for i, l := range locators {
		group, shard, _, err := mvcc.SplitLocator(l)
		if err == nil {
			own.values[i].value, own.values[i].found, err = f.own[group].value(l, shard)
		}
		if err != nil {
			return nil, err
		}
	}
	return own, nil
}

// start prepares to read the rows of the locators.
func (f *rowFetcher) start(locators [][]byte) (*fetch, error) {
	own, err := f.ownVersions(locators)
	if err != nil {
		return nil, err
	}
	x := &fetch{fetcher: f, pending: make([]*groupFetch, len(locators))}
	byID := map[schema.GroupID]*groupFetch{}
	for i, l := range locators {
		id, _, _, err := mvcc.SplitLocator(l)
		if err != nil {
			return nil, err
		}
		g := byID[id]
		if g == nil {
			g = &groupFetch{id: id}
			byID[id], x.groups = g, append(x.groups, g)
		}
		value, found := own.get(i)
		x.pending[i], g.locators, g.own = g, append(g.locators, l), append(g.own, ownVersion{value: value, found: found})
	}
	return x, nil
}

func (x *fetch) done() bool { return len(x.pending) == 0 }

// next appends the next rows that exist to dst, in the order of their locators, and returns how
// many. That may be none, even if the fetch is not done.
func (x *fetch) next(ctx context.Context, dst *vector.Builder) (count int, err error) {
	exhausted := slices.DeleteFunc(slices.Clone(x.groups), func(g *groupFetch) bool { return len(g.exists) > 0 || len(g.locators) == 0 })
	err = inParallel(ctx, len(exhausted), func(ctx context.Context, i int) error { return x.fetcher.fetchGroup(ctx, exhausted[i]) })
	if err != nil {
		return 0, err
	}
	var run []uint32
	for limit := dst.Used() + mvcc.MorselBytes; !x.done() && len(x.pending[0].exists) > 0 && dst.Used() < limit; {
		// Copy a run of neighbouring rows that came from one group.
		g := x.pending[0]
		for run = run[:0]; !x.done() && x.pending[0] == g && len(g.exists) > 0; x.pending, g.exists = x.pending[1:], g.exists[1:] {
			if g.exists[0] {
				run = append(run, g.nextRow)
				g.nextRow++
			}
		}
		if len(run) == 0 {
			continue
		}
		if err := dst.AppendRows(g.rows.Columns(), run); err != nil {
			return 0, err
		}
		count += len(run)
	}
	return count, nil
}

// fetchGroup gets the leader's answer for at least one of the group's remaining locators.
func (f *rowFetcher) fetchGroup(ctx context.Context, part *groupFetch) error {
	// The transaction's own rows travel with the request, so it is bounded like the answer.
	asked := 0
	for bytes := 0; asked < len(part.own) && bytes < mvcc.MorselBytes; asked++ {
		bytes += len(part.own[asked].value)
	}
	kinds, locators, own := kindsOf(f.table, f.columns), part.locators[:asked], part.own[:asked]
	err := f.db.atLeader(ctx, part.id, methodFetch, func(g *replica.Group) (err error) {
		part.rows = vector.NewBuilder(kinds...)
		part.exists, err = f.fetchHere(ctx, g, locators, own, part.rows.Append)
		return err
	}, func(w *wire.Writer) {
		f.point.write(w)
		route.WriteTable(w, f.table)
		writeColumns(w, f.columns)
		wire.WriteList(w, locators, w.Bytes)
		for _, v := range own {
			w.Bool(v.found)
			w.Bytes(v.value)
		}
	}, func(r *wire.Reader) {
		part.rows = vector.NewBuilder(kinds...)
		for decoder := vector.NewBlockDecoder(kinds...); r.Bool(); {
			b, err := decoder.Decode(r.Bytes())
			if err == nil {
				err = part.rows.Append(b)
			}
			if err != nil {
				r.Fail(err.Error())
			}
		}
		expected := 0
		part.exists = nil
		for _, exists := range r.Rest() {
			if part.exists = append(part.exists, exists != 0); exists != 0 {
				expected++
			}
		}
		if expected != part.rows.Len() || len(part.exists) == 0 || len(part.exists) > asked {
			r.Fail("wrong number of rows")
		}
	})
	if err != nil {
		part.exists = nil
		return err
	}
	answered := len(part.exists)
	part.locators, part.own, part.nextRow = part.locators[answered:], part.own[answered:], 0
	return nil
}

func (db *DB) serveFetch(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	defer db.survivePanic(&err)
	f := rowFetcher{db: db, point: readReadPoint(in), table: route.ReadTable(in)}
	if err := in.Err(); err != nil {
		return err
	}
	f.columns = readColumns(in, f.table)
	locators := readStoreKeys(in, g.ID())
	own := make([]ownVersion, len(locators))
	for i := range own {
		own[i] = ownVersion{found: in.Bool(), value: in.Bytes()}
	}
	if err := in.Done(); err != nil {
		return err
	}
	var encoder vector.BlockEncoder
	var exists []bool
	// A node of an earlier release expects an answer for every locator.
	whole := db.opts.Cluster.View().Level() < cluster.LevelPartialFetch
	for n := 0; n < len(locators) && (n == 0 || whole); n = len(exists) {
		more, err := f.fetchHere(ctx, g, locators[n:], own[n:], func(b *vector.Batch) error {
			out.Bool(true)
			out.Bytes(encoder.Append(nil, b))
			return nil
		})
		if err != nil {
			return err
		}
		exists = append(exists, more...)
	}
	out.Bool(false)
	for _, e := range exists {
		out.Bool(e)
	}
	return nil
}

// fetchHere looks up the first locators, as many as fill one morsel, and reports for each whether
// its row exists. It calls emit once with those rows, if there are any. They count only if it
// returns no error.
func (f *rowFetcher) fetchHere(ctx context.Context, g *replica.Group, locators [][]byte, own []ownVersion, emit func(*vector.Batch) error) (exists []bool, err error) {
	db := f.db
	mark := db.opts.Data.Mark()
	codec, err := db.codec(f.table)
	if err == nil {
		err = db.barrierFor(ctx, g, &f.point, locators)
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
	m.rows.Reset()
	for i := 0; i < len(locators) && !m.rows.Full(); i++ {
		var overlay *mvcc.Overlay
		if own[i].found {
			overlay = mvcc.NewOverlay([]mvcc.OverlayEntry{{Key: locators[i], Value: own[i].value}})
		}
		before := m.rows.Rows()
		scanner.SeekKey(locators[i], overlay)
		if _, err := scanner.Fill(&m.rows); err != nil {
			return nil, err
		}
		exists = append(exists, m.rows.Rows() > before)
	}
	if b := (vector.Batch{Len: m.rows.Rows()}); b.Len > 0 {
		cols := make([]vector.Vector, len(f.columns))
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
