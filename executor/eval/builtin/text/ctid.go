package text

import (
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/meta/schema"
)

// appendCTID appends a locator with zeros in place of its group, which changes when a shard moves.
func appendCTID(dst, locator []byte) []byte {
	const groupLen = 4
	at := len(dst)
	dst = append(dst, locator...)
	clear(dst[at:min(at+groupLen, len(dst))])
	return dst
}

// bindSliceCTID binds function.SliceCTID. It names the row's slice in place of a merged shard, so that a
// merge does not change the ctid.
func bindSliceCTID(s kernel.Site) kernel.DatumFunc {
	const shardOffset = keys.RowOffset - keys.ShardLen
	t := &schema.Table{Columns: []schema.Column{{Type: s.Args[1]}}}
	times := layout.Layout{Table: t}
	var ctid []byte
	return func(_ *kernel.Env, args []vector.Datum) (vector.Datum, error) {
		if args[0].Null {
			return vector.NullDatum, nil
		}
		ctid = appendCTID(ctid[:0], []byte(args[0].S))
		if t.Width, t.TimeUnit = args[2].I, args[3].I; len(ctid) > keys.RowOffset && t.Width > 0 {
			if id := keys.Shard(ctid[shardOffset:]); id.Tier > 0 {
				t.Origin = id.Start
				id.Start, id.Tier = t.SliceStart(times.Micros(args[1].I)), 0
				keys.AppendShard(ctid[:shardOffset], id)
			}
		}
		return vector.StringDatum(kernel.StringView(ctid)), nil
	}
}
