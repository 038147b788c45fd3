// Package optimization names everything that Fasti does only in order to be faster, and gives each a switch.
//
// With all of them off, Fasti runs a statement in the plainest way, and so is the oracle for the features that
// PostgreSQL lacks. A test that finds a difference halves the Set until it can name the optimization at fault.
// A user whose statement a rule has made slow can turn that rule off.
//
// # Adding an optimization
//
//  1. Give it an ID and an Entry in list.go, and a row in docs/optimizations.md.
//  2. Ask Set.Use at the place where the code would take it. Where it is not yet known whether it applies, ask
//     Set.Allows first, and call ID.Count when it does.
//  3. Add statements that need it to e2e/histories/optimized_grammar_test.go. The generator there fails if it never
//     reaches an entry, and make bench NAME=optimizations times those statements with and without it.
package optimization
