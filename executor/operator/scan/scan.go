package scan

import (
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/executor/base/keyfilter"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/operator/filter"
	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/value"
)

// Source is the scan of one plan node in one execution. Its methods may be
// called by the several workers that share it.
type Source struct {
	store Store
	node  *physical.Scan

	mu        sync.Mutex // guards what follows
	opened    bool
	postponed *op.Context // see resume
	rows      read.Scan   // nil when no row can match
	lo, hi    int64       // times in [lo, hi), µs since 2000-01-01 UTC, are within the bounds; set by Open
	sample    *sample     // nil for all rows; it does not change
	err       error
	request   request // in use only during start, which would otherwise allocate it
	// segments are those that the readers have come to: true if one has read rows there.
	segments map[segment.ID]bool
	leads    []vector.Datum // Spec.Leads; set by Open
	// isLookedUp says that all rows satisfy the conditions that listConds returns; set by Open.
	isLookedUp bool
	counts     *op.RowCounts
	// keyFilters come from the joins above the scan; set by Open.
	keyFilters []keyfilter.Filter
	// lastStretch is the last stretch that a physical.BucketLimit needs. Readers load it without mu.
	lastStretch atomic.Uint64
	// onSkip is read.EntryHints.OnSkip.
	onSkip func() error
	pieces *read.PieceSize
	resize op.Resizer // may be nil
}

// ResizeFirstBatch has each Open correct the size of the first batch of a scan in an order. resize may be nil.
func (s *Source) ResizeFirstBatch(resize op.Resizer) { s.resize = resize }

// NewSource returns the scan of node from store.
func NewSource(store Store, node *physical.Scan) *Source { return &Source{store: store, node: node} }

// Open evaluates the bounds and starts the scan, the first time it is called after Renew.
func (s *Source) Open(q *op.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.opened {
		return s.err
	}
	// The barriers and the snapshot would probably be in vain.
	if s.opened = true; keyfilter.IsUnread(q.Go) {
		s.postponed = q
		return nil
	}
	return s.start(q)
}

// resume starts a scan that Open has postponed, because a reader wants its rows after all. It uses the
// context of that Open, because a worker's context lacks the parameters that a join has fed to the scan.
// The operator that made the context keeps it until its own Close.
func (s *Source) resume() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := s.postponed
	if q == nil {
		return s.err
	}
	s.postponed = nil
	return s.start(q)
}

func (s *Source) isPostponed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.postponed != nil
}

// start evaluates the bounds and starts the scan. mu is held.
func (s *Source) start(q *op.Context) error {
	if s.node.Sample != nil {
		if s.sample, s.err = newSample(q, s.node.Sample); s.err != nil {
			return s.err
		}
	}
	each, err := firstKeys(q, s.store, s.node)
	if s.err = q.Explain(err); s.err != nil {
		return s.err
	}
	r := &s.request
	defer func() { *r = request{} }()
	isPossible := r.evaluate(q, s.node, each)
	s.leads, s.keyFilters, s.counts = r.Leads, keyfilter.Of(q.Go, s.node), q.Rows
	if len(s.keyFilters) > 0 && !q.Off.Use(optimization.KeyFilters) {
		s.keyFilters = nil
	}
	s.lastStretch.Store(math.MaxUint64)
	if s.lo, s.hi = r.Lo, r.Hi; !r.hasExactTimes {
		s.lo, s.hi = math.MaxInt64, math.MinInt64
	}
	if !isPossible {
		return nil
	}
	for _, locator := range r.Locators {
		if s.err = value.CheckRowTid(string(locator)); s.err != nil {
			return s.err
		}
	}
	if s.resize != nil {
		r.Order.Wanted = s.resize(q, r.Order.Wanted)
	}
	r.Hints.OnSkip, r.Pieces = s.onSkip, s.pieces
	s.rows, s.err = s.store.Scan(q.Go, r.Spec)
	// The store may prefer reading all rows to looking many keys up.
	rows, tells := s.rows.(interface{ LookedUp() bool })
	s.isLookedUp = r.hasExactKeys && (r.KeyRanges == nil || tells && rows.LookedUp())
	s.err = q.Explain(s.err)
	return s.err
}

// Renew makes a source that is closed one that can be opened.
func (s *Source) Renew() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.rows == nil && s.opened {
		s.opened, s.postponed, s.err = false, nil, nil
		clear(s.segments)
	}
}

// Shards returns how many shards the scan reads and how many the table has, once
// it is open.
func (s *Source) Shards() (kept, known int) {
	if s.rows == nil {
		return 0, 0
	}
	return s.rows.Shards()
}

// Small reports whether the open scan is not worth dividing among workers; see Rows.Small.
func (s *Source) Small(rows int64) bool {
	return s.rows == nil || s.node.BucketLimit != nil && withinSlice(s.node) || s.rows.Small(rows)
}

// Close ends the scan; its readers are closed.
func (s *Source) Close() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	rows := s.rows
	s.keyFilters, s.postponed = nil, nil
	s.rows, s.opened, s.err = nil, true, errors.New("scan: source is closed")
	if rows == nil {
		return nil
	}
	s.counts.AddRead(int(skippedEntries(rows)))
	return rows.Close()
}

// skippedEntries returns how many index entries a scan has examined without reading their rows.
func skippedEntries(rows read.Scan) int64 {
	if counter, ok := rows.(interface{ SkippedEntries() int64 }); ok {
		return counter.SkippedEntries()
	}
	return 0
}

// Scan is the operator: one reader of a Source.
type Scan struct {
	source *Source
	owned  bool // the Source is this operator's alone
	// whole reads batches by the whole filter, inner those whose times lie within the bounds
	// of the scan, by left, which is the rest of it: made for the first of them, and nil when left is.
	whole, inner *reading
	left         []expr.Expr
	passed       []uint16
	lead         int     // how many columns firsts uses
	firsts       *firsts // nil when all rows are wanted
	coarse       *coarse // nil when all times are wanted as they are
	// lookedUp is the filter without its listConds, for a scan that has looked those keys up. It is
	// nil without such conditions. unlisted is the whole filter, compiled when a scan has not. Open
	// sets whole to one of them.
	lookedUp, unlisted *reading
	// buckets is nil unless the scan has a physical.BucketLimit.
	buckets *bucketCounter
	// series is nil unless the open scan uses a physical.SeriesLimit.
	series *seriesCounter
	// keep tells which of the rows that pass the filter are wanted, by column by; nil for all.
	keep op.Keep
	by   int
	// zones are the conditions that can rule out a morsel, known those whose values the open scan
	// has.
	zones, known []zone
	// locator is the position of the locator, of a sample.
	locator int
	drawn   []uint16

	keyFilters []*keyFilter
	picked     []uint16 // the rows of the morsel that they have left of the batch; empty for all
	unmatched  int64    // the number of rows that they have dropped

	steering

	q           *op.Context
	isPostponed bool // see openReader
	reader      read.Reader
	morsel      read.Morsel
	how         *reading // of the morsel
	at          int      // next row of the morsel

	own    []vector.Vector  // what Decode fills, per column
	pooled buffers          // the memory of own, once a batch has been large
	absent []*vector.Vector // stand for columns that are not decoded yet; nil before there are any
	cols   []*vector.Vector
	sel    []uint16
	rows   []uint16 // sel as row numbers of the morsel
	dense  []vector.Scratch
	out    vector.Batch

	read, given int64 // rows
	unwanted    int64 // rows that pass the filter
	widest      int   // rows of the largest batch since New, before the filter
	widestGiven int   // the same after the filter
	segments    segmentCounts
}

// reading is a filter, and the order in which columns are decoded for it.
type reading struct {
	cond *compute.Program // nil for none
	// gate has the conditions that few rows pass, in most batches none: then the other columns
	// of the filter need not be decoded. nil when there is nothing to save.
	gate  *compute.Program
	first []int // positions of the columns that firsts, the gate, the filter and the sample use
	early int   // how many firsts and the gate use
	rest  []int // positions of the others
}

// New returns a scan of source. owned says that the operator opens and closes
// the source; else who shares it among workers does.
func New(source *Source, owned bool) (*Scan, error) {
	n := source.node
	s := &Scan{source: source, owned: owned, locator: -1, lead: len(n.FirstOf)}
	s.own = make([]vector.Vector, len(n.Out))
	s.cols = make([]*vector.Vector, len(n.Out))
	in := s.types()
	for i, t := range in {
		s.own[i].Kind = vector.KindOf(t)
	}
	if n.Sample != nil {
		s.locator = slices.Index(n.Columns, physical.LocatorColumn)
	}
	if len(n.FirstOf) > 0 {
		s.firsts = newFirsts(n)
		s.firsts.time = slices.Index(n.Columns, n.Table.Time)
		if key := n.FirstOf[0]; len(n.FirstOf) == 1 && n.Table.Searched() && n.Columns[key] == n.Table.SortedBy()[0] {
			s.firsts.leads = &leadTracker{kind: s.own[key].Kind}
		}
	}
	filter := n.Filter
	if n.Exact {
		filter = nil
	}
	var err error
	if lists := listConds(n); lists != nil {
		s.lookedUp, err = s.newReading(without(filter, lists), in)
		s.whole = s.lookedUp
	} else {
		s.whole, err = s.newReading(filter, in)
	}
	if err != nil {
		return nil, err
	}
	if len(n.Implied) > 0 && len(filter) > 0 {
		s.left = without(filter, n.Implied)
	}
	if n.BucketLimit != nil {
		if s.buckets, err = newBucketCounter(n, in); err != nil {
			return nil, err
		}
	}
	if !findsOneRow(n) { // the filter rules one row out as fast
		s.zones = zonesOf(filter, n.Implied)
	}
	if len(n.Coarse) > 0 {
		s.coarse, err = newCoarse(n, in)
	}
	return s, err
}

// without returns the conditions that are not at some positions. The result is not nil.
func without(conds []expr.Expr, positions []int) []expr.Expr {
	rest := []expr.Expr{}
	for i, e := range conds {
		if !slices.Contains(positions, i) {
			rest = append(rest, e)
		}
	}
	return rest
}

// types returns those of the columns.
func (s *Scan) types() []types.Type {
	return physical.Types(s.source.node.Out)
}

// newReading returns how columns of the types in are read for a filter.
func (s *Scan) newReading(filter []expr.Expr, in []types.Type) (*reading, error) {
	r := &reading{first: slices.Clone(s.source.node.FirstOf)}
	used := make([]bool, len(in))
	if len(filter) > 0 {
		var err error
		gate, conds := gateOf(filter, s.locator >= 0 || findsOneRow(s.source.node))
		if gate != nil {
			if r.gate, err = compute.CompileFilter(gate, in); err != nil {
				return nil, err
			}
			for _, i := range expr.Columns(gate...) {
				if !slices.Contains(r.first, i) {
					r.first = append(r.first, i)
				}
			}
		}
		if r.cond, err = compute.CompileFilter(conds, in); err != nil {
			return nil, err
		}
		for _, c := range expr.Columns(conds...) {
			used[c] = true
		}
	}
	if s.locator >= 0 {
		used[s.locator] = true
	}
	r.early = len(r.first)
	for i, u := range used {
		switch {
		case slices.Contains(r.first[:r.early], i):
		case u:
			r.first = append(r.first, i)
		case !slices.Contains(s.source.node.Unread, i):
			r.rest = append(r.rest, i)
		}
	}
	return r, nil
}

// need has a column decoded before those that only the rows that are left need.
func (r *reading) need(column int) {
	if i := slices.Index(r.rest, column); i >= 0 {
		r.rest = slices.Delete(r.rest, i, i+1)
		r.first = append(r.first, column)
	}
}

// Choose implements op.Lazy.
func (s *Scan) Choose(column int, keep op.Keep) {
	if s.firsts == nil {
		s.keep, s.by = keep, column
		s.whole.need(column)
	}
}

// gateOf divides the conditions of a scan into those that few rows pass, equalities that cannot
// fail, and the others. There are no first ones when the others need no more columns, or with isUseless.
func gateOf(filter []expr.Expr, isUseless bool) (gate, others []expr.Expr) {
	if isUseless {
		return nil, filter
	}
	few := func(e expr.Expr) bool {
		switch e := e.(type) {
		case expr.Call:
			return function.ByID(e.Func).Name == "="
		case expr.In:
			return !e.Not
		}
		return false
	}
	for _, e := range filter {
		if expr.IsTotal(e) && expr.VolatilityOf(e) != function.Volatile && few(e) {
			gate = append(gate, e)
		} else {
			others = append(others, e)
		}
	}
	if len(expr.Columns(gate...)) == len(expr.Columns(filter...)) {
		return nil, filter
	}
	return gate, others
}

// Open opens the source and a reader of it.
func (s *Scan) Open(q *op.Context) error {
	s.q, s.read, s.given, s.unwanted, s.segments = q, 0, 0, 0, segmentCounts{}
	s.reset()
	if s.owned {
		s.source.Renew()
	}
	if s.firsts != nil {
		s.firsts.open(q)
	}
	if s.buckets != nil {
		s.buckets.reset()
	}
	if err := s.source.Open(q); err != nil {
		return err
	}
	if s.isPostponed = s.source.isPostponed(); s.isPostponed {
		return nil
	}
	return s.openReader()
}

// openReader is the part of Open that waits for the first Next if the rows are unlikely to be read.
func (s *Scan) openReader() (err error) {
	q := s.q
	s.isPostponed = false
	if s.keep != nil && !q.Off.Use(optimization.LateDecoding) {
		s.keep = nil
	}
	if err := s.source.resume(); err != nil {
		return err
	}
	if s.openKeyFilters(); s.source.rows == nil {
		return nil
	}
	if s.lookedUp != nil {
		if err := s.chooseKeyFilter(); err != nil {
			return err
		}
	}
	if s.firsts != nil && s.firsts.leads != nil {
		s.firsts.leads.pending = s.source.leads
	}
	if s.known = s.known[:0]; len(s.zones) > 0 && q.Off.Use(optimization.ZoneMaps) {
		s.known = openZones(q, s.known, s.zones)
	}
	s.reader, err = s.source.rows.Open()
	s.series = newSeriesCounter(q, s.source.node, s.reader)
	if seeker, ok := s.reader.(endSeeker); ok && err == nil && s.wantsEnds() {
		seeker.KeepEnds(s.source.node.Order.Desc)
	}
	if seeker, ok := s.reader.(read.Narrower); ok && err == nil && s.keep != nil && s.sortedByTime() {
		seeker.BestFirst()
	}
	return q.Explain(err)
}

// chooseKeyFilter decides whether rows must be tested against the lists of keys.
func (s *Scan) chooseKeyFilter() (err error) {
	s.whole = s.lookedUp
	if !s.source.isLookedUp {
		if s.unlisted == nil {
			if s.unlisted, err = s.newReading(s.source.node.Filter, s.types()); err != nil {
				return err
			}
		}
		s.whole = s.unlisted
	}
	if s.keep != nil {
		s.whole.need(s.by)
	}
	return nil
}

// Next returns the next rows that pass the filter.
func (s *Scan) Next() (*vector.Batch, error) {
	if s.isPostponed {
		if err := s.openReader(); err != nil {
			return nil, err
		}
	}
	for s.reader != nil {
		if err := s.q.Check(); err != nil {
			return nil, err
		}
		if s.morsel == nil || s.at == s.morsel.Rows() {
			if err := s.steer(); err != nil || s.reader == nil {
				return nil, s.q.Explain(err)
			}
			m, err := s.reader.Next()
			if err != nil {
				return nil, s.q.Explain(err)
			}
			s.morsel, s.at = m, 0
			if m == nil {
				return nil, s.end()
			}
			if over, err := s.over(m.Seq()); over || err != nil {
				return nil, errors.Join(s.q.Explain(err), s.end())
			}
			out, err := s.look()
			if err != nil {
				return nil, s.q.Explain(err)
			}
			if s.segments.count(s.source, m, out); out {
				s.at = m.Rows()
				s.read += int64(s.at)
				continue
			}
		}
		from := s.at
		s.at = min(from+s.q.BatchRows, s.morsel.Rows())
		s.widest = max(s.widest, s.at-from)
		b, err := s.window(from, s.at)
		s.read += int64(s.at - from)
		s.q.Rows.AddRead(s.at - from)
		if b != nil {
			s.given += int64(b.Count())
			s.widestGiven = max(s.widestGiven, b.Len)
			if s.buckets != nil && err == nil {
				err = s.buckets.count(s, b)
			}
			if s.series != nil && err == nil && s.morsel.Sorted() {
				s.series.count(b)
			}
		}
		if b != nil || err != nil {
			return b, err
		}
	}
	return nil, nil
}

// over reports whether the earlier stretches have given all rows that are wanted.
func (s *Scan) over(stretch uint64) (bool, error) {
	if f := s.firsts; f != nil && f.leads != nil && stretch != f.seq {
		f.begin(stretch)
		return f.leads.narrow(f, s.reader)
	}
	return s.buckets != nil && stretch > s.source.lastStretch.Load(), nil
}

// look finds out what need not be read of a new morsel: nothing at all when out is true.
func (s *Scan) look() (out bool, err error) {
	for i := range s.known {
		if out, err = s.known[i].excludes(s.morsel); out || err != nil {
			return out, err
		}
	}
	if out, err = s.lacksKeys(); out || err != nil {
		return out, err
	}
	s.how = s.whole
	if s.left == nil && s.coarse == nil {
		return false, nil
	}
	lo, hi, ok := s.morsel.Times()
	if s.left != nil && ok && lo >= s.source.lo && hi <= s.source.hi {
		if s.inner == nil {
			if s.inner, err = s.newReading(s.left, s.types()); err != nil {
				return false, err
			}
			if s.keep != nil {
				s.inner.need(s.by)
			}
		}
		s.how = s.inner
	}
	if s.coarse != nil {
		s.coarse.look(s.q, lo, hi, ok && slices.Contains(s.how.rest, s.coarse.column))
	}
	return false, nil
}

// window reads rows [from, to) of the morsel; nil when the filter keeps none.
func (s *Scan) window(from, to int) (*vector.Batch, error) {
	n, err := s.pick(from, to)
	if n == 0 || err != nil {
		return nil, err
	}
	r := s.how
	s.out = vector.Batch{Len: n, Cols: s.cols, Seq: s.morsel.Seq()}
	s.leaveOut(s.source.node.Unread, n)
	// A sort has its column decoded first even if the statement has turned late decoding off, and keep is nil.
	if r.cond == nil && s.source.sample == nil && s.firsts == nil && s.keep == nil && len(r.first) == 0 {
		return &s.out, s.decode(r.rest, from, to)
	}
	if s.firsts != nil {
		if s.lead == 1 && s.own[r.first[0]].Kind == vector.Bytes && s.firsts.table.Len() > 0 {
			if d, err := s.morsel.Dictionary(r.first[0]); err != nil || s.firsts.done(d, s.out.Seq) {
				s.firsts.removed += int64(n)
				return nil, s.q.Explain(err)
			}
		}
		if err := s.decode(r.first[:s.lead], from, to); err != nil {
			return nil, err
		}
		if key := s.cols[r.first[0]]; key.Form == vector.Runs {
			if r.cond == nil && s.source.sample == nil && s.morsel.Sorted() {
				s.out.Sel = s.firsts.ofRuns(key.Ends, s.source.node.Order.Desc)
			}
			key.Unpack()
		}
		if s.out.Sel = s.firsts.choose(s.cols, s.out.Rows(), s.out.Seq); len(s.out.Sel) == 0 {
			return nil, nil
		}
	}
	s.leaveOut(r.rest, n)
	if r.gate != nil {
		if err := s.decode(r.first[s.lead:r.early], from, to); err != nil {
			return nil, err
		}
		s.leaveOut(r.first[r.early:], n)
		if s.passed, err = r.gate.Filter(s.q, &s.out, s.passed[:0]); err != nil || len(s.passed) == 0 {
			return nil, err
		}
		s.out.Sel = s.passed
	}
	if err := s.decode(r.first[r.early:], from, to); err != nil {
		return nil, err
	}
	if err := s.choose(); err != nil || len(s.sel) == 0 {
		return nil, err
	}
	if s.firsts != nil {
		if err := s.chooseFirsts(from, to); err != nil || len(s.sel) == 0 {
			return nil, err
		}
	}
	s.out.Sel = nil
	kept := len(s.sel)
	switch {
	case kept == n:
		return &s.out, s.decode(r.rest, from, to)
	case len(r.rest) == 0 && kept*filter.DenseBelow > n, 4*kept > 3*n:
		// Nothing to save, or little: decode all, keep the selection.
		s.out.Sel = s.sel
		return &s.out, s.decode(r.rest, from, to)
	}
	if s.dense == nil {
		s.dense = make([]vector.Scratch, len(s.own))
	}
	for _, i := range r.first {
		if !slices.Contains(s.source.node.Unread, i) {
			s.cols[i] = s.dense[i].Select(s.cols[i], s.sel)
		}
	}
	s.leaveOut(s.source.node.Unread, kept)
	s.rows, s.out.Len = s.morselRows(s.rows, s.sel, from), kept
	return &s.out, s.decodeRows(r.rest, s.rows)
}

// leaveOut has NULL stand for n rows of columns that are not decoded, or not yet.
func (s *Scan) leaveOut(columns []int, n int) {
	if len(columns) > 0 && s.absent == nil {
		s.absent = make([]*vector.Vector, len(s.own))
	}
	for _, i := range columns {
		if s.absent[i] == nil {
			s.absent[i] = vector.ConstOf(s.own[i].Kind, vector.NullDatum, 0)
		}
		s.absent[i].Len = n
		s.cols[i] = s.absent[i]
	}
}

// choose makes sel the rows of the batch that are in the sample and pass the filter.
func (s *Scan) choose() (err error) {
	if m := s.source.sample; m != nil {
		s.drawn = m.draw(s.cols[s.locator], s.out.Rows(), s.drawn[:0])
		if s.out.Sel = s.drawn; len(s.drawn) == 0 {
			s.sel = s.sel[:0]
			return nil
		}
	}
	if s.how.cond == nil {
		s.sel = append(s.sel[:0], s.out.Rows().Selection()...)
	} else if s.sel, err = s.how.cond.Filter(s.q, &s.out, s.sel[:0]); err != nil {
		return err
	}
	if s.source.node.OnePerRun && s.morsel.Sorted() {
		s.sel = onePerRun(s.sel, s.cols[s.source.node.FirstOf[0]], s.source.node.Order.Desc)
	}
	if len(s.sel) == 0 {
		return nil
	}
	if s.keep != nil {
		s.keepWanted()
	}
	return nil
}

// chooseFirsts notes the keys of the rows in sel, and drops those that cannot be the first of their
// key. That spares decoding and sorting them where the rows are not sorted.
func (s *Scan) chooseFirsts(from, to int) error {
	f, rows, count := s.firsts, vector.Rows{N: s.out.Len, Sel: s.sel}, s.source.node.FirstCount
	if count > 0 {
		var err error
		if rows.Sel, err = f.completing(rows, count); err != nil || len(rows.Sel) == 0 {
			return s.q.Explain(err)
		}
	}
	if err := f.give(rows); err != nil {
		return s.q.Explain(err)
	}
	if err := f.leads.stopIfComplete(f, s.reader); err != nil || count > 0 {
		return s.q.Explain(err)
	}
	// One row of each run is left of sorted rows. Another shard may have had a better one, but that is
	// not worth decoding the times of long runs.
	if s.source.node.OnePerRun && s.morsel.Sorted() && 2*len(s.sel) < to-from {
		return nil
	}
	if !slices.Contains(s.how.first, f.time) {
		if err := s.decode([]int{f.time}, from, to); err != nil {
			return err
		}
	}
	s.sel = f.keepBest(s.sel, s.cols[f.time], s.source.node.Order.Desc)
	return nil
}

// decode decodes those of rows [from, to) of the morsel that the key filters have left.
func (s *Scan) decode(columns []int, from, to int) error {
	if len(s.picked) > 0 {
		return s.decodeRows(columns, s.picked)
	}
	for _, i := range columns {
		if s.cols[i] = s.coarse.times(i, to-from); s.cols[i] != nil {
			continue
		}
		if to-from >= pooledRows {
			s.pooled.provide(&s.own[i], slices.Contains(s.source.node.Decimals, i))
		}
		if err := s.morsel.Decode(i, from, to, &s.own[i]); err != nil {
			return s.q.Explain(err)
		}
		s.cols[i] = &s.own[i]
	}
	return nil
}

func (s *Scan) end() error {
	r := s.reader
	s.reader, s.morsel = nil, nil
	return s.q.Explain(r.Close())
}

// Figures returns how many rows the filter has kept out, what became of segments and, of an ordered scan,
// which may have been left before its end, how many shards were read.
func (s *Scan) Figures() (f []op.Figure) {
	if len(s.source.node.Filter) > 0 {
		removed := s.read - s.given - s.unwanted - s.unmatched
		if s.firsts != nil {
			removed -= s.firsts.removed
		}
		f = append(f, op.Figure{Name: "Rows Removed by Filter", Value: removed})
	}
	if s.firsts != nil {
		f = append(f, op.Figure{Name: "Rows of Known Keys", Value: s.firsts.removed})
	}
	if s.unmatched > 0 {
		f = append(f, op.Figure{Name: "Rows Removed by Join Keys", Value: s.unmatched})
	}
	if skipped := s.skipped(); s.owned && skipped > 0 {
		f = append(f, op.Figure{Name: "Index Entries Skipped", Value: skipped})
	}
	f = s.segments.appendFigures(f)
	if rows := s.source.rows; rows != nil && s.owned && s.source.node.Order.By != physical.NoOrder {
		kept, _ := rows.Shards()
		begun := min(rows.Begun(), kept) // a shard counts once for each range
		f = append(f, op.Figure{Name: "Shards Read", Value: int64(begun)}, op.Figure{Name: "Shards Skipped", Value: int64(kept - begun)})
	}
	return f
}

// Reusable reports whether the scan has read few rows and remembers none.
func (s *Scan) Reusable() bool {
	few := s.widestGiven <= op.ReusedRows || 8*s.widestGiven*len(s.own) <= op.ReusedBytes
	// Only the filter's columns are decoded for the rows that do not pass.
	few = few && (s.widest == s.widestGiven || 8*s.widest*len(s.whole.first) <= op.ReusedRowBytes)
	return few && s.source.sample == nil && (s.buckets == nil || cap(s.buckets.first) <= op.ReusedRows)
}

// Close closes the reader, and the source when it is owned.
func (s *Scan) Close() error {
	var err error
	if s.firsts != nil {
		s.firsts.close()
	}
	if s.reader != nil {
		err = s.reader.Close()
		s.reader, s.morsel = nil, nil
	}
	if s.owned {
		err = errors.Join(err, s.source.Close())
	}
	s.keyFilters, s.series = nil, nil
	s.pooled.release()
	for i := range s.own {
		if s.own[i].Kind == vector.Bytes { // its text is the reader's
			s.own[i] = vector.Vector{Kind: vector.Bytes, Codes: s.own[i].Codes[:0]}
			if s.dense != nil {
				s.dense[i] = vector.Scratch{}
			}
		}
	}
	return err
}
