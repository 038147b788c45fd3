package agg

import (
	"bytes"
	"strings"
	"unsafe"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/summary"
)

// maxBufferedBytes limits the points that the states of one call keep for a window that is not
// ordered by time. Every frame has its own copy, so they can be far more than the window's rows.
const maxBufferedBytes = 64 << 20

// summaryState is a pointer to the state S.
type summaryState[S any] interface {
	*S
	summary.State
}

// summaries holds the states of one of the toolkit's aggregates.
type summaries[S any, P summaryState[S]] struct {
	all  []S
	add  func(s P, args []*vector.Vector, row int) error
	held int64 // the sum of the states' Bytes
	// isGrowing says that the results themselves grow with the rows, so that maxSummaryBytes is the limit.
	isGrowing bool
}

// newSummaries returns the states of the aggregate that makes summaries of the type result.
func newSummaries(name string, result types.ID) state {
	rollup := name == "rollup" || name == "rolling"
	stats := result == types.StatsSummary1D || result == types.StatsSummary2D
	switch {
	case stats && rollup:
		return &summaries[summary.StatsState, *summary.StatsState]{add: func(s *summary.StatsState, args []*vector.Vector, row int) error {
			return s.MergeState(args[0].Bytes(row))
		}}
	case stats:
		return &summaries[summary.StatsState, *summary.StatsState]{add: addStats}
	case rollup:
		return &summaries[summary.Chain, *summary.Chain]{add: func(c *summary.Chain, args []*vector.Vector, row int) error {
			return c.Add(args[0].Bytes(row))
		}}
	case strings.HasPrefix(name, "fasti_"):
		return &summaries[summary.Buffer, *summary.Buffer]{add: pointAdder(result, (*summary.Buffer).Add)}
	case result == types.TimeWeightSummary:
		return &summaries[summary.Run, *summary.Run]{add: pointAdder(result, (*summary.Run).Add)}
	}
	return &pointRuns{kind: counterKind(result), add: pointAdder(result, (*summary.Run).Add)}
}

// pointRuns holds the states of counter_agg or gauge_agg, whose points come in the order of time.
type pointRuns struct {
	summaries[summary.Run, *summary.Run]
	kind summary.Kind
}

// updateOne is update without the accounting, because a summary.Run does not grow.
func (s *pointRuns) updateOne(g uint32, args []*vector.Vector, sel []uint16, _ int) error {
	for _, r := range sel {
		p := summary.Point{Time: args[0].I64[r], Value: args[1].F64[r]}
		if !summary.IsFinite(p.Time) {
			return infiniteTime(s.kind.Type())
		}
		s.all[g].Add(s.kind, p)
	}
	return nil
}

func addStats(s *summary.StatsState, args []*vector.Vector, row int) error {
	switch {
	case len(args) == 1 && args[0].IsNull(row):
		s.AddNull(summary.Stats1D)
	case len(args) == 1:
		s.Add(args[0].F64[row])
	case args[0].IsNull(row) || args[1].IsNull(row):
		s.AddNull(summary.Stats2D)
	default:
		s.AddPair(args[0].F64[row], args[1].F64[row])
	}
	return nil
}

// pointAdder returns the function that passes a row of ([method,] time, value) to add.
func pointAdder[P any](result types.ID, add func(P, summary.Kind, summary.Point)) func(P, []*vector.Vector, int) error {
	kind := counterKind(result)
	return func(s P, args []*vector.Vector, row int) error {
		k := kind
		if result == types.TimeWeightSummary {
			var err error
			if k, err = weightMethod(args[0].Bytes(row)); err != nil {
				return err
			}
			args = args[1:]
		}
		p := summary.Point{Time: args[0].I64[row], Value: args[1].F64[row]}
		if !summary.IsFinite(p.Time) {
			return infiniteTime(result)
		}
		add(s, k, p)
		return nil
	}
}

func counterKind(result types.ID) summary.Kind {
	if result == types.GaugeSummary {
		return summary.Gauge
	}
	return summary.Counter
}

func infiniteTime(result types.ID) error {
	return sqlerr.New(sqlerr.DatetimeFieldOverflow, "a %s cannot contain an infinite time", types.Of(result))
}

func weightMethod(name []byte) (summary.Kind, error) {
	switch name = bytes.TrimSpace(name); {
	case bytes.EqualFold(name, []byte("locf")):
		return summary.LOCF, nil
	case bytes.EqualFold(name, []byte("linear")), bytes.EqualFold(name, []byte("trapezoidal")):
		return summary.Linear, nil
	}
	return 0, sqlerr.New(sqlerr.InvalidParameterValue, "unknown method \"%s\" of time_weight", name).
		WithHint("Use 'LOCF', 'linear' or 'trapezoidal'.")
}

func (s *summaries[S, P]) resize(groups int) { s.all = grow(s.all, groups) }

func (s *summaries[S, P]) update(gids []uint32, args []*vector.Vector, sel []uint16) error {
	return s.each(gids, args, sel, s.add)
}

func (s *summaries[S, P]) merge(gids []uint32, in []*vector.Vector, sel []uint16) error {
	return s.each(gids, in, sel, func(state P, in []*vector.Vector, row int) error { return state.MergeState(in[0].Bytes(row)) })
}

// each calls add with each row and the state of its group.
func (s *summaries[S, P]) each(gids []uint32, args []*vector.Vector, sel []uint16, add func(P, []*vector.Vector, int) error) error {
	for _, r := range sel {
		state := P(&s.all[group(gids, r)])
		before := state.Bytes()
		if err := add(state, args, int(r)); err != nil {
			return err
		}
		switch s.held += state.Bytes() - before; {
		case s.held > maxSummaryBytes:
			return sqlerr.New(sqlerr.ProgramLimitExceeded, "the summaries of an aggregate need more than %d bytes", maxSummaryBytes)
		case s.held > maxBufferedBytes && !s.isGrowing:
			return sqlerr.New(sqlerr.ProgramLimitExceeded, "the frames of a window that is not ordered by time have too many rows to summarize").
				WithHint("Order the window by the aggregate's time argument.")
		}
	}
	return nil
}

func (s *summaries[S, P]) partials() []vector.Kind { return []vector.Kind{vector.Bytes} }

func (s *summaries[S, P]) partial(from, to int, out []column) {
	for g := from; g < to; g++ {
		out[0].setText(g-from, P(&s.all[g]).AppendState(out[0].arena()))
	}
}

func (s *summaries[S, P]) final(from, to int, out *column) error {
	for g := from; g < to; g++ {
		arena, err := P(&s.all[g]).AppendResult(out.arena())
		switch {
		case err != nil:
			return err
		case len(arena) == len(out.arena()):
			out.setNull(g - from)
		default:
			out.setText(g-from, arena)
		}
	}
	return nil
}

func (s *summaries[S, P]) bytes() int64 {
	var one S
	return size(s.all, int(unsafe.Sizeof(one))) + s.held
}
