// Package planner turns a syntax tree into a physical plan:
//
//	ast ─ bind ─▶ logical ─ rules ─▶ logical ─ lower ─▶ physical
//
// The planner does no I/O and reads no clock, so equal inputs give equal plans. It resolves names
// in one immutable catalog view, interprets literals by the session's settings, and gets table
// sizes from a callback. Plan is safe for concurrent use.
package planner
