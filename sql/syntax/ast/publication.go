package ast

// Publication is CREATE PUBLICATION or ALTER PUBLICATION.
type Publication struct {
	Pos  int
	Name string
	// Action is "CREATE", "ADD", "SET", "DROP", "OPTIONS", "RENAME" or "OWNER".
	Action string
	// To is the new name or owner.
	To        string
	AllTables bool
	Tables    []Name
	// Schemas has "" for CURRENT_SCHEMA.
	Schemas []string
	Options []Option
	Source  string
}

func (*Publication) stmt() {}
