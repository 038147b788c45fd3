package ast

// CreateMaterializedView is CREATE MATERIALIZED VIEW. ALTER, DROP and COMMENT ON use the general
// nodes with the kind "MATERIALIZED VIEW".
type CreateMaterializedView struct {
	Pos         int
	Name        Name
	IfNotExists bool
	Replace     bool // OR REPLACE, which only a continuous aggregate takes
	Cols        []string
	Options     []Option // WITH (…)
	Query       Query
	WithData    bool // false for WITH NO DATA
	Source      string
}

// Refresh is REFRESH MATERIALIZED VIEW.
type Refresh struct {
	Pos          int
	Name         Name
	Concurrently bool
	WithData     bool // false for WITH NO DATA
	Source       string
}

// Call is CALL of a procedure.
type Call struct {
	Pos  int
	Func *FuncCall
}

func (*CreateMaterializedView) stmt() {}
func (*Refresh) stmt()                {}
func (*Call) stmt()                   {}
