package statement

import (
	"context"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// sequenceConnection implements sequence.Connection.
type sequenceConnection struct{ runner *Runner }

func (c sequenceConnection) View() *catalog.View { return c.runner.Tx.View() }

func (c sequenceConnection) ReadOnly() bool { return c.runner.Tx.IsReadOnly() }

func (c sequenceConnection) Lock(ctx context.Context, id schema.ObjectID) error {
	r := c.runner
	if r.Tx.usesSequence = true; r.Tx.txn == nil {
		r.Tx.Txn()
	}
	return r.Translate(r.Tx.txn.UseSequence(ctx, id))
}

func (c sequenceConnection) Role() (schema.ObjectID, error) {
	a, err := c.runner.Identity.Authority()
	if err != nil {
		return 0, err
	}
	return a.Current.ID, nil
}

func (c sequenceConnection) Rely(t replica.GroupTerm) bool {
	return c.runner.Confirmation.deferral.reliance.Rely(t)
}

func (c sequenceConnection) BeginLastingEffect() error { return c.runner.BeginLastingEffect() }

// CheckRecall refuses currval and lastval while a calling statement takes the values for many rows at once. The
// planner prevents that wherever stored SQL names one of them, so this takes a text that was put together.
func (c sequenceConnection) CheckRecall() error {
	for f := &c.runner.Tx.frame; f != nil; f = f.outer {
		if f.plan != nil && f.plan.DrawsValuesAhead() {
			return sqlerr.NotSupported("currval or lastval in a computed statement, while nextval runs for several rows").
				WithHint("Write the name of the function in a string of the calling function.")
		}
	}
	return nil
}
