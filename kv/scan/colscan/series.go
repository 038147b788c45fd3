package colscan

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/head"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// This file reads one series of a table whose primary key is a series and a time. Segments and heads are
// searched for it as for one of Spec.Leads. But its caller may rely on Spec.Key, so no other rows are returned.

// IsSeries reports whether a scan asks for one series of such a table, or for one range of its times.
func IsSeries(spec *read.Spec, codec *mvcc.Codec) bool {
	return len(spec.Key) == 1 && len(spec.KeyRanges) <= 1 && !codec.RowID() && head.Supports(codec) && Serves(spec, codec) &&
		!spec.Order.Merges() && readsSegments(spec, codec) && slices.Contains(spec.Columns, spec.Table.Key[0])
}

// appendSeriesRanges adds the range of the wanted keys in each of some shards.
func (c *Source) appendSeriesRanges(dst []extent, g schema.GroupID, shards []schema.ShardID) []extent {
	s, t := c.scan.Spec, c.scan.Spec.Table
	for _, sh := range shards {
		prefix := slices.Clip(c.scan.Codec.AppendKeyPrefix(keys.AppendRowPrefix(nil, g, sh), s.Key))
		from, to := keys.Bounds(prefix)
		if s.Lo > sh.Start && s.Lo < s.Hi {
			from = keys.AppendEnd(keys.Append(prefix, t.Columns[t.Time].Type, vector.IntDatum(s.Lo)))
		}
		if s.Hi != math.MaxInt64 && s.Hi < t.ShardEnd(sh) && s.Lo < s.Hi {
			to = keys.AppendEnd(keys.Append(prefix, t.Columns[t.Time].Type, vector.IntDatum(s.Hi)))
		}
		dst = append(dst, extent{kind: fromParts, from: from, to: to})
	}
	return dst
}
