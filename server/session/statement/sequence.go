package statement

import (
	"context"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
)

// sequenceConnection implements sequence.Connection.
type sequenceConnection struct{ runner *Runner }

func (c sequenceConnection) View() *catalog.View { return c.runner.View() }

func (c sequenceConnection) ReadOnly() bool { return c.runner.tx.isReadOnly(c.runner) }

func (c sequenceConnection) Lock(ctx context.Context, id schema.ObjectID) error {
	r := c.runner
	if r.tx.usesSequence = true; r.tx.txn == nil {
		r.Txn()
	}
	return r.Translate(r.tx.txn.UseSequence(ctx, id))
}

func (c sequenceConnection) Role() (schema.ObjectID, error) {
	a, err := c.runner.Authority()
	if err != nil {
		return 0, err
	}
	return a.Current.ID, nil
}

func (c sequenceConnection) Rely(t replica.GroupTerm) bool { return c.runner.deferral.reliance.Rely(t) }

func (c sequenceConnection) BeginLastingEffect() error { return c.runner.BeginLastingEffect() }
