package ast

// PartitionBy is the clause PARTITION BY of CREATE TABLE.
type PartitionBy struct {
	Pos      int
	Strategy string // as written, in lower case
	Keys     []IndexKey
	Source   string
}

// PartitionBound is FOR VALUES or DEFAULT.
type PartitionBound struct {
	Pos int
	// Kind is "RANGE", "LIST", "HASH" or "DEFAULT".
	Kind string
	// MINVALUE and MAXVALUE are references to columns of those names.
	From, To, In       []Expr
	Modulus, Remainder int
	Source             string
}

// Partition names the other table of PARTITION OF, ATTACH PARTITION or DETACH PARTITION.
type Partition struct {
	Table Name
	Bound *PartitionBound // nil for DETACH
}

// AttachIndex is ALTER INDEX … ATTACH PARTITION.
type AttachIndex struct {
	Pos           int
	Parent, Child Name
	Source        string
}

func (*AttachIndex) stmt() {}
