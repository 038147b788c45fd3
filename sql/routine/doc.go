// Package routine is the contract between the interpreters of stored functions and the session that
// runs their SQL. It is Fasti's counterpart of PostgreSQL's SPI.
//
// A [Language] compiles a [Function] into a [Program]. The session keeps the program and calls it
// for each invocation. The program runs SQL through a [Runtime], inside the statement and the
// transaction of its caller. The runtime applies STRICT, SECURITY DEFINER, SET clauses and the
// snapshot rules of the function's volatility, so an interpreter knows nothing of them.
//
// # Variables
//
// An interpreter numbers its variables, and keeps their values in a slice of [Value]. A [Scope]
// maps the names in a statement to those numbers, which are called slots. The runtime reads the
// types and values from the slice each time that it runs the statement. It plans the statement on
// its first run, and again when the catalog or the type of a variable has changed. A row is a
// single value, and the runtime resolves its fields, as in NEW.x.
//
// # Errors
//
// An interpreter returns the errors of the runtime unchanged, or through [AddContext]. Only
// [Runtime.Try] may catch them, because some errors are requests to restart the calling statement.
package routine
