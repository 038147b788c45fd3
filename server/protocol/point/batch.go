package point

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"
)

const (
	// MaxColumns bounds the tags of a point, its fields, and the columns that a table is given.
	MaxColumns = 1000
	// maxText bounds a name and a string field, in bytes.
	maxText = 1 << 20
	// maxTagBytes bounds the names and values of a series' tags. Every row of the series repeats them.
	maxTagBytes = 64 << 10
	// maxReasons is the number of rejections that a Batch describes.
	maxReasons = 5
	// MaxRejectedLines bounds Batch.RejectedLines.
	MaxRejectedLines = 1000
	// fewColumns is up to how many columns a search is cheaper than building a map.
	fewColumns = 16
	// maxSpareTables bounds the tables that Reset keeps, and maxSparePoints the points and series of each.
	maxSpareTables, maxSparePoints = 2048, 16
)

// The estimated memory of the parts of a Batch, including the spare capacity of slices and maps and
// what package load keeps for each part.
const (
	pointBytes, valueBytes, seriesBytes, columnBytes, tableBytes = 80, 32, 128, 256, 1024
	// reserveStep is the amount by which a Batch reserves memory.
	reserveStep = 256 << 10
)

// Kind is the type of a Value.
type Kind uint8

// The kinds of values. Tags are of kind String.
const (
	Float Kind = iota
	Int
	Uint
	Bool
	String
)

func (k Kind) String() string {
	return [...]string{"float", "integer", "unsigned integer", "boolean", "string"}[k]
}

// Value is a tag or a field.
type Value struct {
	// Bits holds a number's bits, or 0 or 1 for a Bool. Batch.Text returns a String.
	Bits uint64
	// Column is an index of Table.Columns.
	Column int32
	Kind   Kind
}

// Span is a range of Batch.Values.
type Span struct{ From, To int32 }

// Series is a set of tags.
type Series struct {
	ID   int64
	Tags Span
}

// Point is the fields of one series at one time.
type Point struct {
	// Time is in nanoseconds since the Unix epoch.
	Time int64
	// Series is an index of Table.Series.
	Series int32
	Fields Span
	// Line is the number, from 1, of the line on which the point begins. It is 0 in other protocols.
	Line int32
}

// RejectedLine is a line of line protocol whose point is not stored.
type RejectedLine struct {
	Number int
	Reason string
}

// Table has the points of one measurement or metric, in the order of the request.
type Table struct {
	Name string
	// Columns names the columns of tags and fields. It may include some that only rejected points had.
	Columns []string
	Series  []Series
	Points  []Point
	// TagBytes is the largest total length of the tag values of a series.
	TagBytes int

	// columnByName is nil while the table has at most fewColumns.
	columnByName map[string]int32
	// isTag says for each column whether any series has it as a tag.
	isTag []bool
	// lastFields are the fields of the last line of line protocol that the library decoded.
	lastFields []knownField
}

// Batch is a decoded request. The zero value is ready for one call of DecodeLines or
// DecodeRemoteWrite, and Reset prepares it for another.
type Batch struct {
	// Reserve, unless nil, is called when the batch has grown. Its error ends the decoding.
	Reserve func(bytes int) error

	Tables []*Table
	// Nanoseconds says that the protocol can express times finer than a microsecond.
	Nanoseconds bool
	// Rejected counts the points that are not stored. Reasons describes the first few rejections.
	Rejected int
	Reasons  []string
	// RejectedLines has the first rejections of lines, in no order, if the caller has set ListsLines.
	ListsLines    bool
	RejectedLines []RejectedLine
	// Discarded counts what is left out without a rejection.
	Discarded Discarded

	// serverTime is the time of the points without a timestamp, if hasServerTimes.
	serverTime     int64
	hasServerTimes bool

	values      []Value
	text        []byte
	tableByName map[string]*Table
	// unreserved is the memory that Reserve has not been called for yet.
	unreserved int
	hashInput  []byte
	// lastIDs is a ring, to which hashed elements have been added.
	lastIDs [8]hashedTags
	hashed  int
	// lastTags has the tags of the last series by position, because the next one usually has the same.
	lastTags [fewColumns]struct{ name, column string }
	// sparePoints is memory for the points of the first table.
	sparePoints []Point
	// spareTables are empty tables. A request of Prometheus has a few points for each of many tables.
	spareTables []*Table
}

// Reset empties the batch, but keeps most of its memory. Its tables must not be used afterwards.
func (b *Batch) Reset() {
	for i, t := range b.Tables {
		if i == 0 {
			b.sparePoints, t.Points = t.Points[:0], nil
		}
		if len(b.spareTables) < maxSpareTables && t.columnByName == nil && max(cap(t.Points), cap(t.Series)) <= maxSparePoints {
			*t = Table{Columns: t.Columns[:0], Series: t.Series[:0], Points: t.Points[:0], isTag: t.isTag[:0]}
			b.spareTables = append(b.spareTables, t)
		}
	}
	if clear(b.tableByName); len(b.Tables) > maxSpareTables {
		b.tableByName = nil
	}
	*b = Batch{values: b.values[:0], text: b.text[:0], tableByName: b.tableByName, sparePoints: b.sparePoints, spareTables: b.spareTables}
}

// Values returns the tags of a series or the fields of a point.
func (b *Batch) Values(s Span) []Value { return b.values[s.From:s.To] }

// HasServerTime reports whether a point may have had no timestamp. It then gets another time when it is sent again.
func (b *Batch) HasServerTime(p Point) bool { return b.hasServerTimes && p.Time == b.serverTime }

// Text returns the content of a value of kind String.
func (b *Batch) Text(v Value) []byte { return b.text[v.Bits>>32:][:uint32(v.Bits)] }

// Reject counts points that are not stored.
func (b *Batch) Reject(points int, format string, args ...any) {
	b.Rejected += points
	if len(b.Reasons) == maxReasons {
		return
	}
	// A reason may quote the request, so its length is limited.
	if reason := fmt.Sprintf("%.400s", fmt.Sprintf(format, args...)); !slices.Contains(b.Reasons, reason) {
		b.Reasons = append(b.Reasons, reason)
	}
}

// WantsLines reports whether ListLine would record another line.
func (b *Batch) WantsLines() bool { return b.ListsLines && len(b.RejectedLines) < MaxRejectedLines }

// ListLine records which line a call of Reject is about.
func (b *Batch) ListLine(number int, reason error) {
	if b.WantsLines() {
		b.RejectedLines = append(b.RejectedLines, RejectedLine{number, fmt.Sprintf("%.400s", reason.Error())})
	}
}

func (b *Batch) reserve() error {
	if b.unreserved < reserveStep || b.Reserve == nil {
		return nil
	}
	n := b.unreserved
	b.unreserved = 0
	return b.Reserve(n)
}

func (b *Batch) table(name []byte) *Table {
	if t := b.tableByName[string(name)]; t != nil {
		return t
	}
	short := Shorten(string(name))
	t := b.tableByName[short]
	if t == nil {
		if b.tableByName == nil {
			b.tableByName = map[string]*Table{}
		}
		if last := len(b.spareTables) - 1; last >= 0 {
			t = b.spareTables[last]
			b.spareTables = slices.Delete(b.spareTables, last, last+1)
		} else {
			t = new(Table)
		}
		if t.Name = short; len(b.Tables) == 0 {
			t.Points, b.sparePoints = b.sparePoints, nil
		}
		b.tableByName[short], b.Tables = t, append(b.Tables, t)
		b.unreserved += tableBytes
	}
	return t
}

// column returns the index of a column, and adds the column if it is new.
func (b *Batch) column(t *Table, name string) int32 {
	if t.columnByName == nil {
		if i := slices.Index(t.Columns, name); i >= 0 {
			return int32(i)
		}
	} else if i, ok := t.columnByName[name]; ok {
		return i
	}
	t.Columns, t.isTag = append(t.Columns, name), append(t.isTag, false)
	b.unreserved += columnBytes
	if len(t.Columns) > fewColumns {
		if t.columnByName == nil {
			t.columnByName = map[string]int32{}
		}
		for i := len(t.columnByName); i < len(t.Columns); i++ {
			t.columnByName[t.Columns[i]] = int32(i)
		}
	}
	return int32(len(t.Columns) - 1)
}

// tagColumn returns the name of the column for the i-th tag of a series.
func (b *Batch) tagColumn(i int, name []byte, isLabel bool) string {
	last := &b.lastTags[i%len(b.lastTags)]
	if last.name != string(name) {
		last.name = string(name)
		last.column = columnName(last.name, isLabel)
	}
	return last.column
}

func (b *Batch) stringValue(column int32, text []byte) Value {
	v := Value{Bits: uint64(len(b.text))<<32 | uint64(len(text)), Column: column, Kind: String}
	b.text = append(b.text, text...)
	b.unreserved += 2 * len(text)
	return v
}

// addPoint adds a point whose fields are the values from the given index on.
func (b *Batch) addPoint(t *Table, series int32, time int64, from, line int) {
	t.Points = append(t.Points, Point{Time: time, Series: series, Fields: Span{int32(from), int32(len(b.values))}, Line: int32(line)})
	b.unreserved += pointBytes + valueBytes*(len(b.values)-from)
}

type tag struct{ name, value []byte }

// addSeries adds a series and returns its index. It sorts tags.
func (b *Batch) addSeries(t *Table, tags []tag, areLabels bool) (int32, error) {
	if len(tags) > MaxColumns {
		return 0, fmt.Errorf("more than %d tags", MaxColumns)
	}
	slices.SortFunc(tags, func(x, y tag) int { return bytes.Compare(x.name, y.name) })
	size, valueSize := 0, 0
	for i, tag := range tags {
		if size += len(tag.name) + len(tag.value); size > maxTagBytes {
			return 0, fmt.Errorf("the tags are longer than %d bytes", maxTagBytes)
		}
		if err := errors.Join(checkName(tag.name), checkText(tag.value)); err != nil {
			return 0, fmt.Errorf("tag %.100q: %w", tag.name, err)
		}
		if i > 0 && bytes.Equal(tag.name, tags[i-1].name) {
			return 0, fmt.Errorf("duplicate tag %.100q", tag.name)
		}
	}
	from, input := len(b.values), b.hashInput[:0]
	for i, tag := range tags {
		input = append(append(append(append(input, tag.name...), 0), tag.value...), 0)
		column := b.column(t, b.tagColumn(i, tag.name, areLabels))
		t.isTag[column], valueSize = true, valueSize+len(tag.value)
		b.values = append(b.values, b.stringValue(column, tag.value))
	}
	b.hashInput, t.TagBytes = input, max(t.TagBytes, valueSize)
	t.Series = append(t.Series, Series{ID: b.seriesID(input), Tags: Span{int32(from), int32(len(b.values))}})
	b.unreserved += seriesBytes + valueBytes*len(tags)
	return int32(len(t.Series) - 1), nil
}

// hashedTags is the encoded tags of a series with its ID.
type hashedTags struct {
	tags []byte
	id   int64
}

// seriesID hashes encoded tags. Many metrics of a target have the same, so it remembers the last few.
func (b *Batch) seriesID(tags []byte) int64 {
	for _, h := range b.lastIDs[:min(b.hashed, len(b.lastIDs))] {
		if bytes.Equal(h.tags, tags) {
			return h.id
		}
	}
	sum, h := sha256.Sum256(tags), &b.lastIDs[b.hashed%len(b.lastIDs)]
	h.tags, h.id = append(h.tags[:0], tags...), int64(binary.BigEndian.Uint64(sum[:]))
	b.hashed++
	return h.id
}

// checkText returns an error if a text column cannot store text.
func checkText(text []byte) error {
	switch {
	case len(text) > maxText:
		return fmt.Errorf("text is longer than %d bytes", maxText)
	case !utf8.Valid(text):
		return errors.New("text is not valid UTF-8")
	case bytes.IndexByte(text, 0) >= 0:
		return errors.New("text contains a zero byte")
	}
	return nil
}

func checkName(name []byte) error {
	if len(name) == 0 {
		return errors.New("the name is empty")
	}
	return checkText(name)
}
