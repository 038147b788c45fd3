package schema

// Change is a change of the catalog as data: all of it happens, or nothing. What
// it creates has ids from NewID on, which the catalog replaces by new ones
// wherever the change names them.
type Change struct {
	// At is the revision of the catalog (catalog.View.DefinitionsRev) that the
	// change was made from: it fails when the catalog has changed since.
	At      int64
	Tables  []*Table  // new, or changed ones
	Objects []*Object // new, or changed ones
	// Drop lists the ids of tables and objects to remove.
	Drop []ObjectID
}

// ByVersions as Change.At stands for any revision in which the tables have the versions
// that the change gives them.
const ByVersions = -1

// Empty reports whether c changes nothing.
func (c *Change) Empty() bool { return len(c.Tables)+len(c.Objects)+len(c.Drop) == 0 }

// Renumber replaces the placeholders from NewID on, in what c creates and
// wherever it names them. It changes c, which must not be shared.
func (c *Change) Renumber(id func(placeholder ObjectID) ObjectID) {
	set := func(x *ObjectID) {
		if *x >= NewID {
			*x = id(*x)
		}
	}
	depends := func(list []Dependency) {
		for i := range list {
			set(&list[i].ID)
		}
	}
	table := func(x *TableID) {
		n := ObjectID(*x)
		set(&n)
		*x = TableID(n)
	}
	for _, t := range c.Tables {
		table(&t.ID)
		set(&t.Database)
		table(&t.StorageID)
		for i := range t.ForeignKeys {
			table(&t.ForeignKeys[i].Table)
		}
		for i := range t.Checks {
			depends(t.Checks[i].Depends)
		}
		for i := range t.Indexes {
			depends(t.Indexes[i].Depends)
		}
		for i := range t.Referrers {
			table(&t.Referrers[i])
		}
		for i := range t.Columns {
			set(&t.Columns[i].Sequence)
			depends(t.Columns[i].Depends)
		}
		depends(t.Depends)
		renumberTriggers(t.Triggers, set)
		t.RowSecurity.renumber(set)
		t.nameRollupTable()
	}
	for _, o := range c.Objects {
		set(&o.ID)
		set(&o.Database)
		depends(o.Depends)
		renumberTriggers(o.Triggers, set)
		if r := o.Rollup(); r != nil {
			table(&r.Rows)
			table(&r.State)
		}
		if o.Sequence != nil {
			set(&o.Sequence.OwnerTable)
		}
		if f := o.Function; f != nil && f.Aggregate != nil {
			set(&f.Aggregate.Transition.ID)
			set(&f.Aggregate.Final.ID)
		}
		if o.Role != nil {
			for i := range o.Role.Members {
				set(&o.Role.Members[i].Role)
			}
		}
	}
}

// Needs calls f with all that t cannot be without.
func (t *Table) Needs(f func(Dependency)) {
	if t.Kept != nil {
		return // it has its own copies of its types
	}
	f(Dependency{ID: t.Owner})
	for _, g := range t.ACL {
		f(Dependency{ID: g.Grantee})
	}
	for _, d := range t.Depends {
		f(d)
	}
	for i := range t.Checks {
		for _, d := range t.Checks[i].Depends {
			f(d)
		}
	}
	for i := range t.Indexes {
		for _, d := range t.Indexes[i].Depends {
			f(d)
		}
	}
	for i := range t.ForeignKeys {
		for _, c := range t.ForeignKeys[i].Referenced {
			f(Dependency{ID: ObjectID(t.ForeignKeys[i].Table), Column: c})
		}
	}
	for i := range t.Triggers {
		t.Triggers[i].Needs(f)
	}
	if t.PartitionOf != nil {
		f(Dependency{ID: ObjectID(t.PartitionOf.Parent)})
	}
	t.needsOfPolicies(f)
	needsOfColumns(t.Columns, f)
}

// Needs calls f with all that o cannot be without.
func (o *Object) Needs(f func(Dependency)) {
	f(Dependency{ID: o.Owner})
	for _, g := range o.ACL {
		f(Dependency{ID: g.Grantee})
	}
	for _, d := range o.Depends {
		f(d)
	}
	for i := range o.Triggers {
		o.Triggers[i].Needs(f)
	}
	if o.View != nil {
		needsOfColumns(o.View.Columns, f)
	}
	o.Function.needs(f)
	o.needsOfUserType(f)
	if s := o.Sequence; s != nil {
		f(Dependency{ID: s.OwnerTable, Column: s.OwnerColumn})
	}
	if o.Role != nil {
		for _, m := range o.Role.Members {
			f(Dependency{ID: m.Role})
		}
	}
}

func needsOfColumns(cols []Column, f func(Dependency)) {
	for i := range cols {
		c := &cols[i]
		f(Dependency{ID: c.Sequence})
		for _, d := range c.Depends {
			f(d)
		}
		for _, g := range c.ACL {
			f(Dependency{ID: g.Grantee})
		}
		NeedsOfType(c.Type, f)
	}
}
