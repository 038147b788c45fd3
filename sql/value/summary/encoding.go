package summary

import (
	"encoding/binary"
	"math"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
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
)

// Type returns the SQL type of the summaries of this kind, or types.Invalid for an unknown kind.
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
	}
	return types.Invalid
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
	if t == types.StatsSummary1D || t == types.StatsSummary2D {
		s, err := DecodeStats(b)
		return err == nil && s.Kind.Type() == t
	}
	s, err := DecodeSeries(b)
	return err == nil && s.Kind.Type() == t
}
