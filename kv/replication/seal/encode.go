package seal

import (
	"iter"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
)

// maxFilledBytes is up to which size EncodeParts stores the defaults of added columns in the older rows.
const maxFilledBytes = 256

// EncodeParts encodes sorted rows of one shard, given as locators and values, and passes the parts to
// emit. The codec must include the table's dropped columns.
func EncodeParts(codec *mvcc.Codec, rows iter.Seq2[[]byte, []byte], emit func(replica.Repacked) error) error {
	p, defaults := packer{codec: codec, m: new(mvcc.Morsel)}, 0
	for _, c := range codec.Table().Columns {
		defaults += len(c.Missing)
	}
	flush := func() error {
		defer p.m.Reset()
		for i, n := 0, p.m.Rows(); i < n; {
			// Rows from before and after ADD COLUMN alternate with each series. A part for each run of them
			// would be tiny, so the older rows get the defaults, unless those are long.
			from, count := i, p.m.ColumnsOf(i)
			for ; i < n && (defaults <= maxFilledBytes || p.m.ColumnsOf(i) == count); i++ {
				count = max(count, p.m.ColumnsOf(i))
			}
			part, err := p.part(from, i, count)
			if err == nil {
				err = emit(part)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	add := p.m.Appender(codec)
	for locator, value := range rows {
		err := add(locator, value)
		if err == nil && p.m.Full() {
			err = flush()
		}
		if err != nil {
			return err
		}
	}
	return flush()
}
