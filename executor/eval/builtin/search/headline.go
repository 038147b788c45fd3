package search

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/json"
	"github.com/dejaq/fasti/sql/value/textsearch"
)

// headline is ts_headline for documents of a type. In JSON, it replaces each string value by its headline.
func headline(id types.ID) configured {
	return func(e *kernel.Env, c textsearch.Config, args []vector.Datum) (vector.Datum, error) {
		q, err := textsearch.ParseQuery(args[1].S)
		if err != nil {
			return vector.NullDatum, err
		}
		written := ""
		if len(args) > 2 {
			written = args[2].S
		}
		options, err := textsearch.ParseHeadlineOptions(written)
		if err != nil {
			return vector.NullDatum, err
		}
		// The charge is for the whole document, because the results for all its strings are kept.
		if err := e.Charge(options.Memory(len(args[0].S))); err != nil {
			return vector.NullDatum, err
		}
		excerpt := func(text string) (string, error) { return c.Headline(text, q, options, e.Work) }
		if id == types.Text {
			text, err := excerpt(args[0].S)
			return vector.StringDatum(text), err
		}
		document, err := replaceStrings(value.Append(nil, types.Of(id), args[0], e.Values), excerpt)
		if err != nil {
			return vector.NullDatum, err
		}
		return value.Parse(types.Of(id), string(document), e.Values)
	}
}

// replaceStrings returns a JSON text in which f has replaced the string values. The rest stays as it is written.
func replaceStrings(document []byte, f func(string) (string, error)) (result []byte, err error) {
	var r json.Reader
	r.Reset(document, true)
	for copied := 0; ; {
		switch event, err := r.Next(); {
		case err != nil:
			return nil, err
		case event == json.End:
			return append(result, document[copied:]...), nil
		case event == json.StringValue:
			replaced, err := f(string(r.Text()))
			if err != nil {
				return nil, err
			}
			start, end := r.Span()
			result, copied = json.AppendQuoted(append(result, document[copied:start]...), []byte(replaced)), end
		}
	}
}
