// Package rules rewrites a logical plan into an equivalent, cheaper one. Each rule is a function
// from tree to tree in its own file, and Apply runs the rules in a fixed order.
//
// A rule must not cause an error that PostgreSQL would not raise. For example, a condition may move
// towards a scan only if that exposes it to no more rows than it would see in PostgreSQL's plan,
// because an extra row could make it divide by zero.
package rules
