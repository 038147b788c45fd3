package ast

// CreateFunction is CREATE FUNCTION or CREATE PROCEDURE.
type CreateFunction struct {
	Pos       int
	Replace   bool
	Procedure bool
	Name      Name
	// Params ends with the columns of RETURNS TABLE.
	Params []FunctionParam
	// Returns is nil without RETURNS, and for RETURNS TABLE.
	Returns *FunctionType
	Options []FunctionOption
	// Body is the text of "RETURN expression" or "BEGIN ATOMIC … END", or "".
	Body   string
	Source string
}

// CreateAggregate is CREATE AGGREGATE.
type CreateAggregate struct {
	Pos     int
	Replace bool
	Name    Name
	Params  []FunctionParam
	Options []AggregateOption
	Source  string
}

// AggregateOption is one attribute of an aggregate. A value that names a type or a function is in Type, and a
// string, a number or an operator in Text. An attribute without a value has neither.
type AggregateOption struct {
	Pos  int
	Name string
	Type *FunctionType
	Text *string
}

// FunctionParam is a parameter in a definition or in a reference to a function.
type FunctionParam struct {
	Name string
	// Mode is "IN", "OUT", "INOUT", "VARIADIC", "TABLE", or "" if none was written.
	Mode    string
	Type    FunctionType
	Default Expr
}

// FunctionType is the type of a parameter or result. If OfColumn is set, it was written as
// table.column%TYPE, and Name is that column.
type FunctionType struct {
	TypeName
	OfColumn bool
}

// FunctionOption is one attribute of a function. Kind is
//
//	"AS", "LANGUAGE", "COST", "ROWS", "PARALLEL"  with Text
//	"VOLATILITY"                                  with Text "immutable", "stable" or "volatile"
//	"STRICT", "SECURITY DEFINER", "LEAKPROOF"     with On
//	"SET"                                         with Set; On means FROM CURRENT
//	"UNSUPPORTED"                                 with Text, which names it
type FunctionOption struct {
	Pos  int
	Kind string
	Text string
	On   bool
	Set  *SetVar
}

// FunctionRef names a function in DROP, ALTER, COMMENT and GRANT.
type FunctionRef struct {
	Name Name
	// HasParams says that a list of parameters was written, which may be empty.
	HasParams bool
	Params    []FunctionParam
}

// DropFunction is DROP FUNCTION, PROCEDURE, ROUTINE or AGGREGATE, as Kind says.
type DropFunction struct {
	Pos       int
	Kind      string
	Functions []FunctionRef
	IfExists  bool
	Cascade   bool
	Source    string
}

// AlterFunction is ALTER FUNCTION, PROCEDURE, ROUTINE or AGGREGATE, as Kind says.
type AlterFunction struct {
	Pos      int
	Kind     string
	Function FunctionRef
	// Action is "RENAME", "OWNER" or "SET SCHEMA" with To, or "" with Options.
	Action, To string
	Options    []FunctionOption
	Source     string
}

// CommentFunction is COMMENT ON FUNCTION, PROCEDURE, ROUTINE or AGGREGATE, as Kind says.
type CommentFunction struct {
	Pos      int
	Kind     string
	Function FunctionRef
	Text     string
	Source   string
}

func (*CreateFunction) stmt()  {}
func (*CreateAggregate) stmt() {}
func (*DropFunction) stmt()    {}
func (*AlterFunction) stmt()   {}
func (*CommentFunction) stmt() {}
