// Package regex implements PostgreSQL's "advanced" regular expressions (section 9.7.3 of its
// manual). Go's regexp package cannot stand in for them: it has no back references or
// look-around, and it chooses among several possible matches by other rules.
//
// Compile works in two steps. It translates the pattern to Go's syntax, so that regexp/syntax can
// parse it; named groups stand for the constructs that Go lacks (translate.go). Then it compiles
// the syntax tree to instructions (match.go). A search runs deterministic automata over these
// instructions and builds their states on demand (automaton.go).
//
// A pattern has at most 128 KiB and 60,000 instructions, and the product of its nested {m,n}
// counts is at most 1000. A Regexp caches at most 2 MiB of states. A search with back references
// can take very long, so searches report their work to a Budget, which can end them.
//
// A Regexp holds the state of its search and must not be shared between goroutines.
package regex
