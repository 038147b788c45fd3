package ddl

import (
	"strconv"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// relationExists reports whether a table, view, sequence, index or primary key has the name. They
// share one set of names in each namespace.
func (b *binder) relationExists(namespace, name string) bool {
	if t, _ := b.Options.Catalog.Table(namespace, name); t != nil {
		return true
	}
	return b.View().Relation(namespace, name) != 0 || b.View().TableByKeyName(namespace, name) != nil
}

// indexNameTaken is relationExists for a new index or key of t. The statement may have dropped
// the index that had the name, or added one, so t counts instead of its stored descriptor.
func (b *binder) indexNameTaken(t *schema.Table, name string) bool {
	if name == t.Name || t.HasIndexName(name) || b.takenNames[[2]string{t.Namespace, name}] {
		return true
	}
	if stored := b.View().TableByID(t.ID); stored != nil && stored.HasIndexName(name) {
		return false
	}
	return b.relationExists(t.Namespace, name)
}

// takeName notes the name of a new index of t. Two partitions with long names would otherwise choose the same.
func (b *binder) takeName(t *schema.Table, name string) {
	if b.takenNames == nil {
		b.takenNames = map[[2]string]bool{}
	}
	b.takenNames[[2]string{t.Namespace, name}] = true
}

// checkConstraintIndexName checks the name of a new UNIQUE or PRIMARY KEY constraint of t, which
// names both an index and a constraint.
func (b *binder) checkConstraintIndexName(t *schema.Table, name string) error {
	switch {
	case b.indexNameTaken(t, name):
		return relationTaken(name)
	case HasConstraint(t, name):
		return constraintTaken(t, name)
	}
	return nil
}

// cockroachKeyName is what CockroachDB's dumps call the primary key of every table.
const cockroachKeyName = "primary"

// primaryKeyName returns the name for a new primary key of t. written is the name that the
// statement gives it, or "".
func (b *binder) primaryKeyName(st *bound.Statement, t *schema.Table, written string) (string, error) {
	if written != "" {
		if err := b.checkConstraintIndexName(t, written); err == nil || written != cockroachKeyName {
			return written, err
		}
	}
	name := objectName(t.Name, "pkey")
	for n := 1; b.checkConstraintIndexName(t, name) != nil; n++ {
		name = objectName(t.Name, "pkey"+strconv.Itoa(n))
	}
	if written != "" {
		st.Notice("relation \"%s\" already exists, naming the primary key \"%s\"", written, name)
	}
	return name, nil
}

func relationTaken(name string) error {
	return sqlerr.New(sqlerr.DuplicateTable, "relation \"%s\" already exists", name)
}

func constraintTaken(t *schema.Table, name string) error {
	return sqlerr.New(sqlerr.DuplicateObject, "constraint \"%s\" for relation \"%s\" already exists", name, t.Name)
}
