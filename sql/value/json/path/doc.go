// Package path implements the jsonpath type, the SQL/JSON path language (section 9.16.2 of
// PostgreSQL's manual). Parse reads a path, String prints it as PostgreSQL does, and Run evaluates
// it on a jsonb value.
//
// A jsonpath value is stored as the text that Source returns, which always parses back to the same
// path. The output of String may not, because PostgreSQL omits the parentheses that an accessor
// needs after an operator.
//
// # Evaluation
//
// Run behaves like PostgreSQL's jsonpath_exec.c. Lax mode, the default, unwraps an array where one
// element is expected, wraps a single value where an array is expected, and treats a missing member
// as an empty sequence. In strict mode those cases are errors. Inside a filter, an error gives the
// truth value unknown.
//
// # Concurrency
//
// A Path is immutable and may be shared.
package path
