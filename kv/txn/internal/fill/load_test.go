package fill

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/indexkey"
	"github.com/dejaq/fasti/kv/txn/tablelock"
	"github.com/dejaq/fasti/meta/schema"
)

// owner is the transaction of a Load.
type owner struct {
	Owner
	own     fakeTxn
	draft   draft
	hasRows bool
	lockErr error
}

func (o *owner) Bytes() int64                                                  { return o.own.Bytes() }
func (*owner) KeyFullness() float64                                            { return 0 }
func (*owner) ExpectMoreInserts()                                              {}
func (*owner) ConfirmReads(context.Context) error                              { return nil }
func (o *owner) HasCommittedRows(context.Context, *schema.Table) (bool, error) { return o.hasRows, nil }

func (o *owner) Insert(ctx context.Context, t *schema.Table, b *vector.Batch) error {
	return o.own.Insert(ctx, t, b)
}

func (o *owner) LockTable(context.Context, schema.TableID, tablelock.Mode, bool) error {
	return o.lockErr
}

func (o *owner) Adopt(_ context.Context, t *schema.Table) (*Filler, error) {
	return New(Options{Table: t, MaxTxnBytes: maxTxnBytes, Begin: func() Txn { return &fakeTxn{draft: &o.draft} }}), nil
}

func (o *owner) TakeRows(_ context.Context, _ *schema.Table, f func(*vector.Batch) error) error {
	b := &vector.Batch{Len: int(o.own.rows)}
	o.own.rows = 0
	return f(b)
}

// A Load moves all its rows to a draft if they outgrow the transaction, unless the table has rows or
// another writer.
func TestLoadSwitchesToDraft(t *testing.T) {
	const fits = maxTxnBytes / rowBytes
	for name, c := range map[string]struct {
		owner           *owner
		rows, inDraft   int64
		hasQuery, fails bool
	}{
		"small":          {owner: &owner{}, rows: fits / 4},
		"large":          {owner: &owner{}, rows: 3 * fits, inDraft: 3 * fits},
		"with a query":   {owner: &owner{}, rows: 3 * fits, inDraft: 3 * fits, hasQuery: true},
		"committed rows": {owner: &owner{hasRows: true}, rows: 3 * fits, fails: true},
		"another writer": {owner: &owner{lockErr: replica.ErrLockTimeout}, rows: 3 * fits, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			table := &schema.Table{}
			l := NewLoad(c.owner, maxTxnBytes, func(context.Context) (*schema.Table, indexkey.Derive, error) {
				return table, func(b *vector.Batch) (*vector.Batch, error) { return b, nil }, nil
			})
			l.HasQuery = c.hasQuery
			var err error
			for rows := int64(0); rows < c.rows && err == nil; rows += 10 {
				err = l.Insert(t.Context(), table, &vector.Batch{Len: 10})
			}
			if c.fails {
				require.ErrorContains(t, err, "too large")
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.inDraft == 0 || c.hasQuery, c.owner.own.rows > 0, "a query's rows move only in Finish")
			draft, err := l.Finish(t.Context())
			require.NoError(t, err)
			require.Equal(t, c.inDraft > 0, draft != nil)
			require.Equal(t, c.inDraft, c.owner.draft.committed.Load())
		})
	}
}
