package plsyntax

// Scope is the set of names that are visible at one place of a body. It is a linked list whose
// newest entry comes first, so a later declaration does not change the scope of earlier SQL.
type Scope struct {
	outer *Scope
	name  string
	// variable is nil in the entry that starts a block or loop. Then name is its label, if any.
	variable *Var
}

// Lookup resolves the leading parts of a qualified name. It returns the variable, or nil, and the
// number of parts that name it: 1 for "variable", and 2 for "label.variable". A variable may be
// followed by further parts only if isRow reports that it has fields.
func (s *Scope) Lookup(names []string, isRow func(*Var) bool) (v *Var, used int) {
	for s != nil {
		var labelled *Var
		for ; s.variable != nil; s = s.outer {
			if s.name == names[0] && (len(names) == 1 || isRow(s.variable)) {
				return s.variable, 1
			}
			if labelled == nil && len(names) > 1 && s.name == names[1] {
				labelled = s.variable
			}
		}
		if labelled != nil && s.name == names[0] && (len(names) == 2 || isRow(labelled)) {
			return labelled, 2
		}
		s = s.outer
	}
	return nil, 0
}

// guess is Lookup for the parser, which does not know the types. It reads a.b as a field only if
// it is not a labelled variable.
func (s *Scope) guess(names []string) (v *Var, used int) {
	if v, used = s.Lookup(names, func(*Var) bool { return false }); v != nil {
		return v, used
	}
	return s.Lookup(names, func(*Var) bool { return true })
}

// declares reports whether the innermost block declares the name.
func (s *Scope) declares(name string) bool {
	for ; s.variable != nil; s = s.outer {
		if s.name == name {
			return true
		}
	}
	return false
}
