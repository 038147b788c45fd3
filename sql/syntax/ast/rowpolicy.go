package ast

// RowPolicy is a statement about a policy of row level security.
type RowPolicy struct {
	Pos int
	// Tag is "CREATE POLICY", "ALTER POLICY", "DROP POLICY" or "COMMENT".
	Tag      string
	Name     string
	Table    Name
	IfExists bool
	// Text is the comment, or the new name of ALTER POLICY … RENAME TO.
	Text        string
	Restrictive bool
	// Command is "SELECT", "INSERT", "UPDATE" or "DELETE"; "ALL" and "" stand for all four.
	Command string
	// Roles, Using and Check are nil if their clause is absent.
	Roles        []string
	Using, Check Expr
	Source       string
}

func (*RowPolicy) stmt() {}
