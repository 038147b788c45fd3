package udf

import (
	"errors"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// dynamicKey identifies the text of an EXECUTE, whose plans a session keeps as well.
type dynamicKey struct {
	text   string
	params routine.Positional
}

// maxDynamicText is the longest text of an EXECUTE whose plans are kept.
const maxDynamicText = 8 << 10

// parse returns the statements of st. prefix is put before the text.
func (f *Frame) parse(st *routine.Statement, prefix string) ([]Statement, error) {
	if list, ok := st.Cache.([]Statement); ok {
		return list, nil
	}
	text := prefix + st.Text
	params, positional := st.Scope.(routine.Positional)
	key, cache := dynamicKey{text, params}, f.r.routines()
	shared := (positional || st.Scope == nil) && st.Tree == nil && f.relations == nil && len(text) <= maxDynamicText
	if list := cache.dynamic[key]; shared && list != nil {
		st.Cache = list
		return list, nil
	}
	parsed := []parse.Statement{{AST: st.Tree}}
	if st.Tree == nil {
		var err error
		if parsed, err = parse.Parse(text, f.r.session.ParseOptions()); err != nil {
			return nil, err
		}
	}
	kind := f.kind
	if shared {
		kind = quota.Dynamic
	} else if positional || st.Scope == nil {
		kind = quota.NotCached // st does not outlast this run
	}
	list, bytes := make([]Statement, len(parsed)), int64(0)
	for i, p := range parsed {
		list[i] = f.r.session.NewStatement(text, st.Number+i, p.AST, kind)
		bytes += list[i].TreeSize()
	}
	if st.Cache = list; shared {
		if cache.dynamic == nil || len(cache.dynamic) >= maxCached {
			f.r.plans.RemoveAll(quota.Dynamic)
			cache.dynamic = map[dynamicKey][]Statement{}
		}
		cache.dynamic[key] = list
		f.r.plans.Add(kind, key, bytes+int64(len(text)), func() { delete(cache.dynamic, key) })
	} else if kind != quota.NotCached && st.Tree == nil { // a given tree is charged with its program
		f.r.plans.Add(kind, st, bytes+int64(len(text)), func() { st.Cache = nil })
	}
	return list, nil
}

// Run implements routine.Runtime.
func (f *Frame) Run(st *routine.Statement, vars []routine.Value, limit int64, each routine.RowFunc) (routine.Result, error) {
	return f.run(st, "", vars, limit, each)
}

func (f *Frame) run(st *routine.Statement, prefix string, vars []routine.Value, limit int64, each routine.RowFunc) (result routine.Result, err error) {
	// The errors of each belong to the interpreter's own statements, and get no context here.
	var callerErr error
	var deliver routine.RowFunc
	if each != nil {
		deliver = func(columns []types.Field, row []vector.Datum) (more bool, err error) {
			more, callerErr = each(columns, row)
			return more, callerErr
		}
	}
	outer, err := f.r.stack.enter(f.r)
	if err != nil {
		return result, err
	}
	defer f.r.stack.leave(outer)
	list, err := f.parse(st, prefix)
	f.r.stack.holdStatements(st, list, vars)
	for i := 0; err == nil && i < len(list); i++ {
		v := Variables{st.Scope, vars, f.relations}
		if i < len(list)-1 {
			result, err = list[i].Run(f, v, 0, nil)
		} else {
			result, err = list[i].Run(f, v, limit, deliver)
		}
	}
	switch {
	case callerErr != nil:
		return result, callerErr
	case err != nil:
		return result, f.statementError(err, st, prefix)
	}
	return result, nil
}

// statementError gives the error of a statement the form in which the function sees it.
func (f *Frame) statementError(err error, st *routine.Statement, prefix string) error {
	err = f.r.session.DetachError(f.ctx, err)
	switch {
	case f.rules.IsSQL:
		return err
	case prefix != "":
		return routine.AddContext(err, "SQL expression \"%s\"", st.Text)
	}
	return routine.AddContext(err, "SQL statement \"%s\"", st.Text)
}

func withoutPosition(err error) error {
	var e *sqlerr.Error
	if !errors.As(err, &e) {
		return err
	}
	c := *e
	c.Pos = 0
	return &c
}

// OpenCursor implements routine.Runtime.
func (f *Frame) OpenCursor(name string, scroll bool, st *routine.Statement, vars []routine.Value) (string, error) {
	outer, err := f.r.stack.enter(f.r)
	if err != nil {
		return "", err
	}
	defer f.r.stack.leave(outer)
	list, err := f.parse(st, "")
	f.r.stack.holdStatements(st, list, vars)
	if err != nil {
		return "", f.statementError(err, st, "")
	}
	if len(list) != 1 {
		return "", sqlerr.New(sqlerr.InvalidCursorDefinition, "cannot open multi-query plan as cursor")
	}
	if err := list[0].CheckCursor(); err != nil {
		return "", err
	}
	if name, err = list[0].OpenCursor(f, Variables{st.Scope, vars, f.relations}, name, scroll); err != nil {
		return "", f.statementError(err, st, "")
	}
	return name, nil
}
