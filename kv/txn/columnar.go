package txn

import (
	"encoding/binary"
	"errors"
	"slices"
	"sort"
	"sync"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/segment"
	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// columnar reads shards from segments, and what has changed in them since from their
// versions, once for all scans. It belongs to a Reader.
type columnar struct {
	scan   *Scan
	reader *segment.Reader
	// cache has the headers, and the chunks of the first cachedRows that a scan comes to: who reads
	// few rows often reads them again, and opening a chunk costs more than they do.
	cache *segment.Cache
	first bool   // the unit is among these
	slots []slot // by column of the scan
	// seeker finds the rows of the wanted series.
	seeker seeker
	times  timeRange // of the wanted rows
	runs   runSeeker
	// locators are asked for: then changed shards are not read from segments.
	locators bool
	order    []schema.ColumnID // by which the table says that rows are sorted
	all      vector.Vector
	near     []uint16
	rows     []uint32

	// Of a unit, by its shards: their newest commits and places in the segment.
	last    []schema.Timestamp
	places  []sealed
	added   []source
	changed []int // numbers in the segment of those that have changed, and their commits
	commits []schema.Timestamp
	// appended has the bounds at which new rows begin in the shards that have only grown, by their
	// numbers in the segment.
	appended map[int][]byte

	// block is the segment of the block that was looked up last. spans holds span segments, of which
	// a scan goes back and forth between those of several groups.
	block  foundSegment
	spans  map[segment.ID]*foundSegment
	groups segment.Cursor

	// Of a table whose rows may lie in parts: those of the window, and whether parts has one
	// that did not fit.
	parts  *mvcc.Parts // nil for other tables
	packs  []pack
	ahead  bool
	picker *partPicker // nil until it is used
	// gone are the rows of packs that have versions: those of packs[i] end at goneEnd[i].
	gone    []uint16
	goneEnd []int
}

// foundSegment is a segment that a reader has looked up, and where the last unit has ended in it.
type foundSegment struct {
	id     segment.ID
	header *segment.Header // nil if there is none that serves the scan
	passed sealed
}

// maxFoundSpans bounds columnar.spans.
const maxFoundSpans = 256

// cachedRows bounds what one scan adds to the cache: some 128 KiB a column.
const cachedRows = 1 << 17

// appendedMinRows is the size from which a shard that has only grown is read as its segment followed
// by its new rows. Smaller shards use the cache of changes, which saves some seeks in each scan but
// compares the whole shard after every commit.
const appendedMinRows = 1 << 14

// pack is a part of which rows [from, to) are read.
type pack struct {
	mvcc.Part
	from, to int
}

// sealed is where a segment has a shard: its number, -1 for nowhere, and its first row.
type sealed struct{ number, row int }

// slot holds the chunk of a column that was read last.
type slot struct {
	header *segment.Header
	group  int
	chunk  segment.Chunk
	shared bool            // it is one of the cache
	reader *segment.Reader // of this column alone, which the chunk aliases; nil before it is used
	// domain is that of the column in the segment named by domainOf, read by reader.
	domain   segment.Domain
	values   *vector.Dictionary
	domainOf *segment.Header
	// decimals: floats may come as vector.Scaled; sums: as vector.Packed; runs: values as vector.Runs.
	decimals, sums, runs bool
	picked               vector.Scratch
	// spare is the memory of the caller's vector while that has rows of picked: they are few
	// where they were added to a segment, and the next ones would not find room.
	spare vector.Vector
	lent  bool
	// Of a window of several parts, once it was asked for.
	joined *vector.Builder
	ready  bool
}

// source is where a stretch of a unit is read.
type source struct {
	kind     sourceKind
	id       segment.ID
	header   *segment.Header
	changes  *changes
	at, end  int    // rows, of a segment or of what was added to it
	shard    sealed // of a segment: the one that has row at, or one before it
	from, to []byte // keys, of versions and parts
	begun    bool   // of parts
}

type sourceKind uint8

const (
	fromVersions sourceKind = iota
	fromParts               // rows without versions
	fromSegment
	fromAdded
)

// readsColumns reports whether the scan may read segments or parts: a few rows by their key
// or an index are not worth it.
func (s *Scan) readsColumns() bool {
	if s.index != nil || s.spec.Order.By == KeyOrder || s.spec.KeyLo != nil || s.spec.KeyHi != nil {
		return false
	}
	if fixed := len(s.spec.Key); fixed > 0 {
		return s.codec.Packs() && fixed < len(s.spec.Table.Key)
	}
	return s.codec.Packs() || s.readsSegments()
}

// readsSegments reports whether the scan may read segments, which have no locators but row ids.
func (s *Scan) readsSegments() bool {
	return s.codec.RowID() && s.codec.Packs() || !slices.Contains(s.spec.Columns, Locator)
}

// columnars are closed ones. They have memory, of which a short scan would take longer to get than to use it, and
// nothing of what they have read or handed out.
var columnars = sync.Pool{New: func() any { return new(columnar) }}

func newColumnar(s *Scan) (*columnar, error) {
	r, err := segment.NewReader(s.snap)
	if err != nil {
		return nil, err
	}
	c := columnars.Get().(*columnar)
	c.scan, c.reader, c.cache, c.locators = s, r, segment.CacheOf(s.snap), slices.Contains(s.spec.Columns, Locator)
	c.runs.column = s.spec.runColumn()
	slots := max(len(s.spec.Columns), c.runs.column+1)
	c.slots = slices.Grow(c.slots, slots)[:slots]
	for _, o := range s.spec.Table.SortedBy() {
		c.order = append(c.order, s.spec.Table.Columns[o].ID)
	}
	c.times = timeRangeOf(&s.spec)
	c.seeker.column = s.spec.leadColumn()
	c.seeker.want(leadRanges(s.spec.Leads), false)
	for _, i := range s.spec.Decimals {
		c.slots[i].decimals = true
	}
	for _, i := range s.spec.Sums {
		c.slots[i].sums = true
	}
	for _, i := range s.spec.Runs {
		c.slots[i].runs = true
	}
	if s.codec.Packs() {
		c.parts, err = mvcc.NewParts(s.snap, s.at)
	}
	return c, err
}

func (c *columnar) close() error {
	err := c.reader.Close()
	for i := range c.slots {
		s := &c.slots[i]
		if s.reader != nil {
			err = errors.Join(err, s.reader.Close())
		}
		*s = slot{chunk: segment.Chunk{Chunk: s.chunk.Spare()}}
	}
	if c.parts != nil {
		err = errors.Join(err, c.parts.Close())
		if c.picker != nil {
			pickers.Put(c.picker)
		}
	}
	runs, codes := runSeeker{spans: c.runs.spans, rows: c.runs.rows}, c.all.Codes[:0]
	*c = columnar{slots: c.slots[:0], order: c.order[:0], near: c.near, rows: c.rows, last: c.last, places: c.places}
	c.runs, c.all.Codes = runs, codes
	columnars.Put(c)
	return err
}

// sources says where the rows of u are: in their order, but for those that were added to
// segments, and those that have versions beside parts, which come last.
func (c *columnar) sources(u *unit, dst []source) ([]source, error) {
	var err error
	if c.parts != nil {
		c.parts.Ahead(u.to)
	}
	if len(c.scan.spec.Key) > 0 {
		dst = append(dst, source{kind: fromParts, from: u.from, to: u.to})
	} else {
		dst, err = c.blocks(u, dst)
	}
	for i := range dst {
		if err != nil || dst[i].kind != fromParts {
			continue
		}
		var alone bool
		if alone, err = c.parts.Alone(dst[i].from, dst[i].to); !alone && err == nil {
			dst = append(dst, source{from: c.parts.FirstVersion(), to: dst[i].to})
		}
	}
	return dst, err
}

// blocks is sources without the rows that have versions beside parts. Most blocks of a sparse unit
// have no segment, so it seeks from one segment to the next instead of asking for each block.
func (c *columnar) blocks(u *unit, dst []source) ([]source, error) {
	if !u.sparse {
		return c.stored(u, dst)
	}
	t := c.scan.spec.Table
	for rest := u.shards; len(rest) > 0; {
		id := segment.ID{Group: u.group, Table: t.Storage(), Block: segment.Block(t, rest[0].Start)}
		next, found, err := c.reader.NextBlock(id)
		if err != nil {
			return nil, err
		}
		n := len(rest)
		if found && next == id.Block {
			n = sort.Search(n, func(i int) bool { return segment.Block(t, rest[i].Start) > next })
			block := unit{group: u.group, first: rest[0], last: rest[n-1], block: next, shards: rest[:n]}
			if dst, err = c.stored(&block, dst); err != nil {
				return nil, err
			}
		} else {
			if found {
				n = sort.Search(n, func(i int) bool { return segment.Block(t, rest[i].Start) >= next })
			}
			if dst, err = c.fromSpans(u.group, rest[:n], dst); err != nil {
				return nil, err
			}
		}
		rest = rest[n:]
	}
	return dst, nil
}

// stored is blocks for a unit within one block.
func (c *columnar) stored(u *unit, dst []source) ([]source, error) {
	id := segment.ID{Group: u.group, Table: c.scan.spec.Table.Storage(), Block: u.block}
	if c.block.id != id {
		if err := c.lookUp(id, &c.block); err != nil {
			return nil, err
		}
	}
	if c.block.header == nil {
		return c.fromSpans(u.group, u.shards, dst)
	}
	return c.fromSegment(&c.block, u.shards, dst)
}

// lookUp finds a segment. A damaged one counts as none, because the rows or their parts will tell.
func (c *columnar) lookUp(id segment.ID, found *foundSegment) error {
	*found = foundSegment{id: id}
	if !c.scan.readsSegments() {
		return nil
	}
	h, err := c.cache.Find(c.reader, id)
	if err != nil && !errors.Is(err, segment.ErrCorrupt) {
		return err
	}
	if h != nil && c.scan.has(h, c.scan.spec.Columns) {
		found.header = h
	}
	return nil
}

// fromSpans adds the sources of neighbouring shards whose blocks have no segments.
func (c *columnar) fromSpans(g schema.GroupID, shards []schema.ShardID, dst []source) (_ []source, err error) {
	// The header of a span segment lists thousands of shards, which is too much for a short scan.
	if c.scan.kept < c.scan.db.opts.spanShards {
		return c.unsealed(dst, g, shards[0], shards[len(shards)-1]), nil
	}
	t := c.scan.spec.Table
	for len(shards) > 0 {
		span, ok := segment.Span(t, shards[0].Start)
		n := 1
		found := new(foundSegment)
		if ok {
			n = sort.Search(len(shards), func(i int) bool {
				other, ok := segment.Span(t, shards[i].Start)
				return !ok || other != span
			})
			if found, err = c.span(segment.ID{Group: g, Table: t.Storage(), Block: span}); err != nil {
				return nil, err
			}
		}
		if found.header == nil {
			dst = c.unsealed(dst, g, shards[0], shards[n-1])
		} else if dst, err = c.fromSegment(found, shards[:n], dst); err != nil {
			return nil, err
		}
		shards = shards[n:]
	}
	return dst, nil
}

// span returns a span segment.
func (c *columnar) span(id segment.ID) (*foundSegment, error) {
	if found := c.spans[id]; found != nil {
		return found, nil
	}
	if c.spans == nil || len(c.spans) == maxFoundSpans {
		c.spans = make(map[segment.ID]*foundSegment)
	}
	found := new(foundSegment)
	c.spans[id] = found
	return found, c.lookUp(id, found)
}

// fromSegment adds the sources of neighbouring shards that a segment may have.
func (c *columnar) fromSegment(found *foundSegment, shards []schema.ShardID, dst []source) ([]source, error) {
	id, h := found.id, found.header
	x, err := c.find(found, shards)
	if err != nil {
		return nil, err
	}
	c.added = c.added[:0]
	rows, served := 0, 0
	for i, sh := range shards {
		p := c.places[i]
		prev := len(dst) - 1
		if bound := c.appended[p.number]; bound != nil {
			n := int(h.Shards[p.number].Rows)
			served, rows = served+1, rows+n
			_, end := keys.ShardBounds(id.Group, sh)
			dst = append(dst,
				source{kind: fromSegment, id: id, header: h, at: p.row, end: p.row + n, shard: p},
				source{kind: fromParts, from: bound, to: end})
			continue
		}
		if p.number < 0 || c.last[i] > c.scan.at || c.last[i] != x.last(h, p.number) {
			dst = c.unsealed(dst, id.Group, sh, sh)
			continue
		}
		served++
		n := int(h.Shards[p.number].Rows)
		rows += n
		// A unit may come to a span segment twice, and know more of its changes the second time.
		if prev >= 0 && dst[prev].kind == fromSegment && dst[prev].header == h && dst[prev].changes == x && dst[prev].end == p.row {
			dst[prev].end += n
		} else if n > 0 {
			dst = append(dst, source{kind: fromSegment, id: id, header: h, changes: x, at: p.row, end: p.row + n, shard: p})
		}
		if from, to := x.addedOf(p.number); from < to {
			if prev := len(c.added) - 1; prev >= 0 && c.added[prev].end == from {
				c.added[prev].end = to
			} else {
				c.added = append(c.added, source{kind: fromAdded, changes: x, at: from, end: to})
			}
		}
	}
	c.scan.columnar.Add(int64(served))
	c.first = c.scan.come.Add(int64(rows)) <= cachedRows
	return append(dst, c.added...), nil
}

// unsealed adds neighbouring shards that no segment serves to the sources.
func (c *columnar) unsealed(dst []source, g schema.GroupID, first, last schema.ShardID) []source {
	kind := fromVersions
	if c.parts != nil {
		kind = fromParts
	}
	from, _ := keys.ShardBounds(g, first)
	_, to := keys.ShardBounds(g, last)
	if prev := len(dst) - 1; prev >= 0 && dst[prev].kind == kind {
		dst[prev].to = to
		return dst
	}
	return append(dst, source{kind: kind, from: from, to: to})
}

// find fills last and places for some shards, and returns the changes of their segment as
// far as they matter and are known, else nil.
func (c *columnar) find(found *foundSegment, shards []schema.ShardID) (*changes, error) {
	id, h := found.id, found.header
	g, err := c.scan.db.group(id.Group)
	if err != nil {
		return nil, err
	}
	c.last = slices.Grow(c.last[:0], len(shards))[:len(shards)]
	g.LastTS(shards, c.last)
	c.places, c.changed, c.commits = c.places[:0], c.changed[:0], c.commits[:0]
	clear(c.appended)
	at, row := found.passed.number, found.passed.row
	if at > 0 && h.Shards[at-1].ID.Compare(shards[0]) >= 0 {
		at, row = 0, 0
	}
	for i, sh := range shards {
		for at < len(h.Shards) && h.Shards[at].ID.Compare(sh) < 0 {
			row += int(h.Shards[at].Rows)
			at++
		}
		if at == len(h.Shards) || h.Shards[at].ID != sh {
			c.places = append(c.places, sealed{number: -1})
			continue
		}
		c.places = append(c.places, sealed{at, row})
		if c.last[i] == h.Shards[at].LastTS {
			continue
		}
		appended, err := c.findAppended(id, h, at)
		if err != nil {
			return nil, err
		}
		// What is newer than the segment and at or below the read timestamp.
		if !appended && c.last[i] <= c.scan.at {
			c.changed, c.commits = append(c.changed, at), append(c.commits, c.last[i])
		}
	}
	if found.passed = (sealed{at, row}); len(c.changed) == 0 || c.locators {
		return nil, nil
	}
	return c.changes(id, h, c.changed, c.commits)
}

// findAppended reports whether a shard of a segment has only grown, and enters it in c.appended.
func (c *columnar) findAppended(id segment.ID, h *segment.Header, number int) (bool, error) {
	if c.parts == nil || h.Shards[number].Rows < appendedMinRows {
		return false, nil
	}
	bound, err := c.parts.Appended(id, &h.Shards[number])
	if bound == nil {
		return false, err
	}
	if c.appended == nil {
		c.appended = map[int][]byte{}
	}
	c.appended[number] = bound
	return true, nil
}

// has reports whether a segment has columns of the table. One that was added with
// a default is read from versions: a segment does not say which default it was
// written with, and a change of the catalog may have failed since.
func (s *Scan) has(h *segment.Header, columns []int) bool {
	for _, o := range columns {
		if o == Locator {
			if !slices.Contains(h.Columns, segment.RowIDs) {
				return false
			}
			continue
		}
		col := &s.spec.Table.Columns[o]
		if col.Missing != nil || !slices.Contains(h.Columns, segment.Column{ID: col.ID, Type: col.Type.ID}) {
			return false
		}
	}
	return true
}

// window is a morsel of columns: the rows of [from, from+span) of a row group that are not
// hidden, rows from on of those that were added to a segment, or those of some parts.
type window struct {
	columnar *columnar // nil when the morsel is of row versions
	source   source
	group    int
	start    int // the group's first row in the segment
	from     int
	rows     int
	hidden   []uint16 // rows of the row group
	picked   []uint16 // if not nil, the window has only these rows of the row group

	first, last schema.ShardID // of a segment's rows
	sorted      bool           // they are, and lie in one shard
}

// next takes the next rows of src, which it advances, as far as they lie in one row
// group; ok is false at its end.
func (c *columnar) next(src *source, w *window) (ok bool, err error) {
	*w = window{columnar: c, source: *src, from: src.at}
	switch src.kind {
	case fromParts:
		w.rows, err = c.takeParts(src)
	case fromAdded:
		w.rows = min(src.end-src.at, vector.MaxRows)
		src.at += w.rows
	case fromSegment:
		for src.at < src.end && w.rows == 0 {
			group, start := c.groups.Group(src.header, src.at)
			n := min(src.end, start+int(src.header.Groups[group].Rows)) - src.at
			w.group, w.start, w.first = group, start, src.shardOf(src.at)
			sought, err := c.skipGroups(src, w, n)
			if !sought && err == nil {
				sought, err = c.seekRuns(src, w, n)
			}
			if err != nil {
				return false, err
			}
			if sought {
				continue
			}
			number := src.shard.number
			if c.seeker.ranges != nil && int(src.header.Shards[number].Rows) >= c.scan.db.opts.searchRows {
				if n, err = c.seek(src, w, start, n); err != nil {
					return false, err
				}
				if n == 0 {
					continue
				}
			}
			if n, err = c.seekTimes(src, w, start, n); err != nil {
				return false, err
			}
			if n == 0 {
				continue
			}
			n = min(n, vector.MaxRows)
			w.last = src.shardOf(src.at + n - 1)
			w.hidden = src.changes.hiddenIn(group, src.at-start, src.at-start+n)
			w.from, w.rows = src.at-start, n-len(w.hidden)
			// Those of several shards of one slice may lie anywhere in it.
			w.sorted = number == src.shard.number && src.header.Shards[number].Sorted && c.ordered(src.header)
			src.at += n
		}
	}
	if w.rows == 0 {
		*w = window{}
	}
	return w.rows > 0, err
}

// ordered reports whether a segment sorts its shards as the table says.
func (c *columnar) ordered(h *segment.Header) bool {
	return len(c.order) > 0 && slices.Equal(c.order, h.Order)
}

// end returns the row behind the shard.
func (s *sealed) end(h *segment.Header) int { return s.row + int(h.Shards[s.number].Rows) }

// shardOf returns the shard that has a row of a segment; rows are asked for in order.
func (src *source) shardOf(row int) schema.ShardID {
	s := &src.shard
	for s.row+int(src.header.Shards[s.number].Rows) <= row {
		s.row += int(src.header.Shards[s.number].Rows)
		s.number++
	}
	return src.header.Shards[s.number].ID
}

// place returns where row i of the window is among those that are hidden too, and how many
// of these come before it.
func (w *window) place(i int) (at, hidden int) {
	lo, hi := 0, len(w.hidden)
	for lo < hi {
		if mid := (lo + hi) / 2; int(w.hidden[mid])-mid <= w.from+i {
			lo = mid + 1
		} else {
			hi = mid
		}
	}
	return i + lo, lo
}

// dictionary returns one that has the values of a column in all rows: that of the segment, or of
// the row group.
func (w *window) dictionary(col int) (*vector.Dictionary, error) {
	s := &w.columnar.slots[col]
	if s.domainOf != w.source.header {
		r, err := w.columnar.readerOf(s)
		if err != nil {
			return nil, err
		}
		s.header = nil // the chunk is no longer valid
		if s.values, err = r.Domain(w.source.id, w.source.header, w.columnar.scan.columnID(col), &s.domain); err != nil {
			return nil, err
		}
		s.domainOf = w.source.header
	}
	if s.values != nil {
		return s.values, nil
	}
	ch, err := w.chunk(col)
	if err != nil {
		return nil, err
	}
	return ch.Dictionary(), nil
}

func (s *Scan) columnID(col int) schema.ColumnID {
	if t := s.spec.Table; col == len(s.spec.Columns) { // see runSeeker.column
		return t.Columns[t.SortedBy()[0]].ID
	}
	if s.spec.Columns[col] == Locator {
		return segment.RowIDs.ID
	}
	return s.spec.Table.Columns[s.spec.Columns[col]].ID
}

// toLocators turns the row ids of rows from on of a window of a segment into locators.
func (w *window) toLocators(from int, v *vector.Vector) {
	src := w.source
	ids := v.I64[:v.Len]
	*v = vector.Vector{Kind: vector.Bytes, Len: len(ids), Spans: make([]vector.Span, len(ids)), Arena: make([]byte, 0, len(ids)*(keys.RowOffset+mvcc.RowIDLen))}
	for i, id := range ids {
		at := len(v.Arena)
		v.Arena = keys.AppendRowPrefix(v.Arena, src.id.Group, src.shardOf(w.start+w.from+from+i))
		v.Arena = binary.BigEndian.AppendUint64(v.Arena, uint64(id))
		v.Spans[i] = vector.Span{Off: uint32(at), Len: uint32(len(v.Arena) - at)}
	}
}

// readerOf returns the reader of a slot.
func (c *columnar) readerOf(s *slot) (*segment.Reader, error) {
	var err error
	if s.reader == nil {
		s.reader, err = segment.NewReader(c.scan.snap)
	}
	return s.reader, err
}

// chunk returns the chunk of a column of the scan.
func (w *window) chunk(col int) (*segment.Chunk, error) {
	c := w.columnar
	s := &c.slots[col]
	if s.header == w.source.header && s.group == w.group {
		return &s.chunk, nil
	}
	s.header = nil
	if c.first || c.caches() {
		s.shared = true
		if err := c.cache.Chunk(c.reader, w.source.id, w.source.header, c.scan.columnID(col), w.group, &s.chunk.Chunk); err != nil {
			return nil, err
		}
	} else {
		if s.shared {
			s.chunk, s.shared = segment.Chunk{}, false // its memory is the cache's
		}
		r, err := c.readerOf(s)
		if err != nil {
			return nil, err
		}
		if err := r.View(w.source.id, w.source.header, c.scan.columnID(col), w.group, &s.chunk); err != nil {
			return nil, err
		}
	}
	s.header, s.group = w.source.header, w.group
	return &s.chunk, nil
}

func (w *window) decode(col, from, to int, out *vector.Vector) error {
	switch w.source.kind {
	case fromParts:
		if c := w.columnar; len(c.packs) == 1 && len(c.gone) == 0 {
			p := &c.packs[0]
			return p.Decode(c.scan.codec, c.scan.spec.Columns[col], p.from+from, p.from+to, out)
		}
		v, err := w.join(col)
		if err == nil {
			*out = *w.columnar.slots[col].picked.Slice(v, from, to)
		}
		return err
	case fromAdded:
		s, added := w.lend(col, out)
		*out = *s.picked.Copy(added, w.from+from, w.from+to)
		return nil
	}
	if w.picked != nil {
		return w.gather(col, w.picked[from:to], out)
	}
	ch, err := w.chunk(col)
	if err != nil {
		return err
	}
	s := &w.columnar.slots[col]
	if s.lent {
		*out, s.lent = s.spare, false
	}
	c := w.columnar
	first, last, without := 0, w.rows+len(w.hidden)-1, w.hidden
	if to-from < w.rows {
		var h, k int
		first, h = w.place(from)
		last, k = w.place(to - 1)
		without = w.hidden[h:k]
	}
	switch {
	case s.sums:
		ch.DecodeSums(w.from+first, w.from+last+1, without, out)
		return nil
	case s.runs:
		ch.DecodeRuns(w.from+first, w.from+last+1, without, out)
		return nil
	case s.decimals:
		ch.DecodeDecimals(w.from+first, w.from+last+1, out)
	default:
		ch.Decode(w.from+first, w.from+last+1, out)
	}
	if c.scan.spec.Columns[col] == Locator { // nothing is hidden
		w.toLocators(from, out)
	}
	out.Remove(w.from+first, without)
	return nil
}

// decodeSel decodes the rows, one at least and in order: the stretch that holds them, from
// which it picks them, unless they are few.
func (w *window) decodeSel(col int, rows []uint16, out *vector.Vector) error {
	c := w.columnar
	switch w.source.kind {
	case fromParts:
		v, err := w.join(col)
		if err == nil {
			*out = *c.slots[col].picked.Select(v, rows)
		}
		return err
	case fromAdded:
		c.rows = c.rows[:0]
		for _, r := range rows {
			c.rows = append(c.rows, uint32(w.from)+uint32(r))
		}
		s, added := w.lend(col, out)
		*out = *s.picked.GatherAll(added, c.rows)
		return nil
	}
	if w.picked != nil {
		c.near = c.near[:0]
		for _, r := range rows {
			c.near = append(c.near, w.picked[r])
		}
		return w.gather(col, c.near, out)
	}
	ch, err := w.chunk(col)
	if err != nil {
		return err
	}
	first, h := w.place(int(rows[0]))
	last, _ := w.place(int(rows[len(rows)-1]))
	c.near = c.near[:0]
	for _, r := range rows {
		for h < len(w.hidden) && int(w.hidden[h])-h <= w.from+int(r) {
			h++
		}
		c.near = append(c.near, r+uint16(h-first))
	}
	s, locators := &c.slots[col], c.scan.spec.Columns[col] == Locator
	own := out
	if s.lent {
		own = &s.spare
	}
	if !locators && ch.DecodeRows(w.from+first, c.near, own) {
		*out, s.lent = *own, false
		return nil
	}
	ch.Decode(w.from+first, w.from+last+1, &c.all)
	if locators {
		w.toLocators(first, &c.all)
	}
	*out = *s.picked.Select(&c.all, c.near)
	return nil
}

// lend prepares out for a copy of rows that were added, since it is written again, and returns all of these.
func (w *window) lend(col int, out *vector.Vector) (_ *slot, added *vector.Vector) {
	c := w.columnar
	s := &c.slots[col]
	if !s.lent {
		s.spare, s.lent = *out, true
	}
	return s, w.source.changes.added[c.scan.spec.Columns[col]]
}
