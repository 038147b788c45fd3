package udf

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dejaq/fasti/executor/plpgsql"
	"github.com/dejaq/fasti/executor/sqlfunc"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// maxCached bounds each kind of entry in a routineCache.
const maxCached = 256

// routineCache keeps what a session has compiled for one view of the catalog.
type routineCache struct {
	view      *catalog.View
	functions map[schema.ObjectID][]*callee
	count     int // of callees
	casts     map[[2]types.Type]*expressions
	dynamic   map[dynamicKey][]Statement
	types     map[typeKey]types.Type
	// entered has the settings with which functions have run. Reusing them keeps the functions' plans valid.
	entered map[entry]settings.Snapshot
}

// routines returns the cache, which is emptied when a descriptor changes, because programs depend on
// the types and tables that their declarations name.
func (r *Runtime) routines() *routineCache {
	c := &r.cache
	view := r.session.View()
	if c.view == nil || c.view.Stamp().OfDescriptors() != view.Stamp().OfDescriptors() || c.view.DatabaseID() != view.DatabaseID() {
		r.plans.RemoveAll(quota.Program, quota.Function, quota.Dynamic)
		*c = routineCache{}
	}
	c.view = view
	return c
}

// callee is a function for one list of argument and result types.
type callee struct {
	function   routine.Function
	definition *schema.Function
	// args, results and relations are what the callee was made for.
	args, results []types.Type
	relations     []string
	// returnsRows says that the caller takes the fields of each result as columns.
	returnsRows  bool
	program      routine.Program // nil before the first call, and after its eviction
	programBytes int64
	kind         quota.Kind // of its statements
	calls        int        // that are running
	clauses      clauses
}

// findCallee returns the function with an ID, with its polymorphic types replaced by those of a call.
func (r *Runtime) findCallee(id schema.ObjectID, args, results []types.Type, relations []string) (*callee, error) {
	cache := r.routines()
	for _, c := range cache.functions[id] {
		if slices.EqualFunc(c.args, args, routine.SameType) && slices.EqualFunc(c.results, results, routine.SameType) && slices.Equal(c.relations, relations) {
			return c, nil
		}
	}
	o := cmp.Or(cache.view.ObjectByID(id), routine.BuiltinTrigger(id))
	if o == nil || o.Function == nil {
		return nil, sqlerr.New(sqlerr.UndefinedFunction, "function with OID %d does not exist", id)
	}
	c := &callee{definition: o.Function, args: args, results: results, relations: relations, kind: quota.Function}
	c.clauses = clausesOf(o.Function, o.Owner)
	c.describe(o.Name, cache.view)
	c.function.OID = uint32(id)
	if cache.count++; cache.functions == nil || cache.count > maxCached {
		r.plans.RemoveAll(quota.Program, quota.Function)
		cache.functions, cache.count = map[schema.ObjectID][]*callee{}, 1
	}
	cache.functions[id] = append(cache.functions[id], c)
	return c, nil
}

// describe fills in c.function from the definition and the types of the call.
func (c *callee) describe(name string, view *catalog.View) {
	d := c.definition
	f := routine.Function{
		Name: name, Body: d.Body, Result: view.LinkType(d.Result), ReturnsSet: d.ReturnsSet, IsProcedure: d.Procedure,
		IsTrigger: d.Result.ID == types.Trigger,
	}
	actual := c.results[0]
	if c.returnsRows = d.ReturnsSet && (d.Result.ID == types.Record || len(c.results) > 1); c.returnsRows {
		fields := make([]types.Field, len(c.results))
		for i, t := range c.results {
			fields[i].Type = t
		}
		actual = routine.RecordType(fields)
	}
	outputs := len(d.Outputs())
	var declared []string
	var fields []types.Field
	for _, p := range d.Params {
		param := routine.Param{Name: p.Name, Type: view.LinkType(p.Type), In: p.Mode.IsInput(), Out: p.Mode.IsOutput()}
		switch open := p.Type.ID.IsPolymorphic() || p.Type.ID == types.Record && p.Type.Def == nil; {
		case !open:
		case param.In && len(declared) < len(c.args):
			param.Type = c.args[len(declared)]
		case outputs == 1 && !d.Procedure:
			param.Type = actual
		case actual.Def != nil && len(fields) < len(actual.Def.Fields):
			param.Type = actual.Def.Fields[len(fields)].Type
		}
		if param.In {
			declared = append(declared, view.LinkType(p.Type).String())
		}
		if param.Out {
			fields = append(fields, types.Field{Name: p.Name, Type: param.Type})
		}
		f.Params = append(f.Params, param)
	}
	switch {
	case outputs > 1 || outputs == 1 && d.Procedure:
		f.Result = routine.RecordType(fields)
	case f.IsTrigger, d.Result.ID.IsPolymorphic(), d.Result.ID == types.Record && d.Result.Def == nil:
		f.Result = actual
	}
	f.Signature = lex.QuoteIdent(name) + "(" + strings.Join(declared, ",") + ")"
	c.function = f
}

// arguments spreads the input arguments of a call over all parameters.
func (c *callee) arguments(inputs []vector.Datum) ([]vector.Datum, error) {
	params := c.function.Params
	if len(inputs) == len(params) {
		return inputs, nil
	}
	args := make([]vector.Datum, len(params))
	for i, p := range params {
		args[i] = vector.NullDatum
		if p.In && len(inputs) == 0 {
			return nil, sqlerr.New(sqlerr.InternalError, "too few arguments for %s", c.function.Signature)
		}
		if p.In {
			args[i], inputs = inputs[0], inputs[1:]
		}
	}
	return args, nil
}

// load returns the program, which it compiles unless it is cached.
func (c *callee) load(f *Frame) (routine.Program, error) {
	if c.program != nil {
		return c.program, nil
	}
	program, err := c.compile(f)
	if err != nil {
		return nil, withoutPosition(err)
	}
	// The program is measured before it runs, because its statements then refer to the whole session.
	c.program, c.programBytes = program, quota.SizeOf(program)
	if plans := f.r.plans; c.kind == quota.Function {
		plans.Add(quota.Program, c, c.programBytes, func() {
			c.program = nil
			plans.RemoveAll(quota.Function) // cached statements refer to their programs
		})
	}
	return program, nil
}

func (c *callee) compile(f *Frame) (routine.Program, error) {
	if c.definition.Language == "sql" {
		body, err := parse.FunctionBody(c.definition.Body, c.definition.Standard)
		if err != nil {
			return nil, err
		}
		return sqlfunc.Compile(&c.function, body), nil
	}
	if c.kind == quota.Block {
		return plpgsql.Compile(f, &c.function)
	}
	return plpgsql.CompileShared(f, &c.function, f.r.session.Bodies())
}
