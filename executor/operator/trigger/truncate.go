package trigger

import "github.com/dejaq/fasti/executor/base/op"

// truncate fires the triggers of the tables that its operator empties.
type truncate struct {
	op.Operator
	sets []*Set
}

// AroundTruncate returns the operator of a TRUNCATE, extended by the triggers of its tables.
func AroundTruncate(o op.Operator, sets []*Set) op.Operator {
	if len(sets) == 0 {
		return o
	}
	return &truncate{o, sets}
}

// Open fires the BEFORE triggers and queues the AFTER triggers, which a failure would discard.
func (t *truncate) Open(q *op.Context) error {
	for _, s := range t.sets {
		if err := s.Open(q); err != nil {
			return err
		}
		if err := s.BeforeStatement(); err != nil {
			return err
		}
		if err := s.AfterStatement(); err != nil {
			return err
		}
	}
	return t.Operator.Open(q)
}
