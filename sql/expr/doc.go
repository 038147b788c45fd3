// Package expr defines typed expressions. The binder makes them from syntax trees, plans contain
// them, and executor/eval/compute compiles them. In a typed expression all names, overloads and implicit
// casts are resolved. The order of evaluation follows PostgreSQL's rules (section 4.2.14 of its
// manual).
package expr
