package ast

// Vacuum is VACUUM or, with Analyze alone, ANALYZE; no Tables stand for all.
type Vacuum struct {
	Pos int
	// AnalyzeOnly: the statement is ANALYZE.
	AnalyzeOnly bool
	// Options are the names of the options that are on, lower case: "full", "verbose".
	Options []string
	Tables  []Name
	Source  string // the statement's text
}

func (*Vacuum) stmt() {}

// Statistics is CREATE, ALTER or DROP STATISTICS.
type Statistics struct {
	Pos    int
	Tag    string // the command tag
	Table  Name   // of CREATE only
	Exprs  []Expr // of CREATE only
	Source string
}

func (*Statistics) stmt() {}
