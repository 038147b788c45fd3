package ast

// JSONSyntax has the clauses of a call in the syntax of SQL/JSON, such as JSON_OBJECT('a': 1). All
// expressions of the call are in FuncCall.Args, and the clauses refer to them by their index.
type JSONSyntax struct {
	// Formatted lists the arguments that FORMAT JSON follows.
	Formatted []int
	// OnNull is "", "NULL" or "ABSENT".
	OnNull     string
	UniqueKeys bool
	// OfQuery says that the only argument of JSON_ARRAY is a query, which is held by an ArrayQuery.
	OfQuery bool
	Passing []JSONVariable
	// Result describes the result. For JSON_TABLE it has the path of the rows, and their columns.
	Result JSONResult
}

// JSONVariable is one item of PASSING.
type JSONVariable struct {
	Name string
	Arg  int
}

// JSONResult is the result of an SQL/JSON function, or an item of COLUMNS in JSON_TABLE.
type JSONResult struct {
	Pos int
	// Kind is "ORDINALITY", "EXISTS" or "NESTED" for such an item of COLUMNS, and otherwise "".
	Kind string
	// Name is the name of a column or of a path.
	Name string
	// Type is nil without RETURNING.
	Type        *TypeName
	IsFormatted bool
	// Path is nil for a column whose name is its path.
	Path *string
	// Wrapper is "", "WITHOUT", "WITH CONDITIONAL" or "WITH UNCONDITIONAL". Quotes is "", "KEEP" or "OMIT".
	Wrapper, Quotes  string
	OnEmpty, OnError JSONBehavior
	Columns          []JSONResult
}

// JSONBehavior is what stands before ON EMPTY or ON ERROR.
type JSONBehavior struct {
	// Kind is "", "NULL", "ERROR", "TRUE", "FALSE", "UNKNOWN", "EMPTY ARRAY", "EMPTY OBJECT" or "DEFAULT".
	Kind string
	// Arg is the index of the expression of DEFAULT.
	Arg int
}
