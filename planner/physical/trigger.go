package physical

import (
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/expr"
)

// Triggers lists the triggers that a write can fire. Writes without any have a nil *Triggers.
type Triggers struct {
	// List is in firing order.
	List []Trigger
	// Generated has the expressions of the table's generated columns, over its ordinals, if the
	// write has to compute them after its BEFORE triggers. Otherwise its input has their values.
	Generated []expr.Expr
	// AfterConflict says that a Conflict below the write has fired the BEFORE INSERT row triggers.
	AfterConflict bool
	// Instead says that the table describes a view. The write stores nothing, and leaves that to
	// the INSTEAD OF triggers. Its locators are NULL, and its input has all old values.
	Instead bool
}

// Trigger is one trigger of a write.
type Trigger struct {
	// Index is the trigger's position in schema.Table.Triggers.
	Index int
	// Events are those of the statement that fire it. UPDATE OF has been decided.
	Events schema.TriggerEvent
	// When is over the ordinals of the old row, followed by those of the new row. It may be nil.
	When expr.Expr `plan:"optional"`
}

// TableTriggers are the triggers that a TRUNCATE fires for one of its tables.
type TableTriggers struct {
	Table    *schema.Table
	Triggers *Triggers
}

// IsInstead reports whether the write is to a view. t may be nil.
func (t *Triggers) IsInstead() bool { return t != nil && t.Instead }
