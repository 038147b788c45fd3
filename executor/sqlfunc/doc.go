// Package sqlfunc runs functions and procedures that are written in LANGUAGE sql and that the
// planner has not inlined. It runs the statements of the body in order, and converts the rows of the
// last one to the function's result. Like any interpreter, it reaches the database through a
// routine.Runtime.
package sqlfunc
