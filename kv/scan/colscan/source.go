package colscan

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/head"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// Env has what the column scans of a node share.
type Env struct {
	Facts   copies.Facts
	Changes *ChangeCache
	// Heads has the rows that the segments of changed shards lack. It may be nil.
	Heads *head.Cache
	// SearchRows is the size of a shard from which its wanted series are found by searching. Smaller
	// shards are read several at a time.
	SearchRows int
}

// Scan describes the scan for which a Source reads.
type Scan struct {
	Env      *Env
	Spec     *read.Spec
	Codec    *mvcc.Codec
	At       schema.Timestamp
	Snap     *mvcc.View
	Progress *Progress
	// IsSeries says that Spec satisfies IsSeries, and that the units are not narrowed to its Key.
	IsSeries bool
}

// Progress counts what all Sources of one scan have found in segments.
type Progress struct{ shards, rows atomic.Int64 }

// Shards returns how many shards have been read from segments so far.
func (p *Progress) Shards() int { return int(p.shards.Load()) }

// Versions reads the rows that are not available column by column.
type Versions interface {
	read.Reader
	// Begin starts on a unit, and returns what the transaction has written in it. If the unit is a list
	// of Ranges, Next then returns all its rows.
	Begin(u *read.Unit) (own *mvcc.Overlay, err error)
	// SeekRange starts on the row versions and own writes in a range of store keys. The rows of parts
	// are left out unless withParts is set.
	SeekRange(from, to []byte, own *mvcc.Overlay, withParts bool) error
}

// Serves reports whether a scan without an index should use a Source. That is not worth it for a
// few rows that are found by their key.
func Serves(spec *read.Spec, codec *mvcc.Codec) bool {
	if spec.Order.By == read.KeyOrder {
		return false
	}
	if spec.HasKeys() {
		return codec.Packs() && !spec.HasWholeKeys()
	}
	return codec.Packs() || readsSegments(spec, codec)
}

// readsSegments reports whether the scan may read segments, which have no locators but row ids.
func readsSegments(spec *read.Spec, codec *mvcc.Codec) bool {
	return codec.RowID() && codec.Packs() || !slices.Contains(spec.Columns, read.Locator)
}

// Source reads shards from their segments and parts. It is a read.Source and a read.Narrower.
type Source struct {
	scan Scan
	// pending has the extents of the unit that are left. inVersions means that versions is reading
	// the one before them.
	pending     []extent
	unitExtents []extent // the memory of pending
	versions    Versions
	inVersions  bool
	morsel      morsel

	reader *segment.Reader
	// cache has the headers, and the chunks of the first cachedRows that a scan comes to: who reads
	// few rows often reads them again, and opening a chunk costs more than they do.
	cache *segment.Cache
	first bool   // the unit is among these
	slots []slot // by column of the scan
	// seeker finds the rows of the wanted series.
	seeker     seeker
	searchRows int // replaces that of Env
	known      knownLeads
	times      timeRange // of the wanted rows
	runs       runSeeker
	series     seriesRows
	entered    *segment.Shard
	// locators are asked for: cached changes have none.
	locators bool
	order    []schema.ColumnID // by which the table says that rows are sorted
	all      vector.Vector
	near     []uint16
	rows     []uint32

	// Of a unit, by its shards: their newest commits and places in the segment.
	last    []schema.Timestamp
	places  []sealed
	added   []extent
	changed []int // numbers in the segment of those that have changed, and their commits
	commits []schema.Timestamp
	patches map[int]*patch // by the numbers of their shards in the segment
	own     *mvcc.Overlay  // the transaction's writes in the unit
	rowIDs  groupIDs
	filter  *idFilter // nil until it is used

	// recent has the segment of the block that was looked up last in each group, because overflow shards
	// make a scan go back and forth between groups.
	recent [recentBlocks]foundSegment
	groups segment.Cursor

	// Of a table whose rows may lie in parts: those of the window, and whether parts has one
	// that did not fit.
	parts   *mvcc.Parts // nil for other tables, and until useParts
	unitEnd []byte      // of a unit that parts has not been told of
	packs   []pack
	ahead   bool
	picker  *partPicker // nil until it is used
	heads   headReads
	// gone are the rows of packs that have versions: those of packs[i] end at goneEnd[i].
	gone    []uint16
	goneEnd []int
}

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
	// isNewer says that the column was added after the segment named by checked was written.
	isNewer bool
	checked *segment.Header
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
	// isJoinedLent says that the caller's vector has memory of joined, which no later scan may then use.
	isJoinedLent bool
}

// A closed Source keeps so many bytes of each joined column.
const keptJoinedBytes = 8 << 10

// closedSources keeps the buffers of closed Sources, because a short scan would take longer to
// allocate them than to use them.
var closedSources = sync.Pool{New: func() any { return new(Source) }}

// New returns a Source. It takes over versions and closes it.
func New(s Scan, versions Versions, origin *read.Origin) *Source {
	spec := s.Spec
	c := closedSources.Get().(*Source) //nolint:errcheck // the pool holds only *Source
	c.versions, c.morsel.Origin = versions, origin
	c.scan, c.reader, c.cache, c.locators = s, segment.NewLazyReader(s.Snap), s.Snap.Segments(), slices.Contains(spec.Columns, read.Locator)
	c.runs.column = runColumn(spec)
	slots := max(len(spec.Columns), c.runs.column+1)
	c.slots = slices.Grow(c.slots, slots)[:slots]
	for _, o := range spec.Table.SortedBy() {
		c.order = append(c.order, spec.Table.Columns[o].ID)
	}
	c.times = timeRangeOf(spec)
	c.seeker.column = leadColumn(spec)
	if t := spec.Table; t.Searched() {
		c.seeker.leadOrder = leadOrderOf(t.Columns[t.SortedBy()[0]].Type)
	}
	if c.searchRows = s.Env.SearchRows; s.IsSeries {
		c.searchRows = 0 // only a search leaves out all other series
		c.keepLeads(spec.Key)
	} else {
		c.keepLeads(spec.Leads)
	}
	if spec.MinLead != nil || spec.MaxLead != nil {
		c.BoundLeads(spec.MinLead, spec.MaxLead)
	}
	for _, i := range spec.Decimals {
		c.slots[i].decimals = true
	}
	for _, i := range spec.Sums {
		c.slots[i].sums = true
	}
	for _, i := range spec.Runs {
		c.slots[i].runs = true
	}
	return c
}

// useParts comes before each use of parts. Opening them takes longer than reading a few rows from a segment.
func (c *Source) useParts() (err error) {
	if c.parts == nil {
		if c.parts, err = mvcc.NewParts(c.scan.Snap, c.scan.At); err != nil {
			return err
		}
	}
	if c.unitEnd != nil {
		c.parts.Ahead(c.unitEnd)
		c.unitEnd = nil
	}
	return nil
}

// Close implements read.Source.
func (c *Source) Close() error {
	err := errors.Join(c.versions.Close(), c.reader.Close())
	for i := range c.slots {
		s := &c.slots[i]
		if s.reader != nil {
			err = errors.Join(err, s.reader.Close())
		}
		if s.isJoinedLent || s.joined != nil && s.joined.Bytes() > keptJoinedBytes {
			s.joined = nil
		}
		*s = slot{chunk: segment.Chunk{Chunk: s.chunk.Spare()}, joined: s.joined}
	}
	if c.parts != nil {
		err = errors.Join(err, c.parts.Close())
	}
	if c.picker != nil {
		pickers.Put(c.picker)
	}
	if c.filter != nil {
		c.filter.set(nil)
	}
	runs, codes, ids := runSeeker{spans: c.runs.spans, rows: c.runs.rows}, c.all.Codes[:0], c.rowIDs.ids
	c.dropExtents()
	*c = Source{
		slots: c.slots[:0], order: c.order[:0], near: c.near, rows: c.rows, last: c.last, places: c.places, filter: c.filter,
		unitExtents: c.unitExtents, added: c.added, heads: c.heads.spare(),
		series: seriesRows{groups: c.series.groups, rows: c.series.rows, flat: c.series.flat},
	}
	c.runs, c.all.Codes, c.rowIDs.ids = runs, codes, ids
	closedSources.Put(c)
	return err
}

// dropExtents empties the lists of extents, which would otherwise keep heads and segments in memory.
func (c *Source) dropExtents() {
	clear(c.unitExtents)
	clear(c.added)
	c.unitExtents, c.added = c.unitExtents[:0], c.added[:0]
}

func (c *Source) String() string { return "columns" }

// Seek implements read.Source.
func (c *Source) Seek(units []read.Unit) (err error) {
	c.pending, c.inVersions, c.runs.long = c.pending[:0], units[0].Ranges != nil, rowSpan{}
	c.series.next.rows = 0
	if c.own, err = c.versions.Begin(&units[0]); !c.inVersions && err == nil {
		c.dropExtents()
		c.unitExtents, err = c.extents(&units[0], c.unitExtents)
		c.pending = c.unitExtents
	}
	return err
}

// Next implements read.Source.
func (c *Source) Next() (read.Morsel, error) {
	if next := &c.series.next; next.rows > 0 {
		c.morsel.window, next.rows = *next, 0
		return &c.morsel, nil
	}
	for {
		if c.inVersions {
			if m, err := c.versions.Next(); m != nil || err != nil {
				return m, err
			}
			c.inVersions = false
		}
		if ok, err := c.pickHeads(); err != nil {
			return nil, err
		} else if ok {
			return &c.morsel, nil
		}
		if len(c.pending) == 0 {
			return nil, nil
		}
		if e := &c.pending[0]; e.kind == fromVersions || e.kind == fromRows {
			if err := c.versions.SeekRange(e.from, e.to, c.own.Within(e.from, e.to), e.kind == fromRows); err != nil {
				return nil, err
			}
			c.inVersions = true
		} else if ok, err := c.nextWindow(e, &c.morsel.window); err != nil {
			return nil, err
		} else if ok {
			if c.isJoinable(&c.morsel.window) {
				if err := c.joinSeries(); err != nil {
					return nil, err
				}
			}
			return &c.morsel, nil
		}
		c.pending = c.pending[1:]
	}
}
