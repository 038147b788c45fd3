package function

import (
	"slices"

	"github.com/dejaq/fasti/meta/types"
)

// Overload is a user-defined function as a candidate for a call.
type Overload struct {
	// Params are the types of the parameters that a call supplies, and Names are their names.
	Params []types.Type
	Names  []string
	// Defaults is the number of trailing parameters that a call may leave out.
	Defaults int
	// Variadic says that the last parameter is an array that collects the remaining arguments.
	Variadic bool
	// Rank is the position of the function's schema in the search path.
	Rank int
}

// Call is a call that ChooseOverload resolves.
type Call struct {
	Name  string
	Args  []types.Type
	Names []string // "" for a positional argument
	// Variadic says that the keyword VARIADIC precedes the last argument.
	Variadic bool
	// BuiltinRank is the position of pg_catalog in the search path, or -1 to ignore the built-ins.
	BuiltinRank int
}

// Match says how the arguments of a call fit an Overload.
type Match struct {
	// Index is the position of the overload in the list that was given.
	Index int
	// Params has, for each argument, the position of its parameter, and Types has the declared type.
	Params []int
	Types  []types.Type
	// Expanded says that the arguments of the last parameter are the elements of its array.
	Expanded bool
}

// ChooseOverload picks the best function for a call among the overloads and the built-in functions
// of its name (manual 10.3). It returns nil if a built-in function wins, or if no overload fits.
func ChooseOverload(call Call, overloads []Overload) (*Match, error) {
	in := plain(call.Args)
	var matches []*Match
	for i := range overloads {
		if m := overloads[i].match(call); m != nil {
			m.Index = i
			matches = append(matches, m)
		}
	}
	// Candidates for overloads get a Signature of their own, by which the winner is recognized.
	var all []candidate
	matchOf := map[*Signature]*Match{}
	builtins := builtinCandidates(call)
	for _, m := range matches {
		c := candidate{sig: &Signature{}}
		for _, t := range m.Types {
			c.args = append(c.args, t.ID)
		}
		sameArgs := func(b candidate) bool { return slices.Equal(b.args, c.args) }
		if slices.ContainsFunc(matches, func(other *Match) bool { return other.hides(m, overloads) }) ||
			call.BuiltinRank < overloads[m.Index].Rank && slices.ContainsFunc(builtins, sameArgs) {
			continue
		}
		builtins = slices.DeleteFunc(builtins, sameArgs)
		all, matchOf[c.sig] = append(all, c), m
	}
	all = append(all, builtins...)

	fits := slices.DeleteFunc(slices.Clone(all), func(c candidate) bool { return !c.exact(in) })
	if len(fits) == 0 {
		fits = coercible(in, all)
	}
	if len(fits) > 1 {
		fits = choose(in, fits)
	}
	switch {
	case !slices.ContainsFunc(fits, func(c candidate) bool { return matchOf[c.sig] != nil }):
		return nil, nil
	case len(fits) > 1:
		return nil, notUnique("function", callText(call.Name, in, call.Names))
	}
	return matchOf[fits[0].sig], nil
}

// builtinCandidates returns the built-in functions that compete for a call. Few of them have named
// parameters, so they do not compete for a call with names.
func builtinCandidates(call Call) []candidate {
	if call.BuiltinRank < 0 || slices.ContainsFunc(call.Names, func(name string) bool { return name != "" }) {
		return nil
	}
	all := candidates(signatures().named(call.Name, call.Variadic), len(call.Args))
	return slices.DeleteFunc(all, func(c candidate) bool { return c.sig.YieldsToUsers(call.Args) })
}

// hides reports whether m takes the same argument types as other, and has precedence over it.
func (m *Match) hides(other *Match, overloads []Overload) bool {
	if !slices.EqualFunc(m.Types, other.Types, func(a, b types.Type) bool { return a.Base().Plain() == b.Base().Plain() }) {
		return false
	}
	if mine, theirs := overloads[m.Index].Rank, overloads[other.Index].Rank; mine != theirs {
		return mine < theirs
	}
	if m.Expanded != other.Expanded {
		return other.Expanded
	}
	// An expression has the base type of its domain, so the function over the base type is closer.
	return !slices.ContainsFunc(m.Types, types.Type.IsDomain) && slices.ContainsFunc(other.Types, types.Type.IsDomain)
}

// match assigns the arguments of a call to the parameters of o, or returns nil if they do not fit.
func (o *Overload) match(call Call) *Match {
	last := len(o.Params) - 1
	named := slices.ContainsFunc(call.Names, func(name string) bool { return name != "" })
	m := &Match{Expanded: o.Variadic && !call.Variadic && len(call.Args) > last}
	given := make([]bool, len(o.Params))
	for i, name := range call.Names {
		p := i
		switch {
		case name != "":
			p = slices.Index(o.Names, name)
		case m.Expanded:
			p = min(i, last)
		}
		if p < 0 || p > last || named && (given[p] || m.Expanded) {
			return nil
		}
		t := o.Params[p]
		if m.Expanded && p == last {
			t = VariadicElement(t)
		}
		if !definitionFits(call.Args[i], t) {
			return nil
		}
		given[p], m.Params, m.Types = true, append(m.Params, p), append(m.Types, t)
	}
	if slices.Contains(given[:len(given)-o.Defaults], false) {
		return nil
	}
	return m
}

// VariadicElement returns the type of the arguments that a VARIADIC parameter collects.
func VariadicElement(array types.Type) types.Type {
	switch array.ID {
	case types.Anyarray:
		return types.Of(types.Anyelement)
	case types.Anycompatiblearray:
		return types.Of(types.Anycompatible)
	default:
		return array.Elem()
	}
}

// definitionFits tells enum types and row types apart, which share their IDs. An anonymous row fits
// every row type.
func definitionFits(arg, param types.Type) bool {
	if param.Def == nil || arg.ID == types.Unknown {
		return true
	}
	return arg.ID == param.ID && (arg.Def == nil || arg.Def.OID == 0 || arg.Def.OID == param.Def.OID)
}
