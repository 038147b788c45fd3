package search

import (
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
	"github.com/dejaq/fasti/sql/value/json"
	"github.com/dejaq/fasti/sql/value/textsearch"
)

// configured is a function that needs a text search configuration. args lacks that argument.
type configured func(e *kernel.Env, c textsearch.Config, args []vector.Datum) (vector.Datum, error)

// documentEntries has the functions that split text into lexemes.
func documentEntries() kernel.Table {
	t := kernel.Table{
		"get_current_ts_config()": kernel.OfDatums(func(e *kernel.Env, _ []vector.Datum) (vector.Datum, error) {
			return vector.IntDatum(int64(defaultConfig(e))), nil
		}),
		"@@(text,text)": kernel.OfDatums(func(e *kernel.Env, args []vector.Datum) (vector.Datum, error) {
			q, err := defaultConfig(e).PlainQuery(args[1].S, e.Work)
			if err != nil {
				return vector.NullDatum, err
			}
			return textMatches(e, args[0].S, q)
		}),
		"@@(text,tsquery)": withQuery(1, func(e *kernel.Env, q *textsearch.Query, args []vector.Datum) (vector.Datum, error) {
			return textMatches(e, args[0].S, q)
		}),
	}
	add := func(name, arguments string, f configured) {
		t[function.ID(name+"("+arguments+")")] = kernel.OfDatums(func(e *kernel.Env, args []vector.Datum) (vector.Datum, error) {
			return f(e, defaultConfig(e), args)
		})
		t[function.ID(name+"(regconfig,"+arguments+")")] = kernel.OfDatums(func(e *kernel.Env, args []vector.Datum) (vector.Datum, error) {
			c := textsearch.Config(args[0].I)
			if c != textsearch.Simple && c != textsearch.English {
				return vector.NullDatum, textsearch.UnsupportedConfig(value.Text(types.Of(types.Regconfig), args[0], e.Values))
			}
			return f(e, c, args[1:])
		})
	}
	add("to_tsvector", "text", func(e *kernel.Env, c textsearch.Config, args []vector.Datum) (vector.Datum, error) {
		return vectorDatum(c.ToVector(e.Work, args[0].S))
	})
	for _, id := range []types.ID{types.JSON, types.JSONB} {
		name := types.Of(id).Udt()
		add("to_tsvector", name, jsonToVector(id))
		add(name+"_to_tsvector", name+",jsonb", jsonToVector(id))
	}
	for _, id := range []types.ID{types.Text, types.JSON, types.JSONB} {
		add("ts_headline", types.Of(id).Udt()+",tsquery", headline(id))
		add("ts_headline", types.Of(id).Udt()+",tsquery,text", headline(id))
	}
	for name, parse := range map[string]func(textsearch.Config, string, textsearch.Work) (*textsearch.Query, error){
		"to_tsquery": textsearch.Config.ToQuery, "plainto_tsquery": textsearch.Config.PlainQuery,
		"phraseto_tsquery": textsearch.Config.PhraseQuery, "websearch_to_tsquery": textsearch.Config.WebQuery,
	} {
		add(name, "text", func(e *kernel.Env, c textsearch.Config, args []vector.Datum) (vector.Datum, error) {
			q, err := parse(c, args[0].S, e.Work)
			if err != nil {
				return vector.NullDatum, err
			}
			return queryDatum(q)
		})
	}
	return t
}

func defaultConfig(e *kernel.Env) textsearch.Config {
	c, _ := textsearch.ConfigNamed(setting(e, "default_text_search_config", "english")) // SET accepts no other names
	return c
}

func textMatches(e *kernel.Env, text string, q *textsearch.Query) (vector.Datum, error) {
	v, err := defaultConfig(e).ToVector(e.Work, text)
	if err != nil {
		return vector.NullDatum, err
	}
	matches, err := q.Matches(v, e.Work)
	return vector.BoolDatum(matches), err
}

// jsonToVector makes a vector of the strings in a document, or of the parts that a second argument names.
func jsonToVector(id types.ID) configured {
	return func(e *kernel.Env, c textsearch.Config, args []vector.Datum) (_ vector.Datum, err error) {
		wanted := []json.Event{json.StringValue}
		if len(args) > 1 {
			if wanted, err = eventsNamed(json.Value(args[1].S)); err != nil {
				return vector.NullDatum, err
			}
		}
		var r json.Reader
		r.Reset(value.Append(nil, types.Of(id), args[0], e.Values), true)
		var texts []string
		for {
			switch event, err := r.Next(); {
			case err != nil:
				return vector.NullDatum, err
			case event == json.End:
				return vectorDatum(c.ToVector(e.Work, texts...))
			case !slices.Contains(wanted, event):
			case event == json.True || event == json.False:
				texts = append(texts, strconv.FormatBool(event == json.True))
			default:
				texts = append(texts, string(r.Text()))
			}
		}
	}
}

// eventsNamed reads the filter of json_to_tsvector, which is a string or an array of strings.
func eventsNamed(filter json.Value) (events []json.Event, err error) {
	names := []json.Value{filter}
	if filter.Kind() == json.Array {
		names = nil
		for i := range filter.Len() {
			names = append(names, filter.Elem(i))
		}
	}
	byName := map[string][]json.Event{
		"string": {json.StringValue}, "numeric": {json.NumberValue}, "boolean": {json.True, json.False}, "key": {json.Key},
		"all": {json.StringValue, json.NumberValue, json.True, json.False, json.Key},
	}
	for _, name := range names {
		text := string(name.AppendPlain(nil))
		more, ok := byName[strings.ToLower(text)]
		if !ok {
			return nil, sqlerr.New(sqlerr.InvalidParameterValue, "wrong flag in flag array: \"%s\"", text).
				WithHint(`Possible values are: "string", "numeric", "boolean", "key", and "all".`)
		}
		events = append(events, more...)
	}
	return events, nil
}
