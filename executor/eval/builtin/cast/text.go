package cast

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/value"
)

// numericWork is the work of converting a numeric of n bytes, for Env.Work. It grows faster than the
// length, so one batch of long numerics can take seconds.
func numericWork(n int) int { return (n / 8) * (n / 8) }

// toText is the output function of a type as a cast, a row kernel.
func toText(t types.ID) kernel.Func {
	ty := types.Of(t)
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		a := args[0]
		for _, i := range rows.Selection() {
			at := len(out.Arena)
			out.Arena = kernel.AppendText(out.Arena, ty, a, int(i), e.Values)
			kernel.EndValue(out, int(i), at)
			if t == types.Numeric {
				if err := e.Work(numericWork(len(out.Arena) - at)); err != nil {
					return err
				}
			}
		}
		return nil
	}
}

// boolToText is the cast, which differs from the output function.
func boolToText(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	const both = "truefalse"
	out.Arena = append(out.Arena, both...)
	for i := range rows.N {
		out.Spans[i] = vector.Span{Off: 4, Len: 5}
		if args[0].Bool(i) {
			out.Spans[i] = vector.Span{Off: 0, Len: 4}
		}
	}
	return nil
}

// fromText is the input function of a type as a cast, a row kernel.
func fromText(t types.ID) kernel.Func {
	ty := types.Of(t)
	return func(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
		x := kernel.SpansOf(args[0])
		for _, i := range rows.Selection() {
			b := x.Get(int(i))
			if t == types.Int8 {
				if v, ok := value.ParseInt64Fast(b); ok {
					out.I64[i] = v
					continue
				}
			}
			d, err := value.Parse(ty, kernel.StringView(b), e.Values)
			if err != nil {
				return err
			}
			kernel.SetDatum(out, int(i), rows.N, d)
			if t == types.Numeric {
				if err := e.Work(numericWork(len(b))); err != nil {
					return err
				}
			}
		}
		return nil
	}
}

// AddDefaults adds to t the casts of scalar types that it lacks. A type becomes itself
// unchanged, and becomes a string, or is made of one, by its output or input function.
func AddDefaults(t kernel.Table) {
	for _, s := range function.All() {
		if s.Kind != function.Cast || s.Name != "cast" {
			continue
		}
		from, to := s.Args[0], s.Result
		if _, known := t[s.ID]; known || kernel.IsNested(from) || kernel.IsNested(to) {
			continue
		}
		fromString, toString := types.Of(from).IsString(), types.Of(to).IsString()
		likeText, isLikeText := t[kernel.BinaryID("cast", citextAsText(from), citextAsText(to))]
		switch {
		case from == to:
			t[s.ID] = kernel.Identity
		case isLikeText && (from == types.Citext || to == types.Citext):
			t[s.ID] = likeText
		case from == types.Bool && to != types.Name && toString:
			t[s.ID] = kernel.Bulk(boolToText)
		case toString:
			t[s.ID] = kernel.Row(toText(from))
		case fromString:
			t[s.ID] = kernel.PerValue(fromText(to))
		}
	}
	// An assignment to varchar differs from the cast only in its modifier, which the compiler
	// applies in a second step.
	for _, s := range function.All() {
		if s.Name == "assign" && s.Result == types.Varchar && s.Args[0] != types.Varchar && !kernel.IsNested(s.Args[0]) {
			t[s.ID] = t[kernel.BinaryID("cast", s.Args[0], types.Varchar)]
		}
	}
}

func citextAsText(id types.ID) types.ID {
	if id == types.Citext {
		return types.Text
	}
	return id
}
