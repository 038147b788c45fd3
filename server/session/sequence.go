package session

import (
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// sequenceConnection implements sequence.Connection.
type sequenceConnection struct{ s *Session }

func (c sequenceConnection) View() *catalog.View { return c.s.view() }

func (c sequenceConnection) ReadOnly() bool { return c.s.tx.isReadOnly(c.s) }

func (c sequenceConnection) Role() (schema.ObjectID, error) {
	a, err := c.s.authority()
	if err != nil {
		return 0, err
	}
	return a.current.ID, nil
}
