package window

import (
	"cmp"
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/agg"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// pageBytes is about how many bytes of rows go into a page.
	pageBytes = 256 << 10
	// spanPages is how many pages the frames of the rows of one page may touch to be
	// worked on in memory.
	spanPages = 4
)

// large is a partition that does not fit in memory. Its rows are on pages; the calls
// are computed for one page after the other. Rows are numbered from 0, and so are
// their groups of peers.
type large struct {
	q      *op.Context
	order  []orderKey
	rows   pages // the input's columns
	groups pages // the first row of each group of peers

	starts *vector.Builder // of groups that are not written yet
	seen   int             // rows whose group is known
	edges  []bool
	window vector.Window

	given int // pages
	now   cursor
	page  chunk    // the rows of the page that is given
	first uint32   // the number of its first row
	from  []uint32 // of each of them: its first peer,
	to    []uint32 // the row behind its last one
	group []uint32 // and their group
	last  int      // the group of the last row of the page before, -1 for none
	peer  cursor   // reads groups
	calls []*far
}

// far is a call over a large partition.
type far struct {
	*call
	l *large

	frame  frame
	places [2]int // of the bounds of a RANGE frame: they move forward only
	bounds [2]cursor
	picked cursor
	sorted []uint32
	local  []uint32

	buckets int64 // of ntile, 0 until a row has them
	tiled   int   // the first row that has

	left, right leaf        // the pages where frames begin and end
	added       int         // rows that states has
	states      *agg.States // of a frame that begins with the partition
	pages       *tree       // of which each page is a leaf
	span        *vector.Builder
	spanned     chunk
	lo, hi      []uint32
}

// leaf is a page as the input of an aggregate.
type leaf struct {
	cursor
	k    chunk
	in   input
	tree *tree // of its rows, when planted
	full bool
}

func newLarge(w *Window) *large {
	each := int(pageBytes / (w.rows.Bytes()/int64(w.rows.Len()) + 1))
	each = min(max(each, 16), w.q.BatchRows)
	l := &large{
		q: w.q, order: w.order, last: -1, starts: vector.NewBuilder(vector.Int32),
		rows: pages{file: w.q.Spool.File(w.kinds...), each: each}, groups: pages{file: w.q.Spool.File(vector.Int32), each: each},
	}
	l.page = chunk{q: w.q, in: w.in, order: w.order}
	l.now.pages, l.peer.pages = &l.rows, &l.groups
	for _, c := range w.calls {
		f := &far{call: c, l: l}
		f.frame = frame{call: c, lo: make([][]uint32, 1), hi: make([][]uint32, 1)}
		f.bounds = [2]cursor{{pages: &l.rows}, {pages: &l.rows}}
		if c.n.Frame.Mode == physical.GroupsFrame {
			f.bounds = [2]cursor{{pages: &l.groups}, {pages: &l.groups}}
		}
		f.picked.pages, f.left.pages, f.right.pages = &l.rows, &l.rows, &l.rows
		l.calls = append(l.calls, f)
	}
	return l
}

// take writes of the first n rows of cols, which follow those written, whole pages, but
// never all, or with the end of the partition all; it returns how many.
func (l *large) take(cols []*vector.Vector, n int, end bool) (int, error) {
	if err := l.findGroups(cols, n); err != nil {
		return 0, err
	}
	at := 0
	for at+l.rows.each < n || end && at < n {
		to := min(at+l.rows.each, n)
		if err := l.rows.append(l.window.Slice(cols, at, to)); err != nil {
			return 0, err
		}
		at = to
	}
	if !end {
		return at, nil
	}
	return at, errors.Join(l.writeGroups(true), l.rows.file.Finish(), l.groups.file.Finish())
}

// findGroups adds the groups that begin among the first n rows of cols.
func (l *large) findGroups(cols []*vector.Vector, n int) error {
	from := l.seen - l.rows.rows
	l.edges = dirty(l.edges, n-from)
	clear(l.edges)
	if l.seen == 0 {
		l.edges[0] = true
	}
	for _, k := range l.order {
		sort.Changes(l.edges, cols[k.column], k.t, from)
	}
	for i, e := range l.edges {
		if e {
			if err := l.starts.AppendDatums([]vector.Datum{vector.IntDatum(int64(int32(uint32(l.seen + i))))}); err != nil {
				return err
			}
		}
	}
	l.seen = l.rows.rows + n
	return l.writeGroups(false)
}

func (l *large) writeGroups(all bool) error {
	n, at := l.starts.Len(), 0
	for at+l.groups.each <= n || all && at < n {
		to := min(at+l.groups.each, n)
		if err := l.groups.append(l.window.Slice(l.starts.Columns(), at, to)); err != nil {
			return err
		}
		at = to
	}
	if at == 0 {
		return nil
	}
	rest := vector.NewBuilder(vector.Int32)
	err := rest.Append(l.window.Slice(l.starts.Columns(), at, n))
	l.starts = rest
	return err
}

// groupStart returns the first row of a group, read through c; the number of rows
// behind the last one.
func (l *large) groupStart(c *cursor, group int) (uint32, error) {
	if group >= l.groups.rows {
		return uint32(l.rows.rows), nil
	}
	b, err := c.load(group / l.groups.each)
	if err != nil {
		return 0, err
	}
	return uint32(b.Cols[0].I32[group%l.groups.each]), nil
}

// next computes the calls for the next page and returns its columns and theirs; nil at
// the end.
func (l *large) next(results []*result) ([]*vector.Vector, error) {
	if l.given == l.rows.count() {
		return nil, nil
	}
	b, err := l.now.load(l.given)
	if err != nil {
		return nil, err
	}
	l.first = uint32(l.given * l.rows.each)
	l.given++
	l.page.reset(b.Cols, []uint32{0}, b.Len)
	if err := l.peers(); err != nil {
		return nil, err
	}
	for i, c := range l.calls {
		if err := l.q.Check(); err != nil {
			return nil, err
		}
		if results[i], err = c.compute(); err != nil {
			return nil, err
		}
	}
	return b.Cols, nil
}

// peers finds the peers of the rows of the page.
func (l *large) peers() error {
	n := l.page.n
	l.from, l.to, l.group = dirty(l.from, n), dirty(l.to, n), dirty(l.group, n)
	g := max(l.last, 0)
	from, err := l.groupStart(&l.peer, g)
	if err != nil {
		return err
	}
	to, err := l.groupStart(&l.peer, g+1)
	if err != nil {
		return err
	}
	for i := range n {
		for l.first+uint32(i) >= to {
			g++
			from = to
			if to, err = l.groupStart(&l.peer, g+1); err != nil {
				return err
			}
		}
		l.from[i], l.to[i], l.group[i] = from, to, uint32(g)
	}
	l.last = g
	return nil
}

func (l *large) bytes() int64 {
	n := l.now.bytes() + l.peer.bytes() + l.rows.file.Memory() + l.groups.file.Memory() + l.starts.Bytes() + l.page.bytes()
	for _, f := range l.calls {
		n += f.call.bytes()
		for _, c := range []*cursor{&f.bounds[0], &f.bounds[1], &f.picked, &f.left.cursor, &f.right.cursor} {
			n += c.bytes()
		}
		for _, t := range []*tree{f.left.tree, f.right.tree, f.pages} {
			if t != nil {
				n += t.bytes()
			}
		}
		if f.states != nil {
			n += f.states.Bytes()
		}
		if f.span != nil {
			n += f.span.Bytes()
		}
	}
	return n
}

func (l *large) close() error {
	if l == nil {
		return nil
	}
	return errors.Join(l.rows.file.Close(), l.groups.file.Close())
}

// compute returns the column of the call over the page.
func (f *far) compute() (*result, error) {
	l := f.l
	if err := f.evaluate(l.q); err != nil {
		return nil, err
	}
	if f.agg {
		return f.aggregate()
	}
	n, all := l.page.n, float64(l.rows.rows)
	switch f.name {
	case "row_number":
		v := f.column(vector.Int64, n)
		for i := range v.I64 {
			v.I64[i] = int64(l.first) + int64(i) + 1
		}
	case "rank":
		v := f.column(vector.Int64, n)
		for i, p := range l.from {
			v.I64[i] = int64(p) + 1
		}
	case "dense_rank":
		v := f.column(vector.Int64, n)
		for i, g := range l.group {
			v.I64[i] = int64(g) + 1
		}
	case "percent_rank":
		v := f.column(vector.Float64, n)
		for i, p := range l.from {
			v.F64[i] = float64(p) / max(all-1, 1)
		}
	case "cume_dist":
		v := f.column(vector.Float64, n)
		for i, p := range l.to {
			v.F64[i] = float64(p) / all
		}
	case "ntile":
		return f.ntile()
	case "lag", "lead":
		return f.shifted()
	default:
		return f.framed()
	}
	return f.give(&f.out, nil), nil
}

// ntile is that of call, row by row.
func (f *far) ntile() (*result, error) {
	l := f.l
	v := f.column(vector.Int32, l.page.n)
	for i := range v.I32 {
		if f.buckets == 0 {
			buckets, null := f.args[0].at(&l.page, i)
			if null {
				v.I32[i] = 0
				f.nulls()[i>>6] |= 1 << (uint(i) & 63)
				continue
			}
			if buckets <= 0 {
				return nil, sqlerr.New(sqlerr.InvalidArgumentForNtile, "argument of ntile must be greater than zero")
			}
			f.buckets, f.tiled = buckets, int(l.first)+i
		}
		each, more := int64(l.rows.rows)/f.buckets, int64(l.rows.rows)%f.buckets
		at := int64(int(l.first) + i - f.tiled)
		if long := more * (each + 1); at < long {
			v.I32[i] = int32(at/(each+1) + 1)
		} else {
			v.I32[i] = int32(more + (at-long)/each + 1)
		}
	}
	return f.give(v, nil), nil
}

// defaultRow stands for the default of lag and lead.
const defaultRow = vector.NoRow - 1

// shifted is lag and lead.
func (f *far) shifted() (*result, error) {
	l := f.l
	f.rows = dirty(f.rows, l.page.n)
	missing := uint32(vector.NoRow)
	if len(f.args) == 3 {
		missing = defaultRow
	}
	for i := range f.rows {
		by, null := int64(1), false
		if len(f.args) > 1 {
			by, null = f.args[1].at(&l.page, i)
		}
		if f.name == "lag" {
			by = -by
		}
		at := int64(l.first) + int64(i) + by
		switch {
		case null:
			f.rows[i] = vector.NoRow
		case at < 0 || at >= int64(l.rows.rows):
			f.rows[i] = missing
		default:
			f.rows[i] = uint32(at)
		}
	}
	return f.pick()
}

// framed is first_value, last_value and nth_value.
func (f *far) framed() (*result, error) {
	if err := f.frames(); err != nil {
		return nil, err
	}
	f.rows = dirty(f.rows, f.l.page.n)
	if err := f.choose(&f.l.page, &f.frame); err != nil {
		return nil, err
	}
	return f.pick()
}

// pick returns the first argument of the rows named in f.rows.
func (f *far) pick() (*result, error) {
	l, b, a, rows := f.l, f.builder(), &f.args[0], f.rows
	f.sorted = f.sorted[:0]
	defaults := false
	for i, r := range rows {
		if r < defaultRow {
			f.sorted = append(f.sorted, uint32(i))
		}
		defaults = defaults || r == defaultRow
	}
	byRow := func(x, y uint32) int { return cmp.Compare(rows[x], rows[y]) }
	if !slices.IsSortedFunc(f.sorted, byRow) {
		slices.SortFunc(f.sorted, byRow)
	}
	for todo := f.sorted; len(todo) > 0; {
		page := int(rows[todo[0]]) / l.rows.each
		f.local = f.local[:0]
		if a.column < 0 {
			f.src[0] = a.vector(&l.page)
			page = 0
		} else {
			batch, err := f.picked.load(page)
			if err != nil {
				return nil, err
			}
			f.src[0] = batch.Cols[a.column]
		}
		for _, i := range todo {
			at := int(rows[i]) - page*l.rows.each
			if a.column < 0 {
				at = 0
			} else if at >= l.rows.each {
				break
			}
			rows[i] = uint32(b.Len() + len(f.local))
			f.local = append(f.local, uint32(at))
		}
		todo = todo[len(f.local):]
		if err := b.AppendRows(f.src[:], f.local); err != nil {
			return nil, err
		}
	}
	if defaults {
		f.local = f.local[:0]
		for i, r := range rows {
			if r == defaultRow {
				rows[i] = uint32(b.Len() + len(f.local))
				f.local = append(f.local, uint32(i))
			}
		}
		f.src[0] = f.args[2].vector(&l.page)
		if err := b.AppendRows(f.src[:], f.local); err != nil {
			return nil, err
		}
	}
	return f.give(b.Columns()[0], rows), nil
}

// frames computes the frames of the rows of the page.
func (f *far) frames() error {
	l, fr := f.l, &f.frame
	fr.lo, fr.hi = fr.lo[:1], fr.hi[:1]
	fr.lo[0], fr.hi[0] = dirty(fr.lo[0], l.page.n), dirty(fr.hi[0], l.page.n)
	if err := errors.Join(f.bound(fr.lo[0], false), f.bound(fr.hi[0], true)); err != nil {
		return err
	}
	if f.n.Frame.Exclude != physical.ExcludeNone {
		fr.exclude(f.n.Frame.Exclude, l.first, l.from, l.to)
	}
	return nil
}

// bound fills dst with the first row of each row's frame, or with the row behind its
// last.
func (f *far) bound(dst []uint32, end bool) error {
	l := f.l
	b, offset, rows, one, side := f.n.Frame.Start, f.start, l.rows.rows, 0, 0
	if end {
		b, offset, one, side = f.n.Frame.End, f.end, 1, 1
	}
	by := int(min(offset.I, int64(rows)))
	switch b.Kind {
	case physical.UnboundedPreceding:
		fill(dst, 0)
		return nil
	case physical.UnboundedFollowing:
		fill(dst, uint32(rows))
		return nil
	case physical.Preceding:
		by = -by
	case physical.CurrentRow:
		by = 0
	}
	switch {
	case f.n.Frame.Mode == physical.RowsFrame:
		for i := range dst {
			dst[i] = uint32(min(max(int(l.first)+i+by+one, 0), rows))
		}
	case b.Kind == physical.CurrentRow && end:
		copy(dst, l.to)
	case b.Kind == physical.CurrentRow:
		copy(dst, l.from)
	case f.n.Frame.Mode == physical.GroupsFrame:
		for i := range dst {
			var err error
			if dst[i], err = l.groupStart(&f.bounds[side], max(int(l.group[i])+by+one, 0)); err != nil {
				return err
			}
		}
	default:
		return f.rangeBound(dst, b, offset, end)
	}
	return nil
}

// rangeBound is the bound by value: that of chunk, with one page after the other before
// the rows of this one.
func (f *far) rangeBound(dst []uint32, bound physical.FrameBound, offset vector.Datum, end bool) error {
	l, side := f.l, 0
	if end {
		side = 1
	}
	key := l.order[0]
	at, keys := f.places[side], vector.NewBuilder(vector.KindOf(key.t))
	for i := 0; i < len(dst); {
		if at == l.rows.rows {
			fill(dst[i:], uint32(at))
			break
		}
		page := at / l.rows.each
		b, err := f.bounds[side].load(page)
		if err != nil {
			return err
		}
		keys.Reset()
		for _, src := range []*vector.Batch{b, {Len: l.page.n, Cols: l.page.cols}} {
			if err := keys.Append(&vector.Batch{Len: src.Len, Cols: src.Cols[key.column : key.column+1]}); err != nil {
				return err
			}
		}
		k := chunk{q: l.q, n: keys.Len(), cols: keys.Columns(), order: []orderKey{{t: key.t, desc: key.desc, nullsFirst: key.nullsFirst}}}
		passes, err := k.passes(offset, bound.Offset.Type(), bound.Kind == physical.Preceding, end)
		if err != nil {
			return err
		}
		first := page * l.rows.each
		last := first + b.Len
		for ; i < len(dst); i++ {
			for at < last && passes(at-first, b.Len+i) {
				at++
			}
			if at == last && at < l.rows.rows {
				break
			}
			dst[i] = uint32(at)
		}
	}
	f.places[side] = at
	return nil
}
