package search

import (
	"strings"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value/textsearch"
)

// queryEntries has the functions that combine, match and rank queries.
func queryEntries() kernel.Table {
	t := kernel.Table{
		"@@(tsvector,tsquery)":                 match(0, 1),
		"@@(tsquery,tsvector)":                 match(1, 0),
		"@@@(tsvector,tsquery)":                match(0, 1),
		"@@@(tsquery,tsvector)":                match(1, 0),
		"&&(tsquery,tsquery)":                  combine(textsearch.And),
		"||(tsquery,tsquery)":                  combine(textsearch.Or),
		"<->(tsquery,tsquery)":                 combine(textsearch.Phrase),
		"tsquery_phrase(tsquery,tsquery)":      combine(textsearch.Phrase),
		"tsquery_phrase(tsquery,tsquery,int4)": combine(textsearch.Phrase),
		"@>(tsquery,tsquery)":                  contains(0, 1),
		"<@(tsquery,tsquery)":                  contains(1, 0),
		"!!(tsquery)": withQuery(0, func(_ *kernel.Env, q *textsearch.Query, _ []vector.Datum) (vector.Datum, error) {
			return queryDatum(textsearch.Negate(q))
		}),
		"numnode(tsquery)": withQuery(0, func(_ *kernel.Env, q *textsearch.Query, _ []vector.Datum) (vector.Datum, error) {
			return vector.IntDatum(int64(q.Nodes())), nil
		}),
	}
	for name, f := range map[string]rankFunc{"ts_rank": textsearch.Ranking.Rank, "ts_rank_cd": textsearch.Ranking.CoverDensity} {
		for _, normalization := range []string{"", ",int4"} {
			t[function.ID(name+"(tsvector,tsquery"+normalization+")")] = rank(f, 0)
			t[function.ID(name+"(_float4,tsvector,tsquery"+normalization+")")] = rank(f, 1)
		}
	}
	return t
}

// withQuery is the entry of a function whose argument i is a tsquery. That is usually the same in all
// rows, so it is parsed only when it changes.
func withQuery(i int, f func(e *kernel.Env, q *textsearch.Query, args []vector.Datum) (vector.Datum, error)) kernel.Entry {
	return kernel.BoundDatums(func(kernel.Site) kernel.DatumFunc {
		var text string
		var q *textsearch.Query
		return func(e *kernel.Env, args []vector.Datum) (vector.Datum, error) {
			if args[i].S != text {
				own := strings.Clone(args[i].S)
				parsed, err := textsearch.ParseQuery(own)
				if err != nil {
					return vector.NullDatum, err
				}
				text, q = own, parsed
			}
			return f(e, q, args)
		}
	})
}

func queryDatum(q *textsearch.Query) (vector.Datum, error) {
	text, err := q.Encode()
	return vector.StringDatum(text), err
}

// match is @@; document and query are the numbers of its arguments.
func match(document, query int) kernel.Entry {
	return withQuery(query, func(e *kernel.Env, q *textsearch.Query, args []vector.Datum) (vector.Datum, error) {
		v, err := textsearch.ParseVector(args[document].S)
		if err != nil {
			return vector.NullDatum, err
		}
		matches, err := q.Matches(v, e.Work)
		return vector.BoolDatum(matches), err
	})
}

func combine(op textsearch.Op) kernel.Entry {
	return withQuery(0, func(_ *kernel.Env, left *textsearch.Query, args []vector.Datum) (vector.Datum, error) {
		right, err := textsearch.ParseQuery(args[1].S)
		if err != nil {
			return vector.NullDatum, err
		}
		distance := 1
		if len(args) > 2 {
			distance = int(args[2].I)
		}
		if err := textsearch.CheckDistance(distance); err != nil {
			return vector.NullDatum, err
		}
		return queryDatum(textsearch.Combine(op, left, right, distance))
	})
}

// contains is @>; whole and part are the numbers of its arguments.
func contains(whole, part int) kernel.Entry {
	return withQuery(whole, func(_ *kernel.Env, q *textsearch.Query, args []vector.Datum) (vector.Datum, error) {
		other, err := textsearch.ParseQuery(args[part].S)
		return vector.BoolDatum(err == nil && q.Contains(other)), err
	})
}

type rankFunc func(textsearch.Ranking, textsearch.Vector, *textsearch.Query, textsearch.Work) (float32, error)

// rank is ts_rank or ts_rank_cd. document is the number of the tsvector argument, which is 1 if weights precede it.
func rank(f rankFunc, document int) kernel.Entry {
	return withQuery(document+1, func(e *kernel.Env, q *textsearch.Query, args []vector.Datum) (vector.Datum, error) {
		r := textsearch.DefaultRanking()
		if document > 0 {
			if err := readWeights(&r.Weights, args[0]); err != nil {
				return vector.NullDatum, err
			}
		}
		if len(args) > document+2 {
			r.Normalization = int(args[document+2].I)
		}
		v, err := textsearch.ParseVector(args[document].S)
		if err != nil {
			return vector.NullDatum, err
		}
		result, err := f(r, v, q, e.Work)
		return vector.FloatDatum(float64(result)), err
	})
}

// readWeights overwrites weights with the elements of an array that are not negative.
func readWeights(weights *[4]float32, array vector.Datum) error {
	a, err := nested.PeekArray(array.S)
	switch {
	case err != nil:
		return sqlerr.New(sqlerr.DataCorrupted, "corrupt array value")
	case len(a.Dims()) != 1:
		return sqlerr.New(sqlerr.ArraySubscriptError, "array of weight must be one-dimensional")
	case a.Len() < len(weights):
		return sqlerr.New(sqlerr.ArraySubscriptError, "array of weight is too short")
	case a.HasNulls():
		return sqlerr.New(sqlerr.NullValueNotAllowed, "array of weight must not contain nulls")
	}
	for i := range weights {
		if w := a.Float(i); w > 1 {
			return sqlerr.New(sqlerr.InvalidParameterValue, "weight out of range")
		} else if w >= 0 {
			weights[i] = float32(w)
		}
	}
	return nil
}
