package routine

import (
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

// Value is a value with its type. A row has a type whose Def lists its fields. A record variable
// that has not been assigned is a NULL of type record without a Def. Values that the runtime returns
// own their memory.
type Value struct {
	Datum vector.Datum
	Type  types.Type
	// Growing, if set, replaces Datum. Only variables have it, and Encoded reads them.
	Growing *GrowingArray
}

// Null returns the NULL of a type.
func Null(t types.Type) Value { return Value{Datum: vector.NullDatum, Type: t} }

// Language compiles the functions of one procedural language.
type Language func(rt Runtime, f *Function) (Program, error)

// Program is a compiled function. It belongs to one session, and it may be called recursively.
type Program interface {
	// Call runs the function. The result has the type Function.Result. For a function with OUT
	// parameters it is their row, or the value of the only one; a procedure always returns their
	// row. A set-returning function passes its results to Call.Emit instead. A trigger function
	// returns a row of the type of Trigger.New, or NULL.
	Call(rt Runtime, c *Call) (vector.Datum, error)
}

// Function is a function, a procedure or a DO block, with its polymorphic types resolved.
type Function struct {
	// OID identifies the function in the catalog. It is 0 for DO.
	OID uint32
	// Name is the unqualified name, and "inline_code_block" for DO. Signature is the name with the
	// argument types, as error contexts show it.
	Name, Signature string
	Body            string
	// Params are all parameters in their declared order, including OUT and TABLE ones.
	Params []Param
	// Result is the type of the result, or of one element of a set. It is void for DO and for a
	// procedure without OUT parameters. For a trigger function it is the table's row type.
	Result                             types.Type
	ReturnsSet, IsProcedure, IsTrigger bool
}

// Param is a parameter of a function. Name may be empty.
type Param struct {
	Name    string
	Type    types.Type
	In, Out bool
}

// Call is one invocation of a program.
type Call struct {
	// Args has one value for each of Function.Params. Those that are only OUT are NULL.
	Args []vector.Datum
	// Emit takes one result of a set-returning function, of the type Function.Result.
	Emit func(vector.Datum) error
	// Trigger is set for a trigger function.
	Trigger *Trigger
}

// Trigger describes the event for which a trigger function is called.
type Trigger struct {
	// Name, When, Level and Op are TG_NAME, TG_WHEN, TG_LEVEL and TG_OP.
	Name, When, Level, Op string
	RelationID            uint32
	Schema, Table         string
	Args                  []string
	// New and Old have the table's row type, and are NULL where the event has no such row.
	New, Old Value
	// Relations are the transition tables. The runtime makes them visible to the function's SQL.
	Relations []Relation
}

// Relation is a named set of rows that statements can read like a table.
type Relation struct {
	Name    string
	Columns []types.Field
	// Batches must not change during the call. They have no selections.
	Batches []*vector.Batch
}

// Conflict says what a name means that is both a variable and a column.
type Conflict uint8

// The values of #variable_conflict.
const (
	ConflictError Conflict = iota
	UseVariable
	UseColumn
)

// Scope resolves the variables that one statement can see. Its answers must never change.
type Scope interface {
	// Variable returns the slot of a variable. The qualifier is a block label or the function's
	// name, or "" for the innermost variable of that name.
	Variable(qualifier, name string) (slot int, ok bool)
	// Positional returns the slot of $n.
	Positional(n int) (slot int, ok bool)
	Conflict() Conflict
}

// Positional is a scope without names, in which $1 to $n are the slots 0 to n-1. It serves
// EXECUTE … USING.
type Positional int

// Variable implements Scope.
func (Positional) Variable(_, _ string) (int, bool) { return 0, false }

// Positional implements Scope.
func (p Positional) Positional(n int) (int, bool) { return n - 1, n >= 1 && n <= int(p) }

// Conflict implements Scope.
func (Positional) Conflict() Conflict { return ConflictError }

// Statement is SQL text with its scope and its cached plans. A program keeps it between calls.
type Statement struct {
	// Text is one statement, or several that are separated by semicolons. For Runtime.Eval it is
	// an expression, which may be followed by the other clauses of a SELECT, such as FROM.
	Text string
	// Tree, if set, is the statement already parsed, and Number is its place among those of Text.
	Tree   ast.Stmt
	Number int
	// Scope may be nil if the statement sees no variables.
	Scope Scope
	// Cache belongs to the runtime.
	Cache any
}

// AssignSubscript names a form of expression that interpreters use for assignments. The call
// fasti_assign_subscript(x[i], v) returns a copy of x in which the subscripted part is v. It
// exists only in a statement whose scope is an AssignmentScope, so users cannot call it.
const AssignSubscript = "fasti_assign_subscript"

// AssignmentScope is the scope of an expression that an interpreter has written with AssignSubscript.
type AssignmentScope struct{ Scope }

// AllowsAssignSubscript reports whether the statement may use AssignSubscript. b may be nil.
func (b *Binding) AllowsAssignSubscript() bool {
	if b == nil {
		return false
	}
	_, ok := b.scope.(AssignmentScope)
	return ok
}

// Result describes a statement that has run. For several statements it describes the last.
type Result struct {
	// Tag is the command tag without counts, such as "SELECT" or "INSERT".
	Tag string
	// Count is the number of rows that the statement has returned or changed.
	Count int64
	// Columns is nil if the statement does not return rows.
	Columns []types.Field
	// Outputs is set for CALL. It has, for each column, the slot of the variable that was the
	// argument, or -1 if the argument was not a variable.
	Outputs []int
}

// RowFunc takes one row of a statement. It may run other statements and change variables, and it may
// keep the values but not the slice. It returns false if it wants no more rows. A statement that
// writes has always run to its end before its first row is delivered.
type RowFunc func(columns []types.Field, row []vector.Datum) (more bool, err error)

// Runtime runs SQL for the function that is being called.
type Runtime interface {
	// Eval computes an expression. If to is not the zero Type, the result is converted to it as by
	// Cast. An expression that reads no table does not go through the executor's operators.
	Eval(st *Statement, vars []Value, to types.Type) (Value, error)
	// EvalTail computes only x if the expression appends x to the array in a slot, as a || x does.
	// x is an element or an array. For any other expression it computes nothing, and ok is false.
	EvalTail(st *Statement, vars []Value, slot int) (x Value, ok bool, err error)
	// Run runs statements of any kind but transaction control. If each is nil, rows are only counted.
	// If limit is positive, a query stops after that many rows, and locks no more than those.
	Run(st *Statement, vars []Value, limit int64, each RowFunc) (Result, error)
	// OpenCursor opens a query as a cursor of the session, and returns its name, which is generated
	// if name is "". FETCH, MOVE and CLOSE are statements for Run.
	OpenCursor(name string, scroll bool, st *Statement, vars []Value) (string, error)
	// PinCursor keeps a cursor that OpenCursor has just returned open until unpin is called. The
	// cursor outlasts EndTransaction, and CLOSE refuses it.
	PinCursor(name string) (unpin func())

	// Cast converts a value by the assignment cast, or through text if there is none. It enforces
	// type modifiers and domain constraints. A row is converted field by field.
	Cast(v Value, to types.Type) (vector.Datum, error)
	// Type resolves the name of a type, such as "numeric(10,2)[]".
	Type(name string) (types.Type, error)
	// RowType returns the row type of a table, view or composite type, for %ROWTYPE and %TYPE.
	RowType(name []string) (types.Type, error)
	// Values returns the settings for converting values to and from text.
	Values() *value.Settings
	// Setting returns the value of a run-time parameter.
	Setting(name string) (string, bool)

	// Try runs body in a subtransaction. If body fails with an error that SQL code may handle, Try
	// undoes the subtransaction and returns the error as caught. Other errors, such as a
	// cancellation or a request to restart the statement, are returned as err.
	Try(body func() error) (caught *sqlerr.Error, err error)
	// EndTransaction commits or rolls back, and begins a new transaction. It fails with 2D000
	// (invalid_transaction_termination) unless only CALL and DO lead to it, outside any transaction
	// block and any Try.
	EndTransaction(commit, chain bool) error

	// Notice sends a message to the client, if client_min_messages allows its Severity.
	Notice(n *sqlerr.Error)
	// Check returns an error if the statement has been cancelled. Loops call it in each round.
	Check() error
	// Grow adds bytes, which may be negative, to the memory of the current call. It fails above the
	// statement's limit. The memory is released when the call returns.
	Grow(bytes int64) error
}
