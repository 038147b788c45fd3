package stored

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// Change is the part of a change of the catalog that can matter to stored SQL. The zero value changes
// nothing.
type Change struct {
	// Renames says that something gets another name. Removes says that an object or a column is
	// dropped, or that a column gets another type.
	Renames, Removes bool
	// ForDisplay asks for the names in Uses.PresentFields. The result must not be stored.
	ForDisplay bool
	// PrintLiteral returns the text of a literal after the change. If it is nil, literals stay.
	PrintLiteral func(Literal) string

	view    *catalog.View
	altered map[schema.ObjectID]altered
	dropped map[schema.ObjectID]bool
	// words has the first word of every name that the change touches.
	words map[string]bool
}

// altered is a descriptor after the change.
type altered struct {
	Object
	oldColumns, columns []schema.Column
	table               *schema.Table // nil for other objects
}

// Compare finds out what a change does to the names and columns of view.
func Compare(view *catalog.View, change *schema.Change) *Change {
	c := &Change{view: view, altered: map[schema.ObjectID]altered{}, dropped: map[schema.ObjectID]bool{}, words: map[string]bool{}}
	for _, id := range change.Drop {
		c.dropped[id], c.Removes = true, true
		if t := view.TableByID(schema.TableID(id)); t != nil {
			c.touch(t.Name)
		} else if o := view.ObjectByID(id); o != nil {
			c.touch(o.Name)
		}
	}
	for _, t := range change.Tables {
		old := view.TableByID(t.ID)
		if old == nil {
			continue
		}
		moved := old.Namespace != t.Namespace // which also moves the indexes
		hasRenamedParts := t.KeyName != "" && old.KeyName != "" && c.compareNames(old.KeyName, t.KeyName, moved)
		for _, x := range old.Indexes {
			if i := slices.IndexFunc(t.Indexes, func(y schema.Index) bool { return y.ID == x.ID }); i >= 0 {
				hasRenamedParts = c.compareNames(x.Name, t.Indexes[i].Name, moved) || hasRenamedParts
			}
		}
		c.compare(old.Namespace, old.Name, altered{Object{schema.ObjectID(t.ID), t.Namespace, t.Name}, old.Columns, t.Columns, t}, hasRenamedParts)
	}
	for _, o := range change.Objects {
		old := view.ObjectByID(o.ID)
		if old == nil {
			continue
		}
		if len(old.Labels) == len(o.Labels) {
			for i, label := range old.Labels {
				c.compareNames(label, o.Labels[i], false)
			}
		}
		c.compare(old.Namespace, old.Name, altered{Object{o.ID, o.Namespace, o.Name}, old.TypedColumns(), o.TypedColumns(), nil}, false)
	}
	return c
}

// compareNames notes a rename, and reports whether there is one.
func (c *Change) compareNames(old, name string, moved bool) bool {
	if old == name && !moved {
		return false
	}
	c.Renames = true
	c.touch(old)
	c.touch(name)
	return true
}

func (c *Change) compare(oldNamespace, oldName string, now altered, differs bool) {
	differs = c.compareNames(oldName, now.Name, oldNamespace != now.Namespace) || differs
	for _, was := range now.oldColumns {
		if col := columnByID(now.columns, was.ID); col == nil || col.Type != was.Type {
			c.touch(was.Name)
			c.Removes, differs = true, true
		} else if col.Name != was.Name {
			c.touch(was.Name)
			differs = true
		}
	}
	if differs || len(now.columns) != len(now.oldColumns) {
		c.touch(oldName)
		c.altered[now.ID] = now
	}
}

func columnByID(columns []schema.Column, id schema.ColumnID) *schema.Column {
	for i := range columns {
		if columns[i].ID == id {
			return &columns[i]
		}
	}
	return nil
}

// touch notes the first word of a name, which no quoting changes. It is "" if the name begins with
// another character.
func (c *Change) touch(name string) {
	if end := strings.IndexFunc(name, schema.SeparatesWords); end >= 0 {
		name = name[:end]
	}
	c.words[strings.ToLower(name)] = true
}

// mentions reports whether a text may contain a name that the change touches.
func (c *Change) mentions(sql string) bool {
	for word := range schema.Words(sql) {
		if c.words[word] || c.words[strings.TrimPrefix(word, "_")] { // _t is the array type of t
			return true
		}
	}
	return c.words[""]
}

// reaches reports whether the change alters an object, or the rows that a function returns.
func (c *Change) reaches(d schema.Dependency) bool {
	_, found := c.altered[d.ID]
	if o := c.view.ObjectByID(d.ID); !found && o != nil && o.Function != nil && o.Function.Result.Def != nil {
		_, found = c.altered[schema.ObjectID(o.Function.Result.Def.OID)]
	}
	return found
}

// Affected returns the texts, as they are before the change, that the change may affect. It only
// compares words and IDs, which spares the analysis of all other texts.
func (c *Change) Affected() (list []Text) {
	if len(c.words) == 0 {
		return nil
	}
	add := func(texts []Text) {
		for _, t := range texts {
			if !c.dropped[t.HolderID()] && (slices.ContainsFunc(*t.Depends, c.reaches) || c.mentions(*t.SQL)) {
				list = append(list, t)
			}
		}
	}
	tables, objects := c.candidates()
	for _, t := range tables {
		add(OfTable(t))
	}
	for _, o := range objects {
		add(OfObject(o))
	}
	return list
}

// candidates returns at least the tables and the other objects that have an affected text.
func (c *Change) candidates() (tables []*schema.Table, objects []*schema.Object) {
	kinds := []schema.ObjectKind{schema.ViewObject, schema.FunctionObject, schema.TypeObject}
	if len(c.altered) > 0 || c.words[""] { // a text may be affected without having any of the words
		for _, kind := range kinds {
			objects = append(objects, c.view.Objects(kind)...)
		}
		return c.view.Tables(), objects
	}
	var words []string
	for word := range c.words {
		words = append(words, word, "_"+word)
	}
	for _, kind := range kinds {
		objects = append(objects, c.view.ObjectsMentioning(kind, words...)...)
	}
	return c.view.TablesMentioning(words...), objects
}

// Reshapes reports whether a relation or a composite type gains, loses or retypes a column.
func (c *Change) Reshapes(id schema.ObjectID) bool {
	now := c.altered[id]
	return !sameShape(now.oldColumns, now.columns)
}

func sameShape(x, y []schema.Column) bool {
	return slices.EqualFunc(x, y, func(a, b schema.Column) bool { return a.ID == b.ID && a.Type == b.Type })
}

// RenamesColumns reports whether the list of a relation's column names changes.
func (c *Change) RenamesColumns(id schema.ObjectID) bool {
	now := c.altered[id]
	return !slices.EqualFunc(now.oldColumns, now.columns, func(a, b schema.Column) bool { return a.Name == b.Name })
}

// renamed returns o with the name that it has after the change.
func (c *Change) renamed(o Object) Object {
	if now, ok := c.altered[o.ID]; ok {
		return now.Object
	}
	return o
}

// addsColumnName reports whether some relation gets a column of that name.
func (c *Change) addsColumnName(name string) bool {
	named := func(col schema.Column) bool { return col.Name == name }
	for _, now := range c.altered {
		if slices.ContainsFunc(now.columns, named) && !slices.ContainsFunc(now.oldColumns, named) {
			return true
		}
	}
	return false
}
