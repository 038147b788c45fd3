package schema

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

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

// Function is the definition of a function or procedure. Several FunctionObjects can have one
// name if the types of their input parameters differ.
type Function struct {
	Procedure bool
	Language  string // "sql" or "plpgsql"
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
}

// Inputs returns the parameters that a caller passes, in order.
func (f *Function) Inputs() []Param {
	return slices.DeleteFunc(slices.Clone(f.Params), func(p Param) bool { return !p.Mode.IsInput() })
}

// Outputs returns the parameters that make up the result, in order.
func (f *Function) Outputs() []Param {
	return slices.DeleteFunc(slices.Clone(f.Params), func(p Param) bool { return !p.Mode.IsOutput() })
}

// EachType calls visit with the type of each parameter and of the result.
func (f *Function) EachType(visit func(*types.Type)) {
	for i := range f.Params {
		visit(&f.Params[i].Type)
	}
	visit(&f.Result)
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
	return &c
}

// needs calls need with the user-defined types of f.
func (f *Function) needs(need func(Dependency)) {
	if f == nil {
		return
	}
	f.EachType(func(t *types.Type) { needsOfColumns([]Column{{Type: *t}}, need) })
}

// The fields that functions add to the stored records.
const (
	objectFunction = 95 // message
	checkDepends   = 95 // message, repeated
	indexDepends   = 95 // message, repeated

	functionFlags      = 1  // varint: bits in the order of Function.flags
	functionLanguage   = 2  // string
	functionParam      = 3  // message, repeated: a column with a name, a type, a default and paramMode
	functionResult     = 4  // message: a column with a type
	functionBody       = 5  // string
	functionVolatility = 6  // varint
	functionParallel   = 7  // varint
	functionCost       = 8  // varint: the bits of a float32
	functionRows       = 9  // varint: the bits of a float32
	functionSetting    = 10 // string, repeated

	paramMode = 95 // varint
)

func (f *Function) flags() []*bool {
	return []*bool{&f.Procedure, &f.ReturnsSet, &f.Standard, &f.Strict, &f.SecurityDefiner, &f.Leakproof}
}

func appendFunction(b []byte, f *Function) []byte {
	var flags uint64
	for i, set := range f.flags() {
		if *set {
			flags |= 1 << i
		}
	}
	b = appendUint(b, functionFlags, flags)
	b = appendString(b, functionLanguage, f.Language)
	for _, p := range f.Params {
		column := appendColumn(nil, &Column{Name: p.Name, Type: p.Type, Default: p.Default})
		b = appendMessage(b, functionParam, appendUint(column, paramMode, uint64(p.Mode)))
	}
	b = appendMessage(b, functionResult, appendColumn(nil, &Column{Type: f.Result}))
	b = appendString(b, functionBody, f.Body)
	b = appendUint(b, functionVolatility, uint64(f.Volatility))
	b = appendUint(b, functionParallel, uint64(f.Parallel))
	b = appendUint(b, functionCost, uint64(math.Float32bits(f.Cost)))
	b = appendUint(b, functionRows, uint64(math.Float32bits(f.Rows)))
	return appendStrings(b, functionSetting, f.Settings)
}

func (f *Function) field(num protowire.Number, x field) error {
	switch num {
	case functionFlags:
		for i, flag := range f.flags() {
			*flag = x.num>>i&1 == 1
		}
	case functionLanguage:
		return setString(&f.Language, x)
	case functionParam:
		p, err := decodeParam(x)
		f.Params = append(f.Params, p)
		return err
	case functionResult:
		c, err := decodeColumn(x)
		f.Result = c.Type
		return err
	case functionBody:
		return setString(&f.Body, x)
	case functionVolatility:
		return setUint(&f.Volatility, x)
	case functionParallel:
		return setUint(&f.Parallel, x)
	case functionCost:
		f.Cost = math.Float32frombits(uint32(x.num))
	case functionRows:
		f.Rows = math.Float32frombits(uint32(x.num))
	case functionSetting:
		return addString(&f.Settings, x)
	default: // a field of a later release
	}
	return nil
}

func decodeParam(x field) (Param, error) {
	c, err := decodeColumn(x)
	if err != nil {
		return Param{}, err
	}
	p := Param{Name: c.Name, Type: c.Type, Default: c.Default}
	err = x.message(func(num protowire.Number, x field) error {
		if num == paramMode {
			return setUint(&p.Mode, x)
		}
		return nil
	})
	return p, err
}
