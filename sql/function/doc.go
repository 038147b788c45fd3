// Package function lists the signature of every operator, cast, function and aggregate, with
// PostgreSQL's names, types, volatility and strictness. It also resolves overloads (chapter 10 of
// PostgreSQL 15's manual). It computes nothing: the executor pairs each signature's ID with an
// implementation, and its tests check that none is missing.
//
// # The table
//
// Signatures are written as text, one on each line, in a file for each family, such as
// operators.go, casts.go and aggregates.go:
//
//	name(argument types) result flags
//
// The notation is:
//
//   - Types have PostgreSQL's short names. "any" accepts every type; as a result, it means the type
//     of the first argument.
//   - "..." after the last argument means that the argument repeats.
//   - A set-returning function with several columns has the result name:type,name:type.
//   - The flags are s (stable), v (volatile), n (not strict) and t (total: it never fails).
//
// The table is built at the first lookup and never changes.
//
// # Resolution
//
// Resolve and ResolveOperator apply the steps of PostgreSQL's func_select_candidate (parse_func.c)
// and oper (parse_oper.c) to the types that Fasti has. An untyped literal has the type
// types.Unknown. Each variadic signature has a twin, Spread, for calls with the keyword VARIADIC;
// the twin takes the arguments as one array.
package function
