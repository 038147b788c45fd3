package schema

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/types"
)

// ParamMode says in which direction a parameter passes a value. The values are the letters of
// pg_proc.proargmodes.
type ParamMode byte

// The modes of parameters. ParamTable is a column of RETURNS TABLE.
const (
	ParamIn       ParamMode = 'i'
	ParamOut      ParamMode = 'o'
	ParamInOut    ParamMode = 'b'
	ParamVariadic ParamMode = 'v'
	ParamTable    ParamMode = 't'
)

// IsInput reports whether the caller passes a value for the parameter.
func (m ParamMode) IsInput() bool { return m == ParamIn || m == ParamInOut || m == ParamVariadic }

// IsOutput reports whether the parameter is part of the result.
func (m ParamMode) IsOutput() bool { return m == ParamOut || m == ParamInOut || m == ParamTable }

// Param is a parameter of a function or procedure.
type Param struct {
	Name string // "" if it has none
	Mode ParamMode
	Type types.Type // an array type for ParamVariadic
	// Default is the normalized SQL text of the default, or "".
	Default string
}

// Function is the definition of a function, procedure or aggregate. Several FunctionObjects can have one
// name if the types of their input parameters differ.
type Function struct {
	Procedure bool
	Language  string // "sql" or "plpgsql", and "internal" for an aggregate
	Params    []Param
	// Result is the declared result, or the type of one row if ReturnsSet. It is record if there are
	// several output parameters, and void for a procedure without any.
	Result     types.Type
	ReturnsSet bool
	// Body is the source text. If Standard is set, it is "RETURN expression" or "BEGIN ATOMIC … END",
	// and Object.Depends lists the objects that it names.
	Body     string
	Standard bool
	// Volatility is 'i', 's' or 'v', and Parallel is 's', 'r' or 'u', as in pg_proc.
	Volatility, Parallel               byte
	Strict, SecurityDefiner, Leakproof bool
	Cost, Rows                         float32
	// Settings are the SET clauses, as "name=value".
	Settings []string
	// Aggregate is set for an aggregate, which has no Body.
	Aggregate *Aggregate
}

// Aggregate says how a user-defined aggregate is computed. Object.Depends lists its user-defined functions.
type Aggregate struct {
	State types.Type
	// Transition computes the next state from a state and the arguments. Final computes the result from
	// the last state, and is zero if that state is the result.
	Transition, Final SupportFunction
	// FinalExtra passes Final a NULL for each argument, from which a polymorphic result gets its type.
	FinalExtra bool
	// Initial is the text of the first state. Without HasInitial, the first state is NULL.
	HasInitial bool
	Initial    string
}

// SupportFunction is a function that an aggregate calls: a user-defined one by its ID, or a built-in one by its name.
type SupportFunction struct {
	ID      ObjectID
	Builtin string
}

// Inputs returns the parameters that a caller passes, in order.
func (f *Function) Inputs() []Param {
	return slices.DeleteFunc(slices.Clone(f.Params), func(p Param) bool { return !p.Mode.IsInput() })
}

// Outputs returns the parameters that make up the result, in order.
func (f *Function) Outputs() []Param {
	return slices.DeleteFunc(slices.Clone(f.Params), func(p Param) bool { return !p.Mode.IsOutput() })
}

// EachType calls visit with the type of each parameter, of the result and of an aggregate's state.
func (f *Function) EachType(visit func(*types.Type)) {
	for i := range f.Params {
		visit(&f.Params[i].Type)
	}
	visit(&f.Result)
	if f.Aggregate != nil {
		visit(&f.Aggregate.State)
	}
}

// Overload returns the text that tells o apart from other objects of its kind and name. It is
// empty unless o is a function.
func (o *Object) Overload() string {
	if o.Function == nil {
		return ""
	}
	var text strings.Builder
	text.WriteByte('(')
	for _, p := range o.Function.Params {
		if !p.Mode.IsInput() {
			continue
		}
		text.WriteString(strconv.Itoa(int(p.Type.ID)))
		if d := cmp.Or(p.Type.Domain, p.Type.Def); d != nil {
			text.WriteString(":" + strconv.FormatUint(uint64(d.OID), 10))
		}
		if p.Type.IsVector() {
			text.WriteByte('v')
		}
		text.WriteByte(',')
	}
	return text.String() + ")"
}

func (f *Function) clone() *Function {
	if f == nil {
		return nil
	}
	c := *f
	c.Params, c.Settings = slices.Clone(f.Params), slices.Clone(f.Settings)
	if f.Aggregate != nil {
		c.Aggregate = new(*f.Aggregate)
	}
	return &c
}

// needs calls need with the user-defined types of f.
func (f *Function) needs(need func(Dependency)) {
	if f == nil {
		return
	}
	f.EachType(func(t *types.Type) { needsOfColumns([]Column{{Type: *t}}, need) })
}

func (f *Function) flags() []*bool {
	return []*bool{&f.Procedure, &f.ReturnsSet, &f.Standard, &f.Strict, &f.SecurityDefiner, &f.Leakproof}
}
