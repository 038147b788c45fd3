package search

import (
	"slices"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/textsearch"
)

// vectorEntries has the functions that take a tsvector apart or change it.
func vectorEntries() kernel.Table {
	return kernel.Table{
		"length(tsvector)": withVector(func(_ *kernel.Env, v textsearch.Vector, _ []vector.Datum) (vector.Datum, error) {
			return vector.IntDatum(int64(len(v))), nil
		}),
		"strip(tsvector)": withVector(func(_ *kernel.Env, v textsearch.Vector, _ []vector.Datum) (vector.Datum, error) {
			for i := range v {
				v[i].Positions = nil
			}
			return vectorDatum(v, nil)
		}),
		"tsvector_to_array(tsvector)": withVector(func(e *kernel.Env, v textsearch.Vector, _ []vector.Datum) (vector.Datum, error) {
			texts := make([]string, len(v))
			for i := range v {
				texts[i] = v[i].Text
			}
			return arrayOf(e, texts), nil
		}),
		"ts_delete(tsvector,text)": withVector(func(_ *kernel.Env, v textsearch.Vector, args []vector.Datum) (vector.Datum, error) {
			return without(v, []string{args[1].S}), nil
		}),
		"ts_delete(tsvector,_text)": withVector(func(_ *kernel.Env, v textsearch.Vector, args []vector.Datum) (vector.Datum, error) {
			texts, _, err := textsOf(args[1])
			return without(v, texts), err
		}),
		"||(tsvector,tsvector)":              withVector(concat),
		"tsvector_concat(tsvector,tsvector)": withVector(concat),
		"setweight(tsvector,char)":           withVector(setWeight),
		"setweight(tsvector,char,_text)":     withVector(setWeight),
		"ts_filter(tsvector,_char)":          withVector(filter),
		"array_to_tsvector(_text)":           kernel.OfDatums(arrayToVector),
	}
}

// withVector is the entry of a function whose first argument is a tsvector, which f may change.
func withVector(f func(e *kernel.Env, v textsearch.Vector, args []vector.Datum) (vector.Datum, error)) kernel.Entry {
	return kernel.OfDatums(func(e *kernel.Env, args []vector.Datum) (vector.Datum, error) {
		v, err := textsearch.ParseVector(args[0].S)
		if err != nil {
			return vector.NullDatum, err
		}
		return f(e, v, args)
	})
}

func vectorDatum(v textsearch.Vector, err error) (vector.Datum, error) {
	return vector.StringDatum(v.String()), err
}

func without(v textsearch.Vector, texts []string) vector.Datum {
	slices.Sort(texts)
	return vector.StringDatum(slices.DeleteFunc(v, func(l textsearch.Lexeme) bool {
		_, found := slices.BinarySearch(texts, l.Text)
		return found
	}).String())
}

func concat(_ *kernel.Env, v textsearch.Vector, args []vector.Datum) (vector.Datum, error) {
	other, err := textsearch.ParseVector(args[1].S)
	if err != nil {
		return vector.NullDatum, err
	}
	return vectorDatum(v.Concat(other))
}

// weightOf reads a weight from a value of type "char".
func weightOf(char string) (textsearch.Weight, error) {
	w, ok := textsearch.WeightOf(value.CharByte(char))
	if !ok {
		return 0, sqlerr.New(sqlerr.InvalidParameterValue, "unrecognized weight: \"%s\"", value.AppendChar(nil, value.CharByte(char)))
	}
	return w, nil
}

func setWeight(_ *kernel.Env, v textsearch.Vector, args []vector.Datum) (vector.Datum, error) {
	w, err := weightOf(args[1].S)
	if err != nil {
		return vector.NullDatum, err
	}
	chosen := v
	if len(args) > 2 {
		var texts []string
		texts, _, err = textsOf(args[2])
		chosen = nil
		for _, text := range texts {
			chosen = append(chosen, v.Find(text, false)...)
		}
	}
	for _, l := range chosen {
		l.SetWeight(w)
	}
	return vectorDatum(v, err)
}

func filter(_ *kernel.Env, v textsearch.Vector, args []vector.Datum) (vector.Datum, error) {
	chars, hasNulls, err := textsOf(args[1])
	if hasNulls {
		return vector.NullDatum, sqlerr.New(sqlerr.NullValueNotAllowed, "weight array may not contain nulls")
	}
	var weights []textsearch.Weight
	for _, char := range chars {
		w, err := weightOf(char)
		if err != nil {
			return vector.NullDatum, err
		}
		if !slices.Contains(weights, w) {
			weights = append(weights, w)
		}
	}
	return vectorDatum(v.Filter(weights), err)
}

func arrayToVector(_ *kernel.Env, args []vector.Datum) (vector.Datum, error) {
	const zeroLengthCharacterString = "2200F"
	texts, hasNulls, err := textsOf(args[0])
	switch {
	case err != nil:
		return vector.NullDatum, err
	case hasNulls:
		return vector.NullDatum, sqlerr.New(sqlerr.NullValueNotAllowed, "lexeme array may not contain nulls")
	case slices.Contains(texts, ""):
		return vector.NullDatum, sqlerr.New(zeroLengthCharacterString, "lexeme array may not contain empty strings")
	}
	lexemes := make([]textsearch.Lexeme, len(texts))
	for i, text := range texts {
		lexemes[i].Text = text
	}
	return vectorDatum(textsearch.NewVector(lexemes))
}

// SetEntries returns the set-returning functions of this package.
func SetEntries() kernel.SetTable {
	return kernel.SetTable{"unnest(tsvector)": kernel.PerRow(func(kernel.SetSite) func(*kernel.Env, *vector.Builder, []*vector.Vector, int) error {
		return unnest
	})}
}

// unnest returns a row for each lexeme, with its positions and their weights.
func unnest(e *kernel.Env, out *vector.Builder, args []*vector.Vector, row int) error {
	v, err := textsearch.ParseVector(string(args[0].Bytes(row)))
	if err != nil {
		return err
	}
	for _, l := range v {
		columns := []vector.Datum{vector.StringDatum(l.Text), vector.NullDatum, vector.NullDatum}
		if len(l.Positions) > 0 {
			var places nested.Builder
			var weights []string
			e.StartArray(&places, vector.Int32)
			for _, p := range l.Positions {
				place, weight := p.Split()
				places.Append(vector.IntDatum(int64(place)))
				weights = append(weights, weight)
			}
			columns[1], columns[2] = vector.StringDatum(string(places.AppendTo(nil))), arrayOf(e, weights)
		}
		if err := e.AppendRow(out, columns); err != nil {
			return err
		}
	}
	return nil
}
