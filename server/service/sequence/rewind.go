package sequence

import (
	"slices"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
)

// A provisional statement runs a second time for reasons that are none of its client's business, such as
// another session's DDL. The second attempt gets the values of the first, so that no gap shows. So does
// a statement that a worker has left to its own session after all.

// maxRecorded bounds the runs of values that an attempt remembers. Further ones may become a gap.
const maxRecorded = 1024

// attempt is what the first attempt of a statement has taken.
type attempt struct {
	isRecording bool
	mayReuse    func() bool
	taken       []takenRun
	// last is sessionValues.last from before the attempt.
	last schema.ObjectID
}

// takenRun is some values of a sequence, and its currval from before they were taken.
type takenRun struct {
	sequence   schema.ObjectID
	values     run
	current    int64
	hadCurrent bool
}

// Record begins an attempt that Rewind can take back. The attempt must not call setval, and nobody must
// learn its values unless it succeeds. mayReuse is asked before any of them is returned again.
func (s *Session) Record(mayReuse func() bool) {
	s.first = attempt{isRecording: true, mayReuse: mayReuse, taken: s.first.taken[:0], last: s.last}
}

// Rewind precedes each further attempt of a statement. If the last one was recorded, it restores currval
// and lastval, and nextval returns the same values again.
func (s *Session) Rewind() {
	if !s.first.isRecording {
		s.EndStatement()
		return
	}
	s.first.isRecording, s.last = false, s.first.last
	for _, t := range slices.Backward(s.first.taken) {
		if s.setCurrent(t.sequence, t.current); !t.hadCurrent {
			delete(s.current, t.sequence)
		}
	}
}

// EndStatement forgets the recorded values. In a later statement they would be out of order.
func (s *Session) EndStatement() { s.first, s.handed = attempt{taken: s.first.taken[:0]}, attempt{} }

// ForgetSpent keeps ExportSpent from passing on the values so far, because they may be those of a deposed manager.
func (s *Session) ForgetSpent() { s.spent = s.spent[:0] }

// ExportSpent appends the values that a worker has taken for a statement which does not count.
func (s *Session) ExportSpent(w *wire.Writer) {
	wire.WriteList(w, s.spent, func(t takenRun) {
		w.Uint(uint64(t.sequence))
		w.Int(t.values.first)
		w.Int(t.values.step)
		w.Int(t.values.count)
		w.Uint(uint64(t.values.version))
	})
}

// ImportSpent makes nextval return the values of ExportSpent first, until EndStatement. mayReuse is as for Record.
func (s *Session) ImportSpent(r *wire.Reader, mayReuse func() bool) {
	s.handed = attempt{mayReuse: mayReuse, taken: wire.ReadList(r, func() takenRun {
		return takenRun{sequence: schema.ObjectID(r.Uint()), values: run{r.Int(), r.Int(), r.Int(), uint32(r.Uint())}}
	})}
}

// record notes values that nextval is about to return.
func (s *Session) record(id schema.ObjectID, values run) {
	if s.first.isRecording && len(s.first.taken) < maxRecorded {
		current, had := s.current[id]
		s.first.taken = append(s.first.taken, takenRun{id, values, current, had})
	}
}

// reuse returns at most n values of a rewound attempt, or none.
func (a *attempt) reuse(o *schema.Object, n int64) run {
	if a.isRecording {
		return run{}
	}
	for i := range a.taken {
		if t := &a.taken[i]; t.sequence == o.ID && t.values.count > 0 && t.values.version == o.Version && a.mayReuse() {
			return t.values.take(n)
		}
	}
	return run{}
}
