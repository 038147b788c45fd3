package fragment

import (
	"errors"
	"math"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Method is the name under which a site serves fragments.
const Method = "fragment"

// protocol is the version of the messages in this file, including the plans that they carry.
const protocol = 9

// messageBytes is the size at which a message of rows is full. Its last block may exceed it.
const messageBytes = 64 << 10

// examinedBytes is the size of the count in a message of rows. The count is in each such message,
// because a coordinator that has enough rows does not wait for the end message.
const examinedBytes = 8

// The first byte of a site's message.
const (
	kindOpened byte = iota + 1
	kindRows        // then the rows examined so far, and blocks of the column stream
	kindNotice      // then an error
	kindEnd         // then a summary
	kindPair        // then two other messages, each with its length: the last rows and the end
)

// The coordinator's replies to the rows of a paced fragment, one byte each.
const (
	replyNext byte = iota + 1 // send one more message of rows
	replyAll                  // send all rows without waiting
	replyStop                 // send the end message now
)

// ErrVersion means that a site runs another release. Plans and aggregate states are not stable
// across releases, so the coordinator must fetch raw columns instead.
var ErrVersion = errors.New("the node runs another version of Fasti")

// knownErrors returns the errors that keep their identity on the way to the coordinator. This
// package's own come first, so that ErrVersion has the same number in every release.
func knownErrors() wire.Errors {
	own := wire.Errors{Sentinels: []error{ErrVersion}, Details: []wire.Detail{wire.DetailOf(writeError, readError)}}
	return own.With(txn.Errors())
}

func errorTexts(e *sqlerr.Error) []*string {
	return []*string{&e.Code, &e.Message, &e.Detail, &e.Hint, &e.Context, &e.Severity, &e.Schema, &e.Table, &e.Column, &e.DataType, &e.Constraint}
}

func writeError(w *wire.Writer, e *sqlerr.Error) {
	for _, text := range errorTexts(e) {
		w.String(*text)
	}
	w.Len(e.Pos)
}

func readError(r *wire.Reader) *sqlerr.Error {
	e := new(sqlerr.Error)
	for _, text := range errorTexts(e) {
		*text = r.String()
	}
	e.Pos = int(r.UintMax(math.MaxInt32))
	if len(e.Code) != len(sqlerr.InternalError) {
		r.Fail("invalid SQLSTATE")
	}
	return e
}

// request is what all sites of a fragment get. On the wire, each site's own read follows it.
type request struct {
	plan physical.Node
	// chunks has the number of messages of each join's right side, the lowest join first.
	chunks []int
	// options has the parameters, times, settings and limits of the statement.
	options   op.Options
	fileLimit int64
	paced     bool
	profiled  bool
	// brief says that the caller expects few rows, and wants them in as few messages as possible.
	brief bool
}

func (m *request) encode(version string) []byte {
	var w wire.Writer
	w.Uint(protocol)
	w.String(version)
	w.Bytes(physical.Encode(m.plan))
	wire.WriteList(&w, m.chunks, w.Len)
	WriteOptions(&w, &m.options)
	w.Int(m.fileLimit)
	w.Bool(m.paced)
	w.Bool(m.profiled)
	w.Bool(m.brief)
	w.Len(m.options.SiteWorkers)
	for _, word := range m.options.Off {
		w.Uint(word)
	}
	return w.B
}

// decodeRequest decodes and checks a request, and returns the read that follows it.
// It leaves the plan to decode, which is decodePlan or a cache of that.
func decodeRequest(b []byte, version string, zones *value.Zones, decode func(encoded []byte, joins int) (physical.Node, error)) (m *request, read []byte, err error) {
	r := wire.NewReader(b)
	if r.Uint() != protocol || r.String() != version {
		return nil, nil, ErrVersion
	}
	m = new(request)
	plan := r.Bytes()
	m.chunks = wire.ReadList(r, func() int { return int(r.UintMax(MaxSideBytes/messageBytes + 1)) })
	m.options = ReadOptions(r, zones)
	m.fileLimit, m.paced, m.profiled, m.brief = r.Int(), r.Bool(), r.Bool(), r.Bool()
	m.options.SiteWorkers = int(r.UintMax(math.MaxInt32))
	for i := range m.options.Off {
		m.options.Off[i] = r.Uint()
	}
	if read = r.Rest(); r.Err() != nil {
		return nil, nil, r.Err()
	}
	if m.plan, err = decode(plan, len(m.chunks)); err != nil {
		return nil, nil, err
	}
	return m, read, nil
}

// decodePlan decodes and checks the plan of a request that has the right sides of so many joins.
func decodePlan(encoded []byte, joins int) (physical.Node, error) {
	plan, err := physical.Decode(encoded)
	if err != nil {
		return nil, err
	}
	return plan, checkPlan(plan, joins)
}

// WriteOptions appends the parameters, times, settings and limits of a statement.
func WriteOptions(w *wire.Writer, o *op.Options) {
	wire.WriteList(w, o.Params, func(d vector.Datum) { w.Datum(d) })
	writeTime(w, o.Now)
	writeTime(w, o.Clock)
	writeTime(w, o.Expiry)
	writeSettings(w, o.Values)
	w.Len(o.BatchRows)
	w.Int(o.MemoryLimit)
	w.Int(o.WorkMem)
}

// ReadOptions reads what WriteOptions has written. zones may be nil.
func ReadOptions(r *wire.Reader, zones *value.Zones) (o op.Options) {
	o.Params = wire.ReadList(r, r.Datum)
	o.Now, o.Clock, o.Expiry, o.Values = readTime(r), readTime(r), readTime(r), readSettings(r, zones)
	o.BatchRows, o.MemoryLimit, o.WorkMem = int(r.UintMax(vector.MaxRows)), r.Int(), r.Int()
	return o
}

func writeTime(w *wire.Writer, t time.Time) {
	w.Int(t.Unix())
	w.Len(t.Nanosecond())
}

func readTime(r *wire.Reader) time.Time {
	return time.Unix(r.Int(), int64(r.UintMax(uint64(time.Second)))).UTC()
}

func writeSettings(w *wire.Writer, s *value.Settings) {
	w.String(s.Zone.String())
	w.String(s.DateStyle.String())
	w.String(s.DateOrder)
	w.String(s.IntervalStyle)
	w.Int(int64(s.ExtraFloatDigits))
	w.Bool(s.ByteaEscape)
	writeTime(w, s.Now)
}

func readSettings(r *wire.Reader, zones *value.Zones) *value.Settings {
	zone, ok := zones.Load(r.String())
	if !ok {
		r.Fail("unknown time zone")
	}
	s := &value.Settings{
		Zone: zone, Zones: zones, DateStyle: value.DateStyleOf(r.String()), DateOrder: r.String(), IntervalStyle: r.String(),
		ExtraFloatDigits: int(r.Int()), ByteaEscape: r.Bool(), Now: readTime(r),
	}
	if s.ExtraFloatDigits < -15 || s.ExtraFloatDigits > 3 {
		r.Fail("extra_float_digits out of range")
	}
	return s
}

// summary is the content of the end message.
type summary struct {
	messages int           // how many messages of rows came before
	examined int64         // the rows that the site's scans examined
	time     time.Duration // that the site's operators took
	stats    []*op.Stats   // of each node of the spine, if the request asked for them
}

func (s *summary) encode() []byte {
	w := wire.Writer{B: []byte{kindEnd}}
	w.Len(s.messages)
	w.Int(s.examined)
	w.Int(int64(s.time))
	wire.WriteList(&w, s.stats, func(s *op.Stats) {
		w.Int(s.Loops)
		w.Int(s.Rows)
		w.Int(int64(s.Startup))
		w.Int(int64(s.Total))
		wire.WriteList(&w, s.Figures, func(f op.Figure) {
			w.String(f.Name)
			w.Int(f.Value)
			w.Bool(f.Bytes)
		})
	})
	return w.B
}

func readSummary(r *wire.Reader) *summary {
	s := &summary{messages: int(r.UintMax(math.MaxInt)), examined: r.Int(), time: time.Duration(r.Int())}
	s.stats = wire.ReadList(r, func() *op.Stats {
		s := &op.Stats{Loops: r.Int(), Rows: r.Int(), Startup: time.Duration(r.Int()), Total: time.Duration(r.Int())}
		s.Figures = wire.ReadList(r, func() op.Figure { return op.Figure{Name: r.String(), Value: r.Int(), Bytes: r.Bool()} })
		return s
	})
	return s
}
