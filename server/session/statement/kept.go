package statement

import (
	"context"
	"fmt"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/kept"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file connects the transaction to package kept.

// endingsAfter returns the transaction's endings as they will be after a change. It has to precede the
// change, because the positions of dropped sequences are gone afterwards.
func (tx *Transaction) endingsAfter(ctx context.Context, c *schema.Change, tag string) kept.Endings {
	r := tx.runner
	keepFor := r.Vars.Values().KeepDropped
	if keepFor == 0 || r.Engine.Kept == nil {
		return tx.endings
	}
	return tx.endings.With(kept.Statement{
		Before: tx.View(), Committed: r.Engine.Catalog.View(), Change: c, Tag: tag, KeepFor: keepFor,
		MayKeepRollups: r.Engine.Cluster.View().Level() >= cluster.LevelKeptRollups,
		Position: func(o *schema.Object) (schema.SequencePosition, error) {
			last, called, err := r.Sequences.State(ctx, uint32(o.ID))
			return schema.SequencePosition{ID: o.ID, Last: last, Called: called}, err
		},
	})
}

// keepEnded adds the kept tables to a change that is about to commit.
func (tx *Transaction) keepEnded(ctx context.Context, t *txn.Txn, c *catalog.Tx) {
	if len(tx.endings) == 0 {
		return
	}
	lost, reason := tx.runner.Engine.Kept.Keep(ctx, tx.endings, t, c)
	if len(lost) == 0 {
		return
	}
	what := fmt.Sprintf("table \"%s\"", lost[0])
	if len(lost) > 1 {
		what += fmt.Sprintf(" and %d more", len(lost)-1)
	}
	tx.runner.Notice(Warning(sqlerr.Warning, "the old rows of "+what+" are not kept").WithDetail("They are erased at once, because %v.", reason))
}
