package plsyntax

// Signature is what the parser must know about the routine that owns a body.
type Signature struct {
	// Name labels the outermost scope, so that the body can write name.parameter.
	Name string
	// Params lists all parameters in order, including OUT and TABLE parameters.
	Params []Param
	// ReturnsVoid is also set for a DO block.
	ReturnsSet, ReturnsVoid, Procedure, Trigger bool
}

// Param is a parameter of a routine. Its Name is empty if it has none.
type Param struct {
	Name    string
	In, Out bool
}

// Program is a parsed body.
type Program struct {
	Body *Block
	// Vars lists all variables by their Index. The parameters come first.
	Vars []*Var
	// Outputs are the OUT, INOUT and TABLE parameters.
	Outputs []*Var
	// Found is the variable FOUND.
	Found *Var
	// TriggerVars has the variables of a trigger function, indexed by TriggerVar.
	TriggerVars []*Var
	// SQLCount is the number of embedded expressions and statements.
	SQLCount int
	// Conflict is the choice of #variable_conflict.
	Conflict Conflict
}

// Conflict says what a name means if it matches both a variable and a column.
type Conflict uint8

// The choices of #variable_conflict.
const (
	ConflictError Conflict = iota
	UseVariable
	UseColumn
)

// TriggerVar identifies a variable that every trigger function has.
type TriggerVar int

// The variables of a trigger function.
const (
	TriggerNew TriggerVar = iota
	TriggerOld
	TriggerName
	TriggerWhen
	TriggerLevel
	TriggerOp
	TriggerRelID
	TriggerRelName
	TriggerTableName
	TriggerTableSchema
	TriggerNArgs
	TriggerArgv
)

// Var is a variable or a parameter.
type Var struct {
	Index             int
	Name              string
	Line              int
	Type              TypeRef
	Constant, NotNull bool
	Default           *SQL
	// Cursor is set for a cursor variable that is bound to a query.
	Cursor *BoundCursor
}

// TypeRef is the declared type of a variable. All fields are zero for a parameter.
type TypeRef struct {
	Pos int
	// Name is the text of an ordinary type name.
	Name string
	// Like is the variable of variable%TYPE. Field is set too for variable.field%TYPE.
	Like *Var
	// Table is the table of table%ROWTYPE. Field is set too for table.column%TYPE.
	Table []string
	Field string
}

// BoundCursor is the declaration "name CURSOR (arguments) FOR query".
type BoundCursor struct {
	Args   []*Var
	Query  *SQL
	Scroll Scroll
}

// Scroll is the choice between SCROLL and NO SCROLL.
type Scroll uint8

// The scroll options of a cursor.
const (
	ScrollDefault Scroll = iota
	ScrollYes
	ScrollNo
)

// SQL is an embedded expression or statement.
type SQL struct {
	// Index numbers the SQL of a Program from 0.
	Index int
	// Text is a whole statement. An expression is preceded by "SELECT ".
	Text  string
	Role  Role
	Scope *Scope
	// Names is set if the expression is nothing but a name, which may be qualified.
	Names []string
}

// Role says how SQL appears in the body.
type Role uint8

// The roles of embedded SQL.
const (
	Statement Role = iota
	Expression
)

// Target is a variable, or a part of one, that receives a value.
type Target struct {
	Var  *Var
	Path []Step
}

// Step selects a field if Field is set. Otherwise it selects the element Upper, or a slice, whose
// bounds may be omitted.
type Step struct {
	Field        string
	Slice        bool
	Lower, Upper *SQL
}

// Into is an INTO clause.
type Into struct {
	Targets []Target
	Strict  bool
}

// Query is a static statement, or the "EXECUTE command USING values" that computes one.
type Query struct {
	Static  *SQL
	Command *SQL
	Using   []*SQL
}

// Stmt is a statement. It is a pointer to one of the structs that embed Head.
type Stmt interface{ Header() *Head }

// Head is the part that all statements have.
type Head struct {
	// Line counts the lines of the body from 1.
	Line int
	// Kind is how an error's context names the statement, such as "RETURN NEXT".
	Kind string
}

// Header returns h.
func (h *Head) Header() *Head { return h }

// Block is "DECLARE ... BEGIN ... EXCEPTION ... END".
type Block struct {
	Head
	Vars     []*Var
	Body     []Stmt
	Handlers []Handler
	// SQLState and SQLErrm exist if the block has handlers.
	SQLState, SQLErrm *Var
}

// Handler is one WHEN of an EXCEPTION section.
type Handler struct {
	// Codes are SQLSTATEs, or Others.
	Codes []string
	Body  []Stmt
}

// Assign is "target := value".
type Assign struct {
	Head
	Target Target
	Value  *SQL
}

// Branch is a condition with the statements that run if it is true.
type Branch struct {
	Cond *SQL
	Body []Stmt
}

// If is an IF or a CASE statement.
type If struct {
	Head
	// Subject is the value of "CASE value WHEN". The conditions read it from SubjectVar.
	Subject    *SQL
	SubjectVar *Var
	Branches   []Branch
	Else       []Stmt
	// MustMatch is set for a CASE without ELSE.
	MustMatch bool
}

// Loop is LOOP, or WHILE if it has a condition.
type Loop struct {
	Head
	While *SQL
	Body  []Stmt
}

// ForRange is a FOR over integers. By may be nil.
type ForRange struct {
	Head
	Var          *Var
	From, To, By *SQL
	Reverse      bool
	Body         []Stmt
}

// ForQuery is a FOR over the rows of a query.
type ForQuery struct {
	Head
	Targets []Target
	Query   Query
	Body    []Stmt
}

// ForCursor is a FOR over the rows of a bound cursor.
type ForCursor struct {
	Head
	Row, Cursor *Var
	Args        []*SQL
	Body        []Stmt
}

// ForEach is FOREACH over an array.
type ForEach struct {
	Head
	Targets []Target
	Slice   int
	Array   *SQL
	Body    []Stmt
}

// Exit is EXIT or CONTINUE.
type Exit struct {
	Head
	Continue bool
	// Of is the loop or block that is left or continued.
	Of   Stmt
	When *SQL
}

// Return is RETURN or RETURN NEXT. Value may be nil.
type Return struct {
	Head
	Next  bool
	Value *SQL
}

// ReturnQuery is RETURN QUERY.
type ReturnQuery struct {
	Head
	Query Query
}

// Raise is RAISE. It has no Level if it raises the current exception again.
type Raise struct {
	Head
	// Level is DEBUG, LOG, INFO, NOTICE, WARNING or EXCEPTION.
	Level string
	// Condition is the condition name or SQLSTATE as written, and Code is its SQLSTATE.
	Condition, Code string
	// Format has the literal text around the placeholders, so it is one longer than Args. It is
	// nil if there is no message.
	Format  []string
	Args    []*SQL
	Options []RaiseOption
}

// RaiseOption is one item after the USING of RAISE. Name is in upper case.
type RaiseOption struct {
	Name  string
	Value *SQL
}

// Assert is ASSERT. Message may be nil.
type Assert struct {
	Head
	Cond, Message *SQL
}

// Exec is an SQL statement, or EXECUTE. Into may be nil.
type Exec struct {
	Head
	Query Query
	Into  *Into
}

// Perform is PERFORM.
type Perform struct {
	Head
	Query *SQL
}

// Call is CALL or DO.
type Call struct {
	Head
	Query *SQL
}

// Diagnostics is GET DIAGNOSTICS.
type Diagnostics struct {
	Head
	Stacked bool
	Items   []DiagnosticsItem
}

// DiagnosticsItem is "target = item". Name is in upper case.
type DiagnosticsItem struct {
	Target Target
	Name   string
}

// Open is OPEN. Query is zero for a bound cursor.
type Open struct {
	Head
	Cursor *Var
	Args   []*SQL
	Query  Query
	Scroll Scroll
}

// Fetch is FETCH, or MOVE if it has no targets.
type Fetch struct {
	Head
	Cursor *Var
	// Direction is in SQL's words, such as NEXT or FORWARD ALL. If Count is set, it follows them.
	Direction string
	Count     *SQL
	Targets   []Target
}

// Close is CLOSE.
type Close struct {
	Head
	Cursor *Var
}

// EndTransaction is COMMIT or ROLLBACK.
type EndTransaction struct {
	Head
	Commit, Chain bool
}
