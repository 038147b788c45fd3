package ast

// TableLike is LIKE among the elements of CREATE TABLE: the columns of another relation.
type TableLike struct {
	Pos    int
	Source Name
	// Before is how many columns are written in front of it.
	Before int
	// Include is what comes along beside names, types and NOT NULL.
	Include LikeOptions
}

// LikeOptions is a set of what LIKE includes.
type LikeOptions uint16

// The options of INCLUDING and EXCLUDING.
const (
	LikeComments LikeOptions = 1 << iota
	LikeCompression
	LikeConstraints
	LikeDefaults
	LikeGenerated
	LikeIdentity
	LikeIndexes
	LikeStatistics
	LikeStorage
	likeEnd

	LikeAll = likeEnd - 1
)

// Words returns the options in the set as they are written.
func (o LikeOptions) Words() []string {
	if o == LikeAll {
		return []string{"ALL"}
	}
	var out []string
	for i, word := range [...]string{
		"COMMENTS", "COMPRESSION", "CONSTRAINTS", "DEFAULTS", "GENERATED", "IDENTITY", "INDEXES", "STATISTICS", "STORAGE",
	} {
		if o>>i&1 == 1 {
			out = append(out, word)
		}
	}
	return out
}
