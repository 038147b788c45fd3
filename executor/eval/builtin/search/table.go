package search

import (
	"strings"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Entries returns the functions and operators of this package.
func Entries() kernel.Table {
	return kernel.Merge(documentEntries(), vectorEntries(), queryEntries(), trigramEntries(), citextEntries())
}

// setting returns a parameter of the session, or its default where there is no session.
func setting(e *kernel.Env, name, otherwise string) string {
	if e.Q != nil && e.Q.Session.Setting != nil {
		if text, ok := e.Q.Session.Setting(name); ok {
			return text
		}
	}
	return otherwise
}

// textsOf returns the elements of an array of strings, without its NULLs.
func textsOf(array vector.Datum) (texts []string, hasNulls bool, err error) {
	a, err := nested.PeekArray(array.S)
	if err != nil {
		return nil, false, sqlerr.New(sqlerr.DataCorrupted, "corrupt array value")
	}
	for i := range a.Len() {
		if !a.IsNull(i) {
			texts = append(texts, strings.Clone(a.Peek(i).S))
		}
	}
	return texts, len(texts) < a.Len(), nil
}

// arrayOf returns a text[].
func arrayOf(e *kernel.Env, texts []string) vector.Datum {
	var b nested.Builder
	e.StartArray(&b, vector.Bytes)
	for _, text := range texts {
		b.Append(vector.StringDatum(text))
	}
	return vector.StringDatum(string(b.AppendTo(nil)))
}
