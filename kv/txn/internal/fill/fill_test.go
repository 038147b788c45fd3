package fill

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

const maxTxnBytes, rowBytes = 10_000, 50

// draft counts what its transactions do.
type draft struct{ open, committed atomic.Int64 }

func (d *draft) SurvivePanic(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("panic: %v", p)
	}
}

type fakeTxn struct {
	Txn
	draft *draft
	rows  int64
}

func (t *fakeTxn) Bytes() int64       { return t.rows * rowBytes }
func (*fakeTxn) KeyFullness() float64 { return 0 }

func (t *fakeTxn) Insert(_ context.Context, _ *schema.Table, b *vector.Batch) error {
	if t.rows += int64(b.Count()); t.Bytes() > maxTxnBytes {
		return errors.New("the transaction is too large")
	}
	return nil
}

func (t *fakeTxn) Commit(context.Context) error {
	t.draft.committed.Add(t.rows)
	return nil
}

func (t *fakeTxn) Rollback(context.Context) error {
	t.draft.open.Add(-1)
	return nil
}

// fill writes 20 batches, each of which is too large for one transaction. Their source then ends with last.
func (d *draft) fill(ctx context.Context, o Options, jobs int, last error) (int64, error) {
	o.Table, o.MaxTxnBytes, o.SurvivePanic = &schema.Table{}, maxTxnBytes, d.SurvivePanic
	left := 20
	return New(o).Fill(ctx, jobs, func() (*vector.Batch, error) {
		if left--; left < 0 {
			return nil, last
		}
		return &vector.Batch{Len: 500, Cols: []*vector.Vector{{Kind: vector.Int64, Len: 500, I64: make([]int64, 500)}}}, nil
	})
}

func TestFill(t *testing.T) {
	for _, jobs := range []int{1, 4} {
		for _, last := range []error{nil, errors.New("no more")} {
			d, rounds := new(draft), 0
			rows, err := d.fill(t.Context(), Options{
				Begin: func() Txn {
					d.open.Add(1)
					return &fakeTxn{draft: d}
				},
				EndRound: func(context.Context, int64, int) error {
					rounds++
					require.Zero(t, d.open.Load(), "no transaction writes while the draft is packed")
					return nil
				},
			}, jobs, last)
			require.ErrorIs(t, err, last)
			require.Zero(t, d.open.Load())
			require.Positive(t, rounds)
			if last == nil {
				require.Equal(t, [2]int64{10_000, 10_000}, [2]int64{rows, d.committed.Load()})
			}
		}
	}
}

func TestPanicOfJobIsAnError(t *testing.T) {
	_, err := new(draft).fill(t.Context(), Options{Begin: func() Txn { panic("bug") }}, 2, nil)
	require.EqualError(t, err, "panic: bug")
}
