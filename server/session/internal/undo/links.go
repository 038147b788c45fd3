package undo

import (
	"context"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// This file restores what connects a table to others: its foreign keys, and its place as a partition.

// foreignKey is a saved foreign key of the saved table from.
type foreignKey struct {
	schema.ForeignKey
	from *schema.Table
}

func (p *plan) addKeys(t *schema.Table) {
	for _, k := range t.ForeignKeys {
		p.keys = append(p.keys, foreignKey{k, t})
	}
}

// parent returns the present table of which the first member was a partition, or nil.
func (p *plan) parent() *schema.Table {
	if bound := p.members[0].saved.PartitionOf; bound != nil {
		if t, _ := p.findTable(p.tables[schema.ObjectID(bound.Parent)]); t != nil && t.Partitioning != nil {
			return t
		}
	}
	return nil
}

// removeInheritedTriggers removes the triggers that ATTACH PARTITION will copy from the parent again.
func (p *plan) removeInheritedTriggers(t *schema.Table) {
	if parent := p.parent(); parent != nil {
		t.Triggers = slices.DeleteFunc(t.Triggers, func(g schema.Trigger) bool { return partition.InheritedTrigger(parent, g.Name) != nil })
	}
}

// relink runs the statements for the links of a plan that has been carried out. One that fails only causes a
// notice. isRenamed says that the table has come back under a new name.
func (s Session) relink(ctx context.Context, p *plan, isRenamed bool) error {
	p.view = s.Tx.View()
	if err := s.attach(ctx, p); err != nil {
		return err
	}
	for _, k := range p.keys {
		p.view = s.Tx.View()
		if err := s.addForeignKey(ctx, p, k, isRenamed); err != nil {
			return err
		}
	}
	return nil
}

func (s Session) attach(ctx context.Context, p *plan) error {
	t, bound := p.change.Tables[0], p.members[0].saved.PartitionOf
	if bound == nil {
		return nil
	}
	reason := "that table no longer exists"
	if parent := p.parent(); parent != nil {
		failure, err := s.try(ctx, "ALTER TABLE "+qualified(parent)+" ATTACH PARTITION "+qualified(t)+" "+partition.BoundText(parent, bound))
		if failure == nil {
			return err
		}
		reason = failure.Message
	}
	s.Notice(notice("table %s was not attached to %s again: %s", qualified(t), p.describe(schema.ObjectID(bound.Parent)), reason))
	return nil
}

func (s Session) addForeignKey(ctx context.Context, p *plan, k foreignKey, isRenamed bool) error {
	leaveOut := func(reason string) error {
		s.Notice(notice("foreign key %q of table %s was left out: %s", k.Name, qualified(k.from), reason))
		return nil
	}
	from, to := p.endOf(k.from), p.endOf(p.tables[schema.ObjectID(k.Table)])
	switch {
	case from.present == nil:
		return nil // the key comes back with its own table
	case to.present == nil:
		return leaveOut(p.describe(schema.ObjectID(k.Table)) + " does not exist")
	case isRenamed && !p.isMember(schema.ObjectID(k.from.ID)):
		return leaveOut("the table that it referred to has a new name") // it is only a copy beside the real one
	}
	add := k.statement(from, to)
	var failure *sqlerr.Error
	var err error
	if !k.NotValid {
		failure, err = s.try(ctx, add)
	}
	if k.NotValid || failure != nil && failure.Code == sqlerr.ForeignKeyViolation {
		if failure, err = s.try(ctx, add+" NOT VALID"); failure == nil && err == nil && !k.NotValid {
			s.Notice(statement.Warning(sqlerr.Warning, fmt.Sprintf("foreign key %q of table %s is NOT VALID, because some rows violate it", k.Name, qualified(from.present))))
		}
	}
	if failure != nil {
		return leaveOut(failure.Message)
	}
	if err == nil && k.Comment != "" {
		_, err = s.try(ctx, "COMMENT ON CONSTRAINT "+format.Ident(k.Name)+" ON "+qualified(from.present)+" IS "+format.String(k.Comment))
	}
	return err
}

// keyEnd is one of the two tables of a foreign key.
type keyEnd struct {
	// present is nil if the table is gone.
	saved, present *schema.Table
	isSame         bool
}

func (p *plan) endOf(saved *schema.Table) keyEnd {
	present, isSame := p.findTable(saved)
	return keyEnd{saved, present, isSame}
}

// columns returns the present names of some saved columns, as a list in parentheses.
func (e keyEnd) columns(ids []schema.ColumnID) string {
	var names []string
	for _, id := range ids {
		name := e.saved.Columns[e.saved.ColumnByID(id)].Name
		if i := e.present.ColumnByID(id); e.isSame && i >= 0 {
			name = e.present.Columns[i].Name
		}
		names = append(names, format.Ident(name))
	}
	return "(" + join(names) + ")"
}

// statement returns the ALTER TABLE that adds the key, without NOT VALID.
func (k foreignKey) statement(from, to keyEnd) string {
	sql := fmt.Sprintf("ALTER TABLE %s ADD CONSTRAINT %s FOREIGN KEY %s REFERENCES %s %s",
		qualified(from.present), format.Ident(k.Name), from.columns(k.Columns), qualified(to.present), to.columns(k.Referenced))
	if k.Full {
		sql += " MATCH FULL"
	}
	sql += " ON UPDATE " + k.OnUpdate.String() + " ON DELETE " + k.OnDelete.String()
	if len(k.Sets) > 0 {
		sql += " " + from.columns(k.Sets)
	}
	if k.Deferrable {
		sql += " DEFERRABLE"
	}
	if k.Deferred {
		sql += " INITIALLY DEFERRED"
	}
	return sql
}

// try runs a statement as the current role. If the statement is refused, try undoes it and returns the
// error as failure. A timeout or a conflict is no verdict on the statement, and is returned as err.
func (s Session) try(ctx context.Context, sql string) (failure *sqlerr.Error, err error) {
	failure, err = s.Try(ctx, func() error {
		return s.Routines.RunBlock(ctx, &ast.Do{Body: "BEGIN EXECUTE " + format.String(sql) + "; END"}, false)
	})
	// The classes are those of unsupported features, bad data, violated constraints, and invalid or forbidden statements.
	if failure != nil && !slices.Contains([]string{"0A", "22", "23", "42"}, failure.Code[:2]) {
		return nil, failure
	}
	return failure, err
}
