package function

// undoFunctions bring back dropped tables and changed rows. They are in the schema fasti, and the session
// computes them as it does timescaleFunctions.
const undoFunctions = `
undrop(text,text) text d
keep_table(regclass,any) text d
`

const undoNames = `
undrop(text,text) table_name new_name=NULL
keep_table(regclass,any) relation as_of
`

// Undoes reports whether name is that of one of the functions that undo mistakes.
func Undoes(name string) bool { return name == "undrop" || name == "keep_table" }
