package ast

// Do is DO, which runs a block of a procedural language. Language is "" for the default.
type Do struct {
	Pos            int
	Language, Body string
}

func (*Do) stmt() {}
