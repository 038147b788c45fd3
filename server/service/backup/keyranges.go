package backup

import (
	"context"
	"encoding/hex"
	"fmt"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/service/statistics"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// minDividedBytes is the size from which a regular table is read in ranges of its key.
const minDividedBytes = 16 << 20

// DivideByKey divides the only slice of a large regular table, so that several connections can read it.
// It returns other lists unchanged. The pieces share one version, because commits are known only by shard.
func DivideByKey(ctx context.Context, x *txn.Txn, t *schema.Table, list []Slice) ([]Slice, error) {
	if t.Sliced() || len(t.Key) == 0 || len(list) != 1 || list[0].Bytes < minDividedBytes {
		return list, nil
	}
	ranges, err := statistics.DivideKeys(ctx, x, t)
	if len(ranges) == 0 || len(ranges[0].Equal) > 0 || err != nil {
		return list, err
	}
	encode := func(b *keys.Bound) string {
		if b == nil {
			return ""
		}
		return hex.EncodeToString(keys.Append(nil, t.Columns[t.Key[0]].Type, b.Value))
	}
	var pieces []Slice
	for _, r := range ranges {
		piece := list[0]
		piece.KeyFrom, piece.KeyTo, piece.Bytes = encode(r.Lo), encode(r.Hi), piece.Bytes/int64(len(ranges))
		pieces = append(pieces, piece)
	}
	return pieces, nil
}

// restrictKey adds the key bounds of a range to a query that has no WHERE clause.
func (q *Query) restrictKey(column string, typ types.Type, r Range) error {
	keyword := "WHERE"
	for _, bound := range []struct{ operator, text string }{{">=", r.KeyFrom}, {"<", r.KeyTo}} {
		if bound.text == "" {
			continue
		}
		encoded, hexErr := hex.DecodeString(bound.text)
		value, rest, err := keys.DecodeValue(encoded, typ, false)
		if hexErr != nil || err != nil || len(rest) > 0 {
			return sqlerr.New(sqlerr.InvalidParameterValue, "malformed bound for the key column %s", column)
		}
		q.Types, q.Params = append(q.Types, types.Of(typ.ID)), append(q.Params, value)
		q.Text += fmt.Sprintf(" %s %s %s $%d", keyword, column, bound.operator, len(q.Params))
		keyword = "AND"
	}
	return nil
}
