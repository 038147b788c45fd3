package optimization

import (
	"fmt"
	"iter"
	"strings"
	"sync/atomic"
)

// ID identifies an optimization.
type ID uint8

// Kind says which part of the server has an optimization. Users may turn off a whole kind.
type Kind string

// The kinds. A Cache belongs to the node, and the other kinds to a session.
const (
	Rule      Kind = "rule"
	Path      Kind = "path"
	Scan      Kind = "scan"
	Statement Kind = "statement"
	Cache     Kind = "cache"
)

// Entry describes an optimization to users.
type Entry struct {
	Name        string
	Kind        Kind
	Description string
}

// All returns each optimization with its description.
func All() iter.Seq2[ID, Entry] {
	return func(yield func(ID, Entry) bool) {
		for id := range count {
			if !yield(id, list[id]) {
				return
			}
		}
	}
}

// Set has the optimizations that are turned off. The zero value allows all of them.
type Set [(count + 63) / 64]uint64

// Allows reports whether an optimization is on.
func (s Set) Allows(id ID) bool { return s[id/64]&(1<<(id%64)) == 0 }

// Use is Allows for a caller that takes the optimization if it is on. It counts that use.
func (s Set) Use(id ID) bool {
	isOn := s.Allows(id)
	if isOn {
		id.Count()
	}
	return isOn
}

// Add turns some optimizations off.
func (s *Set) Add(ids ...ID) {
	for _, id := range ids {
		s[id/64] |= 1 << (id % 64)
	}
}

// Parse reads a list of names and kinds with commas between them. The word "all" stands for every entry.
// It accepts only caches if ofNode is set, and only the other kinds otherwise.
func Parse(text string, ofNode bool) (Set, error) {
	var s Set
	for word := range strings.SplitSeq(text, ",") {
		word = strings.ToLower(strings.TrimSpace(word))
		isKnown := word == ""
		for id, e := range All() {
			if (e.Kind == Cache) == ofNode && (word == "all" || word == e.Name || word == string(e.Kind)) {
				s.Add(id)
				isKnown = true
			}
		}
		if !isKnown {
			return Set{}, fmt.Errorf("unknown optimization %q", word)
		}
	}
	return s, nil
}

// countsUses is "on" in the server of the end-to-end tests, for which the linker sets it. A released
// server does not count, because all cores would write the same counters.
var countsUses string

var uses [count]atomic.Int64

// IsCounting reports whether this program counts the uses of optimizations.
func IsCounting() bool { return countsUses != "" }

// Count records that a statement has taken the optimization.
func (id ID) Count() {
	if IsCounting() {
		uses[id].Add(1)
	}
}

// Uses returns how often the process has taken the optimization. It is 0 unless IsCounting.
func (id ID) Uses() int64 { return uses[id].Load() }
