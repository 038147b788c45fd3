package summary

import (
	"encoding/binary"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/sketch"
)

const version = 1

// Kind says which aggregate made a summary. The numbers are stored.
type Kind uint8

// The kinds of summaries. LOCF and Linear are the two methods of time_weight.
const (
	Counter Kind = iota + 1
	Gauge
	LOCF
	Linear
	Stats1D
	Stats2D
	Candlestick
	TextStates
	IntStates
	Heartbeat
	HyperLogLog
	Timevector
)

// Type returns the SQL type of a Series or Stats of this kind, or types.Invalid for another kind.
func (k Kind) Type() types.ID {
	switch k {
	case Counter:
		return types.CounterSummary
	case Gauge:
		return types.GaugeSummary
	case LOCF, Linear:
		return types.TimeWeightSummary
	case Stats1D:
		return types.StatsSummary1D
	case Stats2D:
		return types.StatsSummary2D
	default:
		return types.Invalid
	}
}

// maxCount is where counts stop growing, so that the sum of two cannot overflow. Only a summary
// that was written by hand can reach it.
const maxCount = 1 << 61

func addCounts(a, b int64) int64 { return min(a+b, maxCount) }

// coder writes or reads fields, so that one function describes a format for both directions.
type coder struct {
	b       []byte
	reading bool
	short   bool // a field was missing
}

func (c *coder) word(w uint64) uint64 {
	switch {
	case !c.reading:
		c.b = binary.LittleEndian.AppendUint64(c.b, w)
	case len(c.b) < 8:
		c.short = true
	default:
		w, c.b = binary.LittleEndian.Uint64(c.b), c.b[8:]
	}
	return w
}

func (c *coder) int(v *int64) { *v = int64(c.word(uint64(*v))) }

func (c *coder) floats(vs ...*float64) {
	for _, v := range vs {
		*v = math.Float64frombits(c.word(math.Float64bits(*v)))
	}
}

func (c *coder) points(ps ...*Point) {
	for _, p := range ps {
		c.int(&p.Time)
		c.floats(&p.Value)
	}
}

func (c *coder) uint32(v *uint32) {
	switch {
	case !c.reading:
		c.b = binary.LittleEndian.AppendUint32(c.b, *v)
	case len(c.b) < 4:
		c.short = true
	default:
		*v, c.b = binary.LittleEndian.Uint32(c.b), c.b[4:]
	}
}

// text codes a length and so many bytes.
func (c *coder) text(s *string) {
	switch n := c.word(uint64(len(*s))); {
	case !c.reading:
		c.b = append(c.b, *s...)
	case n > uint64(len(c.b)):
		c.short = true
	default:
		*s, c.b = string(c.b[:n]), c.b[n:]
	}
}

func isText(s string) bool { return utf8.ValidString(s) && !strings.Contains(s, "\x00") }

// list codes a count and so many items. It grows only with the items that it has read, because the count may be wrong.
func list[T any](c *coder, items *[]T, code func(*T)) {
	n := c.word(uint64(len(*items)))
	for i := uint64(0); i < n && !c.short; i++ {
		if c.reading {
			*items = append(*items, *new(T))
		}
		code(&(*items)[i])
	}
}

// expect codes the header of a format that has only one kind.
func (c *coder) expect(k Kind) {
	found := k
	if c.header(&found); found != k {
		c.short = true
	}
}

// appendIf appends what code writes, if the state has any rows.
func appendIf(hasRows bool, dst []byte, code func(*coder)) []byte {
	c := coder{b: dst}
	if hasRows {
		code(&c)
	}
	return c.b
}

// mergeEncoded passes the summary b to merge. An empty b is the state of no rows.
func mergeEncoded[S any](b []byte, decode func([]byte) (S, error), merge func(*S)) error {
	if len(b) == 0 {
		return nil
	}
	s, err := decode(b)
	if err == nil {
		merge(&s)
	}
	return err
}

// header codes the version and the kind.
func (c *coder) header(k *Kind) {
	switch {
	case !c.reading:
		c.b = append(c.b, version, byte(*k))
	case len(c.b) < 2 || c.b[0] != version:
		c.short = true
	default:
		*k, c.b = Kind(c.b[1]), c.b[2:]
	}
}

// complete reports whether the input had all fields and nothing else.
func (c *coder) complete() bool { return !c.short && len(c.b) == 0 }

func invalid() error { return sqlerr.New(sqlerr.InvalidBinaryRepresentation, "invalid summary") }

// Valid reports whether b is the encoding of a summary of the SQL type t.
func Valid(t types.ID, b []byte) bool {
	switch t {
	case types.StatsSummary1D, types.StatsSummary2D:
		s, err := DecodeStats(b)
		return err == nil && s.Kind.Type() == t
	case types.Candlestick:
		return isDecoded(DecodeCandle(b))
	case types.StateAgg:
		return isDecoded(DecodeTimeline(b))
	case types.HeartbeatAgg:
		return isDecoded(DecodeHeartbeats(b))
	case types.HyperLogLog:
		return isDecoded(DecodeDistinct(b))
	case types.Timevector:
		return isDecoded(DecodePoints(b))
	case types.UDDSketch:
		return isDecoded(sketch.Decode(b))
	default:
		s, err := DecodeSeries(b)
		return err == nil && s.Kind.Type() == t
	}
}

func isDecoded[S any](_ S, err error) bool { return err == nil }
