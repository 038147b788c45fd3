package syscat

import (
	"errors"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/parse"
	"github.com/dejaq/fasti/sql/value"
)

// inputError returns the error with which the type of a name refuses a text, or nil if it takes it.
func (r *Reader) inputError(text, typeName string) (refusal *sqlerr.Error, err error) {
	written, err := parse.Type(typeName)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	options := r.storedOptions()
	options.SearchPath, options.User = r.q.Session.SearchPath, r.q.Session.User
	t, err := resolve.New(options).LookupType(written, nil)
	if err != nil {
		return nil, resolve.WithoutPosition(err)
	}
	if t.Domain != nil || t.IsPseudo() {
		return nil, sqlerr.NotSupported("checking the input of a domain or a pseudo-type")
	}
	if _, err = value.Parse(t, text, r.q.Values); sqlerr.IsInputError(err) && errors.As(err, &refusal) {
		return refusal, nil
	}
	return nil, err
}

// isInputOf is pg_input_is_valid for a type name that is computed.
func (c *call) isInputOf() (vector.Datum, error) {
	refusal, err := c.inputError(c.text(0), c.text(1))
	return vector.BoolDatum(refusal == nil), err
}

// inputErrorInfo is pg_input_error_info. Valid input gives a row of NULLs.
func (r *Reader) inputErrorInfo(q *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
	refusal, err := r.with(q).inputError(args[0].S, args[1].S)
	if err != nil {
		return err
	}
	row := []vector.Datum{vector.NullDatum, vector.NullDatum, vector.NullDatum, vector.NullDatum}
	if refusal != nil {
		for i, text := range []string{refusal.Message, refusal.Detail, refusal.Hint, refusal.Code} {
			if text != "" {
				row[i] = vector.StringDatum(text)
			}
		}
	}
	return add(row)
}
