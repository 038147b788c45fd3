package op

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

// A CallMemo keeps at most maxCalls calls, each with at most maxCallBytes of text.
const maxCalls, maxCallBytes = 16, 64 << 10

// Call is a call of a user-defined function. A polymorphic function may depend on the Types of its arguments.
type Call struct {
	Function uint32
	Types    []types.Type
	Args     []vector.Datum
}

// CallMemo remembers the results of a statement's calls of stable functions with constant arguments. A plan may
// then repeat a scan without repeating the calls in its conditions. A statement that calls functions has only one
// goroutine, so the memo needs no lock.
type CallMemo struct {
	// Settings counts the changes of the session's settings. A function or a trigger may change one that a stable
	// function reads, so the results hold only as long as that count is changes.
	Settings interface{ Changes() uint64 }
	changes  uint64

	calls   []Call
	results []vector.Datum
}

// Result returns the result of an equal call.
func (m *CallMemo) Result(c Call) (_ vector.Datum, ok bool) {
	m.dropOutdated()
	for i, known := range m.calls {
		if known.Function == c.Function && slices.EqualFunc(known.Args, c.Args, isSameDatum) && slices.Equal(known.Types, c.Types) {
			return m.results[i], true
		}
	}
	return vector.Datum{}, false
}

// isSameDatum tells the two zeros of a float apart, which == does not.
func isSameDatum(a, b vector.Datum) bool { return a == b && (a.F != 0 || 1/a.F == 1/b.F) }

// Keep remembers the result of a call, if there is room.
func (m *CallMemo) Keep(c Call, result vector.Datum) {
	m.dropOutdated()
	size := len(result.S)
	for _, arg := range c.Args {
		size += len(arg.S)
	}
	if len(m.calls) < maxCalls && size <= maxCallBytes {
		m.calls, m.results = append(m.calls, c), append(m.results, result)
	}
}

func (m *CallMemo) dropOutdated() {
	if now := m.Settings.Changes(); now != m.changes {
		m.changes, m.calls, m.results = now, m.calls[:0], m.results[:0]
	}
}
