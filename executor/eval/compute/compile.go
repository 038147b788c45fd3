package compute

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/builtin"
	"github.com/dejaq/fasti/executor/eval/builtin/array"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Compile returns the program of expressions over columns of the types in. It
// folds calls of immutable functions over constants; one that fails is left to
// fail when a row asks for it. It returns XX000 for an ID without a kernel. A program of
// thousands of nodes is compiled by its first run, which returns that error then.
func Compile(exprs []expr.Expr, in []types.Type) (*Program, error) {
	return compile(source{exprs: exprs, in: in})
}

// CompileFilter returns the program whose Filter keeps the rows on which every
// condition is TRUE. Conditions that cannot fail and are cheap come first, the
// others run in the given order, each on the rows that those before have kept. Without
// conditions it keeps all.
func CompileFilter(conds []expr.Expr, in []types.Type) (*Program, error) {
	if len(conds) == 0 {
		conds = []expr.Expr{expr.Const{Value: vector.BoolDatum(true), T: expr.Bool}}
	}
	return compile(source{exprs: conds, in: in, filter: true})
}

// source is what a program is compiled from.
type source struct {
	exprs  []expr.Expr
	in     []types.Type
	filter bool // they are the conditions of CompileFilter
}

// checkNodes is after how many nodes a compiler asks whether to go on: some milliseconds.
const checkNodes = 2048

var errLong = errors.New("compute: long program")

// compile leaves a long program to its first run, which has a statement that can be cancelled.
func compile(s source) (*Program, error) {
	p, err := s.compile(func() error { return errLong })
	if errors.Is(err, errLong) {
		return &Program{source: &source{slices.Clone(s.exprs), slices.Clone(s.in), s.filter}}, nil
	}
	return p, err
}

// compileNow is the Compiler of kernels, which may run without a statement.
func compileNow(e expr.Expr, in []types.Type) (kernel.Subprogram, error) {
	s := source{exprs: []expr.Expr{e}, in: in}
	p, err := s.compile(func() error { return nil })
	return subprogram{p}, err
}

// subprogram is a program of one expression that a kernel runs.
type subprogram struct{ p *Program }

func (s subprogram) Eval(caller *kernel.Env, b *vector.Batch) (*vector.Vector, error) {
	p := s.p
	p.env.Attach(caller.Q)
	p.env.Values = caller.Values
	if err := p.run(caller.Q, b, false); err != nil {
		return nil, err
	}
	return p.regs[p.outs[0]].flatten(p.batch, p.rows), nil
}

// ready compiles what has been left to the first run.
func (p *Program) ready(q *op.Context) error {
	if p.source == nil {
		return nil
	}
	made, err := p.source.compile(q.Check)
	if err == nil {
		made.fed, made.defersErrors = p.fed, p.defersErrors
		*p = *made
	}
	return err
}

// compile returns the program, or the first error of check.
func (s *source) compile(check func() error) (_ *Program, err error) {
	c := newCompiler(s.in)
	if c.check = check; s.filter {
		c.outs = make([]*val, 1)
		c.outs[0], err = c.and(flatten(s.exprs), c.root, isTrue)
	} else {
		c.outs = make([]*val, len(s.exprs))
		for i := 0; i < len(s.exprs) && err == nil; i++ {
			c.outs[i], err = c.compile(s.exprs[i], c.root)
		}
	}
	if err != nil {
		return nil, err
	}
	return c.finish()
}

// flatten takes the operands of conjunctions out of them.
func flatten(conds []expr.Expr) []expr.Expr {
	var flat []expr.Expr
	for _, e := range conds {
		if a, ok := e.(expr.And); ok {
			flat = append(flat, flatten(a.Args)...)
			continue
		}
		flat = append(flat, e)
	}
	return flat
}

// val is a value of the program while it is compiled: what one step computes, a
// column or a constant.
type val struct {
	typ   types.Type
	kind  vector.Kind
	konst *vector.Datum // a constant
	id    int           // names it in keys, from 1 on; 0 until one asks
	reg   int           // register, set by allocate; of columns and constants at once
	last  int           // the last step that reads the register
	from  *cstep
}

// cstep is a step while it is compiled.
type cstep struct {
	step
	args []*val
	out  *val // nil of narrow
	// shares says that out may lie in memory of the arguments.
	shares bool
}

// scope is a set of rows in which values are valid.
type scope struct {
	parent *scope
	set    int
	root   *scope         // nil in the root itself
	known  map[string]any // value numbering: *val of calls, *scope of narrows
}

type compiler struct {
	in      []types.Type
	root    *scope
	steps   []*cstep
	sets    int
	cols    []*val // by input column; nil until an expression reads it
	consts  []*val
	outs    []*val
	regs    int  // columns and constants
	effects bool // some call does more than give a value
	draws   bool // some call moves a sequence
	recalls bool // some call asks where one stands
	writes  bool // some call is of a volatile user-defined function
	operand *val // of the nearest function.Let, nil outside
	ids     int  // given so far
	defs    map[*types.Def]int
	folder  *runner // nil before fold
	check   func() error
	nodes   int // counted by tick
}

func newCompiler(in []types.Type) *compiler {
	return &compiler{in: in, root: &scope{known: map[string]any{}}, sets: 1, cols: make([]*val, len(in)), regs: len(in)}
}

// tick counts a node, and asks now and then whether to go on.
func (c *compiler) tick() error {
	if c.nodes++; c.nodes%checkNodes != 0 {
		return nil
	}
	return c.check()
}

// nearScopes is how far find looks. Each WHEN of a CASE lies in the scope of the one before: to ask all would take
// time by the square of their number. What is not found is computed again.
const nearScopes = 32

// find looks a key up in s and the scopes around it, where values are valid too: the nearest ones, and the root.
func (s *scope) find(key string) any {
	for at, n := s, 0; at != nil; n++ {
		if x := at.known[key]; x != nil {
			if n > nearScopes/2 {
				s.known[key] = x // near for those to come
			}
			return x
		}
		if n < nearScopes {
			at = at.parent
		} else {
			at = at.root
		}
	}
	return nil
}

// id returns the number that names v in keys.
func (c *compiler) id(v *val) int {
	if v.id == 0 {
		c.ids++
		v.id = c.ids
	}
	return v.id
}

// keyBytes is the size up to which a key is put together on the stack.
const keyBytes = 96

// key names an operation over values; equal keys in one scope are one value.
func (c *compiler) key(name string, t types.Type, args ...*val) string {
	var buf [keyBytes]byte
	b := c.appendType(append(append(buf[:0], name...), 0), t)
	for _, a := range args {
		b = binary.AppendUvarint(b, uint64(c.id(a)))
	}
	return string(b)
}

// appendType names a type in a key; definitions by the order in which they came.
func (c *compiler) appendType(b []byte, t types.Type) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(t.ID))
	b = binary.AppendVarint(b, int64(t.Mod))
	if t.Def == nil {
		return append(b, 0)
	}
	n, ok := c.defs[t.Def]
	if !ok {
		if c.defs == nil {
			c.defs = map[*types.Def]int{}
		}
		n = len(c.defs) + 1
		c.defs[t.Def] = n
	}
	return binary.AppendUvarint(b, uint64(n))
}

// constant returns the value of a constant.
func (c *compiler) constant(d vector.Datum, t types.Type) *val {
	var buf [keyBytes]byte
	b := c.appendType(append(buf[:0], "const\x00"...), t.Plain())
	b = binary.BigEndian.AppendUint64(b, uint64(d.I))
	b = binary.BigEndian.AppendUint64(b, math.Float64bits(d.F))
	b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, d.W[0]), d.W[1])
	null := byte(0)
	if d.Null {
		null = 1
	}
	key := string(append(append(b, null), d.S...))
	if v, ok := c.root.known[key].(*val); ok {
		return v
	}
	v := &val{typ: t, kind: vector.KindOf(t), konst: &d, reg: c.regs}
	c.regs++
	c.consts = append(c.consts, v)
	c.root.known[key] = v
	return v
}

// compile returns the value of e for the rows of s.
func (c *compiler) compile(e expr.Expr, s *scope) (*val, error) {
	if err := c.tick(); err != nil {
		return nil, err
	}
	switch e := e.(type) {
	case expr.Column:
		if e.Index < 0 || e.Index >= len(c.cols) {
			return nil, sqlerr.New(sqlerr.InternalError, "column %d of %d", e.Index, len(c.cols))
		}
		if c.cols[e.Index] == nil {
			t := c.in[e.Index]
			c.cols[e.Index] = &val{typ: t, kind: vector.KindOf(t), reg: e.Index}
		}
		return c.cols[e.Index], nil
	case expr.Const:
		return c.constant(e.Value, e.T), nil
	case expr.Param:
		key := c.key("param"+strconv.Itoa(e.N), e.T)
		if v, ok := c.root.known[key].(*val); ok {
			return v, nil
		}
		v := c.emit(&cstep{step: step{kind: stepParam, name: "param", param: e.N - 1}}, e.T)
		c.root.known[key] = v
		return v, nil
	case expr.Call:
		return c.call(e, s)
	case expr.And:
		return c.and(e.Args, s, notFalse)
	case expr.Or:
		return c.or(e.Args, s)
	case expr.Not:
		return c.unary(e.X, s, "not", kernelNot, true)
	case expr.IsNull:
		if e.Not {
			return c.unary(e.X, s, "is not null", kernelNotNull, false)
		}
		return c.unary(e.X, s, "is null", kernelIsNull, false)
	case expr.IsTruth:
		return c.isTruth(e, s)
	case expr.Distinct:
		return c.distinct(e, s)
	case expr.In:
		return c.inList(e, s)
	case expr.Case:
		return c.case_(e, s)
	case expr.Coalesce:
		return c.coalesce(e, s)
	case expr.Extreme:
		return c.extreme(e, s)
	}
	return nil, sqlerr.New(sqlerr.InternalError, "expression %T has no program", e)
}

// emit appends a step that computes a value of type t.
func (c *compiler) emit(st *cstep, t types.Type) *val {
	v := &val{typ: t, kind: vector.KindOf(t), from: st, last: -1}
	st.out = v
	st.outKind = v.kind
	c.steps = append(c.steps, st)
	return v
}

// call compiles a function call.
func (c *compiler) call(e expr.Call, s *scope) (*val, error) {
	sig := function.ByID(e.Func)
	entry, ok := builtin.Lookup(e.Func)
	if sig == nil || !ok {
		return nil, noKernel(e.Func)
	}
	switch {
	case e.Func == function.Let:
		return c.let(e, s)
	case e.Func == function.Operand && c.operand != nil:
		return c.operand, nil
	case e.Func == function.AnyElement:
		// The kernel evaluates the condition, once for each element.
		entry = array.AnyElement(e.Args[0])
		e.Args = []expr.Expr{expr.Const{Value: vector.BoolDatum(true), T: expr.Bool}, e.Args[1], e.Args[2]}
	}
	var as []types.Type // nil for the types of args
	args := make([]*val, len(e.Args))
	for i, x := range e.Args {
		v, err := c.compile(x, s)
		if err != nil {
			return nil, err
		}
		args[i] = v
		if t, want := x.Type(), sig.Arg(i); (want == function.Any || want.IsPolymorphic()) && t.ID != v.typ.ID && v.kind == vector.KindOf(t) {
			// A cast that changes no byte has left the value its type, but to_json(x::float8)
			// writes a float8.
			if as == nil {
				as = make([]types.Type, len(e.Args))
			}
			as[i] = t
		}
	}
	if sig.Kind == function.Cast && e.T.Mod >= 0 && sig.Args[0] != e.T.ID && !bitsOfInteger(sig) {
		return c.castModifier(sig, e, args, s)
	}
	return c.applyAs(sig, entry, e.T, args, as, s, e.Pos)
}

// let compiles function.Let.
func (c *compiler) let(e expr.Call, s *scope) (*val, error) {
	v, err := c.compile(e.Args[1], s)
	if err != nil {
		return nil, err
	}
	around := c.operand
	defer func() { c.operand = around }()
	c.operand = v
	return c.compile(e.Args[0], s)
}

func noKernel(id function.ID) error {
	return sqlerr.New(sqlerr.InternalError, "function %s has no kernel", id)
}

// castModifier splits a cast to another type with a modifier: first to the plain
// type, then its modifier.
func (c *compiler) castModifier(sig *function.Signature, e expr.Call, args []*val, s *scope) (*val, error) {
	plain := types.Of(e.T.ID)
	first, ok := function.CastFor(sig.Args[0], plain.ID, function.Explicit)
	name := "cast"
	if sig.Name == "assign" {
		name = "assign"
	}
	id := function.MakeID(name, []types.ID{plain.ID, plain.ID}, false)
	second := function.ByID(id)
	if !ok || second == nil {
		return nil, sqlerr.New(sqlerr.InternalError, "cast %s to %s has no kernel", sig.ID, e.T)
	}
	f, _ := builtin.Lookup(first.ID)
	v, err := c.apply(first, f, plain, args, s, e.Pos)
	if err != nil {
		return nil, err
	}
	g, _ := builtin.Lookup(second.ID)
	return c.apply(second, g, e.T, []*val{v}, s, e.Pos)
}

// apply returns the value of a signature over values.
func (c *compiler) apply(sig *function.Signature, entry kernel.Entry, t types.Type, args []*val, s *scope, pos int) (*val, error) {
	return c.applyAs(sig, entry, t, args, nil, s, pos)
}

// applyAs is apply for arguments of which some are taken for values of another type: those
// that as names.
func (c *compiler) applyAs(sig *function.Signature, entry kernel.Entry, t types.Type, args []*val, as []types.Type, s *scope, pos int) (*val, error) {
	if entry.Same && (sig.Kind != function.Cast || t.Mod < 0) {
		return args[0], nil
	}
	for i, a := range args {
		if want := sig.Arg(i); want != function.Any && want != types.Unknown && !want.IsPolymorphic() {
			fitted, err := c.fit(a, types.Of(want), string(sig.ID))
			if err != nil {
				return nil, err
			}
			args[i] = fitted
		}
	}
	for i, conv := range entry.Before {
		if conv != nil && i < len(args) {
			args[i] = c.convert(conv, args[i])
		}
	}
	site := kernel.Site{Sig: sig, Type: t, Compile: compileNow, Args: make([]types.Type, len(args))}
	constant := true
	for i, a := range args {
		site.Args[i] = a.typ
		constant = constant && a.konst != nil
	}
	key := c.key(string(sig.ID), t, args...)
	for i, other := range as {
		if other.ID != types.Invalid {
			site.Args[i] = other
		}
		key = string(c.appendType([]byte(key), other))
	}
	if sig.Volatility != function.Volatile {
		if v, ok := s.find(key).(*val); ok {
			return v, nil
		}
	}
	st := &cstep{args: args, shares: entry.Alias}
	st.kind, st.name, st.pos = stepCall, string(sig.ID), pos
	st.kernel, st.strict, st.rowwise, st.alias = entry.Kernel, sig.Strict, entry.Rows, entry.Alias
	st.perRow = sig.Volatility == function.Volatile
	c.effects = c.effects || st.perRow && !sig.Total
	if sig.Routine != 0 {
		// Its errors have a context instead of a position, and even a stable one may send notices.
		st.pos, c.effects, c.writes = 0, true, c.writes || st.perRow
	}
	c.draws = c.draws || sig.Name == "fasti_nextval" || sig.Name == "fasti_setval"
	c.recalls = c.recalls || sig.Name == "fasti_currval" || sig.Name == "fasti_lastval"
	st.perValue = entry.PerValue && len(args) > 0
	for _, a := range args[min(1, len(args)):] {
		st.perValue = st.perValue && (a.konst != nil || a.from != nil && a.from.kind == stepParam)
	}
	if entry.Bind != nil {
		st.kernel = entry.Bind(site)
	}
	if entry.Scaled != nil {
		st.scaled = entry.Scaled(site)
	}
	if constant && sig.Volatility == function.Immutable {
		if d, ok := c.fold(st, t); ok {
			v := c.constant(d, t)
			s.known[key] = v
			return v, nil
		}
	}
	at := s
	if sig.Total && !entry.Rows && sig.Volatility != function.Volatile && c.everywhere(args) {
		at = c.root // free: computed for all rows, once
	}
	st.set = at.set
	v := c.emit(st, t)
	at.known[key] = v
	return v, nil
}

// fit returns v for a place of type t: a NULL takes any type; another value has
// the kind already, or the binder has left out a cast.
func (c *compiler) fit(v *val, t types.Type, where string) (*val, error) {
	switch {
	case v.kind == vector.KindOf(t):
		return v, nil
	case v.konst != nil && v.konst.Null:
		return c.constant(vector.NullDatum, t), nil
	}
	return nil, sqlerr.New(sqlerr.InternalError, "%s in the place of %s of %s", v.typ, t, where)
}

// everywhere reports whether the values are computed for all rows.
func (c *compiler) everywhere(args []*val) bool {
	return !slices.ContainsFunc(args, func(a *val) bool { return a.from != nil && a.from.set != 0 })
}

// convert applies a conversion to a value whose kind is not there yet.
func (c *compiler) convert(conv *kernel.Conversion, v *val) *val {
	t := types.Of(conv.To)
	if v.konst != nil && v.konst.Null {
		return c.constant(vector.NullDatum, t)
	}
	key := c.key(conv.Name, t, v)
	st := &cstep{args: []*val{v}}
	st.kind, st.name, st.kernel, st.strict = stepCall, conv.Name, conv.Kernel, true
	if v.konst != nil && !conv.Stable {
		if d, ok := c.fold(st, t); ok {
			return c.constant(d, t)
		}
	}
	at := c.root
	if v.from != nil && v.from.set != 0 {
		// Valid wherever v is; found again only from the root.
		st.set = v.from.set
		return c.emit(st, t)
	}
	if known, ok := at.known[key].(*val); ok {
		return known
	}
	w := c.emit(st, t)
	at.known[key] = w
	return w
}

// fold runs a call over constants; ok is false when it fails.
func (c *compiler) fold(st *cstep, t types.Type) (d vector.Datum, ok bool) {
	argv := make([]*vector.Vector, len(st.args))
	for i, a := range st.args {
		argv[i] = vector.ConstOf(a.kind, *a.konst, 1)
	}
	s := st.step
	s.outKind = vector.KindOf(t)
	out := register{built: new(built)}
	if c.folder == nil {
		c.folder = new(runner)
		c.folder.UseSettings(value.Default())
	}
	c.folder.Text = kernel.TextBudget{Limit: foldMax, CanSplit: true}
	if err := c.folder.call(&s, &out, argv, vector.Rows{N: 1}); err != nil {
		return d, false
	}
	return vector.At(&out.v, 0), true
}

// unary compiles a bulk operation that cannot fail over any value.
func (c *compiler) unary(x expr.Expr, s *scope, name string, k kernel.Func, strict bool) (*val, error) {
	v, err := c.compile(x, s)
	if err != nil {
		return nil, err
	}
	return c.plain(name, k, expr.Bool, strict, s, v), nil
}

// plain returns the value of a bulk kernel that no signature has, is total and
// depends on nothing but its arguments.
func (c *compiler) plain(name string, k kernel.Func, t types.Type, strict bool, s *scope, args ...*val) *val {
	key := c.key(name, t, args...)
	if v, ok := s.find(key).(*val); ok {
		return v
	}
	st := &cstep{args: args}
	st.kind, st.name, st.kernel, st.strict = stepCall, name, k, strict
	constant := true
	for _, a := range args {
		constant = constant && a.konst != nil
	}
	if constant {
		if d, ok := c.fold(st, t); ok {
			v := c.constant(d, t)
			s.known[key] = v
			return v
		}
	}
	at := s
	if c.everywhere(args) {
		at = c.root
	}
	st.set = at.set
	v := c.emit(st, t)
	at.known[key] = v
	return v
}

// narrow returns the scope of the rows of s on which t holds for v.
func (c *compiler) narrow(s *scope, v *val, t truth) *scope {
	if v.konst != nil {
		d := vector.ConstOf(v.kind, *v.konst, 1)
		if v.kind == vector.Bool || t >= isNull {
			if holds(d, 0, t) {
				return s
			}
		}
	}
	key := c.key(fmt.Sprint("narrow", t), expr.Bool, v)
	if n, ok := s.known[key].(*scope); ok {
		return n
	}
	n := &scope{parent: s, root: c.root, set: c.sets, known: map[string]any{}}
	c.sets++
	st := &cstep{args: []*val{v}}
	st.kind, st.name, st.set, st.truth = stepNarrow, "narrow "+truthNames[t], s.set, t
	st.step.out = n.set
	c.steps = append(c.steps, st)
	s.known[key] = n
	return n
}

// branch is one operand of a merge.
type branch struct {
	scope *scope
	v     *val
}

// merge returns the value that has on the rows of each branch that branch's.
func (c *compiler) merge(s *scope, t types.Type, branches []branch) (*val, error) {
	for i, b := range branches {
		v, err := c.fit(b.v, t, "a branch")
		if err != nil {
			return nil, err
		}
		branches[i].v = v
	}
	if len(branches) == 1 && branches[0].scope == s {
		return branches[0].v, nil
	}
	st := &cstep{shares: true}
	st.kind, st.name, st.set = stepMerge, "merge", s.set
	for _, b := range branches {
		st.args = append(st.args, b.v)
		st.sets = append(st.sets, b.scope.set)
	}
	return c.emit(st, t), nil
}

// bitsOfInteger reports whether a cast makes bits of an integer: it needs the
// modifier to know which.
func bitsOfInteger(s *function.Signature) bool {
	return s.Kind == function.Cast && s.Result.Elem() == types.Bit && (s.Args[0].Elem() == types.Int4 || s.Args[0].Elem() == types.Int8)
}
