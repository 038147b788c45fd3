package ast

// CreateDatabase is CREATE DATABASE. CONNECTION LIMIT is the option connection_limit, and an option
// whose value is DEFAULT has a nil Value.
type CreateDatabase struct {
	Pos         int
	Name        string
	IfNotExists bool
	Options     []Option
	Source      string
}

func (*CreateDatabase) stmt() {}
