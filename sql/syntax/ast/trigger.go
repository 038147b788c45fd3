package ast

// CreateTrigger is CREATE [OR REPLACE] [CONSTRAINT] TRIGGER.
type CreateTrigger struct {
	Pos     int
	Replace bool
	Name    string
	Timing  string   // "BEFORE", "AFTER" or "INSTEAD OF"
	Events  []string // "INSERT", "UPDATE", "DELETE" and "TRUNCATE"
	Columns []string // of UPDATE OF
	Table   Name
	// From is the referenced table of a constraint trigger, or nil.
	From                             *Name
	Constraint, Deferrable, Deferred bool
	Transitions                      []Transition
	ForEachRow                       bool
	When                             Expr // nil for none
	Function                         Name
	Args                             []string
	Source                           string
}

// Transition is one item of the REFERENCING clause of a trigger.
type Transition struct {
	Name string
	New  bool // NEW, not OLD
	Row  bool // ROW, not TABLE
}

// AlterTrigger is a statement about an existing trigger.
type AlterTrigger struct {
	Pos int
	// Tag is "ALTER TRIGGER", which renames the trigger to Text, "COMMENT", which sets its
	// comment to Text, or "DROP TRIGGER".
	Tag      string
	Name     string
	Table    Name
	Text     string
	IfExists bool
	Source   string
}

func (*CreateTrigger) stmt() {}
func (*AlterTrigger) stmt()  {}
