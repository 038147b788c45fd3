package function

// ownFunctions bring back dropped tables and changed rows, and archive slices. They are in the schema fasti,
// and the session computes them as it does timescaleFunctions.
const ownFunctions = `
archive_slices(regclass,text,bool) text d
undrop(text,text) text d
keep_table(regclass,any) text d
`

const ownNames = `
archive_slices(regclass,text,bool) relation place take_over=false
undrop(text,text) table_name new_name=NULL
keep_table(regclass,any) relation as_of
`

// IsOwnTableFunction reports whether name is that of one of Fasti's own functions that manage tables.
func IsOwnTableFunction(name string) bool { return Undoes(name) || name == "archive_slices" }

// Undoes reports whether name is that of one of the functions that undo mistakes.
func Undoes(name string) bool { return name == "undrop" || name == "keep_table" }
