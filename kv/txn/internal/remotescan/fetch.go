package remotescan

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/schema"
)

// Fetch is localscan.Snapshot.Fetch for rows whose groups may be led elsewhere.
func (st *Statement) Fetch(ctx context.Context, tbl *schema.Table, columns []int, locators *vector.Vector, sel []uint16, dst *vector.Builder, all bool) (count int, err error) {
	f, err := st.newRowFetcher(ctx, tbl, columns)
	if err != nil {
		return 0, err
	}
	if st.Prefetch.serves(f) {
		f.prefetch = st.Prefetch
	}
	list := make([][]byte, len(sel))
	for i, row := range sel {
		list[i] = locators.Bytes(int(row))
	}
	x, err := f.start(list)
	for err == nil && !x.done() && (all || count == 0) {
		var n int
		n, err = x.next(ctx, dst)
		count += n
	}
	if err == nil && count != len(list)-len(x.pending) {
		err = fmt.Errorf("txn: table %s lacks %d of %d rows", tbl.Name, len(list)-len(x.pending)-count, len(list))
	}
	return count, err
}

const methodFetch = "site.fetch"

// rowFetcher reads rows by their locators from the leaders of their groups. It uses nothing of the
// transaction that can change, so a Reader may use it.
type rowFetcher struct {
	env     *Env
	point   read.Point
	table   *schema.Table
	columns []int
	own     writebuf.Views
	// prefetch is nil for a Reader, because it changes.
	prefetch *Prefetch
}

func (st *Statement) newRowFetcher(ctx context.Context, tbl *schema.Table, columns []int) (*rowFetcher, error) {
	own, err := st.Local.Owner.OwnWrites(ctx, tbl.Storage())
	return &rowFetcher{env: st.Env, point: st.Coordinator.Point(tbl.Storage()), table: tbl, columns: columns, own: own}, err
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
	own      []writebuf.Version

	// exists is what remains of the leader's last answer, with an entry for each locator. The first
	// of these rows that exists is rows[nextRow].
	exists  []bool
	rows    *vector.Builder
	nextRow uint32
}

// start prepares to read the rows of the locators.
func (f *rowFetcher) start(locators [][]byte) (*fetch, error) {
	own, err := f.own.LookUp(locators)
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
		x.pending[i], g.locators, g.own = g, append(g.locators, l), append(g.own, own.Get(i))
	}
	return x, nil
}

func (x *fetch) done() bool { return len(x.pending) == 0 }

// next appends the next rows that exist to dst, in the order of their locators, and returns how
// many. That may be none, even if the fetch is not done.
func (x *fetch) next(ctx context.Context, dst *vector.Builder) (count int, err error) {
	exhausted := slices.DeleteFunc(slices.Clone(x.groups), func(g *groupFetch) bool { return len(g.exists) > 0 || len(g.locators) == 0 })
	groups := make([]*route.Group, len(exhausted))
	for i, g := range exhausted {
		groups[i] = x.fetcher.env.Router.Group(g.id)
	}
	err = route.ForEach(ctx, groups, func(ctx context.Context, i int) error { return x.fetcher.fetchGroup(ctx, exhausted[i]) })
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
		bytes += len(part.own[asked].Value)
	}
	var err error
	isAnswered := false
	if f.prefetch != nil {
		isAnswered, err = f.prefetch.answer(part, asked)
	}
	if !isAnswered && err == nil {
		err = f.askLeader(ctx, part, asked)
	}
	if err != nil {
		part.exists = nil
		return err
	}
	answered := len(part.exists)
	part.locators, part.own, part.nextRow = part.locators[answered:], part.own[answered:], 0
	return nil
}

// askLeader sets the answer for some of the first count locators of a group.
func (f *rowFetcher) askLeader(ctx context.Context, part *groupFetch, count int) error {
	locators, own := part.locators[:count], part.own[:count]
	return f.env.AtReplica(ctx, part.id, &f.point, methodFetch, func(g *replica.Group) (err error) {
		part.rows = vector.NewBuilder(read.KindsOf(f.table, f.columns)...)
		part.exists, err = f.fetchHere(ctx, g, locators, own, part.rows.Append)
		return err
	}, func(w *wire.Writer) {
		f.write(w)
		wire.WriteList(w, locators, w.Bytes)
		for _, v := range own {
			w.Bool(v.Found)
			w.Bytes(v.Value)
		}
	}, func(r *wire.Reader) { part.rows, part.exists = f.readRows(r, count) })
}

// write appends what a site needs in order to fetch for f.
func (f *rowFetcher) write(w *wire.Writer) {
	f.point.Write(w)
	route.WriteTable(w, f.table)
	writeColumns(w, f.columns)
}

// readFetcher reads what rowFetcher.write has written.
func (e *Env) readFetcher(in *wire.Reader) rowFetcher {
	f := rowFetcher{env: e, point: read.DecodePoint(in), table: route.ReadTable(in)}
	if in.Err() == nil {
		f.columns = readColumns(in, f.table)
	}
	return f
}

func (e *Env) serveFetch(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	defer e.SurvivePanic(&err)
	f := e.readFetcher(in)
	locators := readStoreKeys(in, g.ID())
	own := make([]writebuf.Version, len(locators))
	for i := range own {
		own[i] = writebuf.Version{Found: in.Bool(), Value: in.Bytes()}
	}
	if err := in.Done(); err != nil {
		return err
	}
	return f.writeRows(ctx, g, locators, own, out)
}

// writeRows ends an answer with the result of fetchHere.
func (f *rowFetcher) writeRows(ctx context.Context, g *replica.Group, locators [][]byte, own []writebuf.Version, out *wire.Writer) (err error) {
	var encoder vector.BlockEncoder
	var exists []bool
	if len(locators) > 0 {
		exists, err = f.fetchHere(ctx, g, locators, own, func(b *vector.Batch) error {
			out.Bool(true)
			out.Bytes(encoder.Append(nil, b))
			return nil
		})
		if err != nil {
			return err
		}
	}
	out.Bool(false)
	for _, e := range exists {
		out.Bool(e)
	}
	return nil
}

// readRows reads what writeRows has written for a number of locators.
func (f *rowFetcher) readRows(r *wire.Reader, asked int) (rows *vector.Builder, exists []bool) {
	kinds := read.KindsOf(f.table, f.columns)
	rows = vector.NewBuilder(kinds...)
	for decoder := vector.NewBlockDecoder(kinds...); r.Bool(); {
		b, err := decoder.Decode(r.Bytes())
		if err == nil {
			err = rows.Append(b)
		}
		if err != nil {
			r.Fail(err.Error())
		}
	}
	expected := 0
	for _, e := range r.Rest() {
		if exists = append(exists, e != 0); e != 0 {
			expected++
		}
	}
	if expected != rows.Len() || len(exists) < min(asked, 1) || len(exists) > asked {
		r.Fail("wrong number of rows")
	}
	return rows, exists
}

// fetchHere looks up the first locators, as many as fill one morsel, and reports for each whether
// its row exists. It calls emit once with those rows, if there are any. They count only if it
// returns no error.
func (f *rowFetcher) fetchHere(ctx context.Context, g *replica.Group, locators [][]byte, own []writebuf.Version, emit func(*vector.Batch) error) (exists []bool, err error) {
	e := f.env
	mark := e.Local.Data.Mark()
	codec, err := e.Local.Codec(f.table)
	if err == nil {
		err = e.barrierFor(ctx, g, &f.point, locators)
	}
	if err != nil {
		return nil, err
	}
	rows, err := e.Local.NewFetcher(codec, f.point.At, f.columns)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for i := 0; i < len(locators) && !rows.Full(); i++ {
		if i%localscan.ReadAheadRows == 0 {
			rows.ReadAhead(locators[i:min(i+localscan.ReadAheadRows, len(locators))])
		}
		found, err := rows.Add(locators[i], own[i])
		if err != nil {
			return nil, err
		}
		exists = append(exists, found)
	}
	b, err := rows.Batch()
	if err == nil && b.Len > 0 {
		err = emit(&b)
	}
	if err != nil {
		return nil, err
	}
	return exists, e.Node.VerifyGroup(ctx, f.point, mark, g)
}
