package search

import (
	"strconv"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/trigram"
)

// maxTrigramText bounds the arguments of pg_trgm's functions together, whose trigrams are held in memory.
const maxTrigramText = 64 << 20 / trigram.BytesPerByte

// measure is one of the three similarities of pg_trgm.
type measure struct {
	name, defaultThreshold string
	// similar and distance are its operators. Their commutators take the arguments in the other order.
	similar, similarCommutator, distance, distanceCommutator string
}

func trigramEntries() kernel.Table {
	plain := measure{"similarity", "0.3", "%", "", "<->", ""}
	t := kernel.Table{
		"show_limit()": kernel.OfDatums(func(e *kernel.Env, _ []vector.Datum) (vector.Datum, error) {
			return vector.FloatDatum(float64(float32(plain.threshold(e)))), nil
		}),
		"show_trgm(text)": kernel.OfDatums(func(e *kernel.Env, args []vector.Datum) (vector.Datum, error) {
			if len(args[0].S) > maxTrigramText {
				return vector.NullDatum, errTrigramText()
			}
			return arrayOf(e, trigram.Show(args[0].S)), nil
		}),
	}
	for _, m := range []measure{
		plain,
		{"word_similarity", "0.6", "<%", "%>", "<<->", "<->>"},
		{"strict_word_similarity", "0.5", "<<%", "%>>", "<<<->", "<->>>"},
	} {
		add := func(name, commutator string, result func(e *kernel.Env, similarity float32) vector.Datum) {
			for first, name := range []string{name, commutator} {
				if name == "" {
					continue
				}
				t[function.ID(name+"(text,text)")] = kernel.OfDatums(func(e *kernel.Env, args []vector.Datum) (vector.Datum, error) {
					similarity, err := m.of(e, args[first].S, args[1-first].S)
					return result(e, similarity), err
				})
			}
		}
		add(m.name, "", func(_ *kernel.Env, s float32) vector.Datum { return vector.FloatDatum(float64(s)) })
		add(m.distance, m.distanceCommutator, func(_ *kernel.Env, s float32) vector.Datum { return vector.FloatDatum(float64(1 - s)) })
		add(m.similar, m.similarCommutator, func(e *kernel.Env, s float32) vector.Datum { return vector.BoolDatum(float64(s) >= m.threshold(e)) })
	}
	return t
}

func errTrigramText() error {
	return sqlerr.New(sqlerr.ProgramLimitExceeded, "text for trigrams is longer than %d bytes", maxTrigramText)
}

func (m measure) of(e *kernel.Env, a, b string) (float32, error) {
	switch {
	case len(a)+len(b) > maxTrigramText:
		return 0, errTrigramText()
	case m.name == "similarity":
		return trigram.Similarity(a, b), nil
	}
	return trigram.WordSimilarity(a, b, m.name == "strict_word_similarity", e.Work)
}

func (m measure) threshold(e *kernel.Env) float64 {
	threshold, _ := strconv.ParseFloat(setting(e, "pg_trgm."+m.name+"_threshold", m.defaultThreshold), 64) // SET has checked it
	return threshold
}
