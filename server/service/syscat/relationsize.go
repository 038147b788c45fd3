package syscat

import (
	"math"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file has the sizes of tables, indexes and chunks.

// blockSize is the parameter block_size.
const blockSize = 8192

// footprint is what one copy of a table or a chunk takes on disk.
type footprint struct {
	total, indexes int64
	byIndex        map[schema.TableID]int64 // nil for a chunk
}

// tableFootprint measures a table, and its indexes only if withIndexes is set.
//
// The rows get at least a block if the table has a shard. Consumers of change feeds skip the first copy
// of a table without blocks, and their snapshot may have rows that the counters do not.
func (r *Reader) tableFootprint(t *schema.Table, withIndexes bool) (f footprint, err error) {
	ts, err := r.catchUp(r.q.Go)
	if err != nil {
		return f, err
	}
	size, err := r.bytes(t.Storage())
	f.total = size.I
	if groups, _ := r.cluster.View().ShardGroups(t.Storage(), math.MinInt64, math.MaxInt64, true); len(groups) > 0 {
		f.total = max(f.total, blockSize)
	}
	if err != nil || !withIndexes || f.total <= blockSize {
		return f, err
	}
	shares, err := r.monitor.Shares(r.q.Go, t, ts)
	f.byIndex = shares.Divide(f.total, blockSize)
	for _, n := range f.byIndex {
		f.indexes += n
	}
	return f, err
}

// chunkFootprints divides the indexes of a table among its slices, in proportion to their written bytes.
func (r *Reader) chunkFootprints(t *schema.Table, figures map[int64]monitor.Slice) (map[int64]footprint, error) {
	whole, err := r.tableFootprint(t, true)
	var written int64
	for _, s := range figures {
		written += s.Written
	}
	share := float64(whole.indexes) / float64(max(written, whole.total, 1))
	chunks := make(map[int64]footprint, len(figures))
	for start, s := range figures {
		// Loose includes the entries of its rows, but Packed does not.
		ofLoose, ofPacked := int64(share*float64(s.Loose)), int64(share*float64(s.Written-s.Loose))
		chunks[start] = footprint{total: s.Packed + s.Loose + ofPacked, indexes: ofLoose + ofPacked}
	}
	return chunks, err
}

// tableOfIndex returns the table of a user's index, or nil.
func (r *Reader) tableOfIndex(oid uint32) *schema.Table {
	if rows := r.find("pg_index", "indexrelid", oid); len(rows) > 0 {
		return r.userTable(rows[0].oid("indrelid"))
	}
	return nil
}

// userTable returns the table or materialized view with an OID, or nil.
func (r *Reader) userTable(oid uint32) *schema.Table {
	if oid < firstUserOID {
		return nil
	}
	return r.view.TableByID(schema.TableID(oid))
}

// indexBytes is 0 for an index that stores nothing. That includes the primary key, by which the rows are stored.
func (r *Reader) indexBytes(t *schema.Table, oid uint32) (int64, error) {
	x := t.Index(schema.TableID(oid))
	if x == nil || x.State == schema.IndexImplied {
		return 0, nil
	}
	f, err := r.tableFootprint(t, true)
	return f.byIndex[x.ID], err
}

// relationFootprint measures a relation of pg_class. An index has no indexes of its own.
func (r *Reader) relationFootprint(oid uint32, withIndexes bool) (f footprint, err error) {
	if t := r.userTable(oid); t != nil {
		return r.tableFootprint(t, withIndexes)
	}
	if t := r.tableOfIndex(oid); t != nil {
		f.total, err = r.indexBytes(t, oid)
	}
	return f, err
}

func (r *Reader) chunkFootprint(t *schema.Table, start int64) (footprint, error) {
	figures, err := r.SliceFigures(r.q, t, true)
	if err != nil {
		return footprint{}, err
	}
	chunks, err := r.chunkFootprints(t, figures)
	return chunks[start], err
}

// relationSize is pg_relation_size, pg_table_size, pg_indexes_size and pg_total_relation_size.
func (c *call) relationSize() (_ vector.Datum, err error) {
	isRelation, isTotal := c.byOID("pg_class", c.oid(0)).ok(), c.sig.Name == "pg_total_relation_size"
	table, start, isChunk := c.findChunk(c.oid(0))
	var f footprint
	switch {
	case !isRelation && !isChunk:
		return vector.NullDatum, nil
	case len(c.args) > 1 && c.text(1) != "main":
		if fork := c.text(1); fork != "fsm" && fork != "vm" && fork != "init" {
			return vector.NullDatum, sqlerr.New(sqlerr.InvalidParameterValue, "invalid fork name").
				WithHint("Valid fork names are \"main\", \"fsm\", \"vm\", and \"init\".")
		}
	case isRelation:
		f, err = c.relationFootprint(c.oid(0), !isTotal)
	default:
		f, err = c.chunkFootprint(table, start)
	}
	switch {
	case isTotal:
		return number(f.total), err
	case c.sig.Name == "pg_indexes_size":
		return number(f.indexes), err
	}
	return number(f.total - f.indexes), err
}

// hypertableSize is TimescaleDB's hypertable_size: NULL for what has no time column.
func (r *Reader) hypertableSize(oid uint32) (vector.Datum, error) {
	t := r.slicedTable(oid)
	if t == nil {
		return vector.NullDatum, nil
	}
	f, err := r.tableFootprint(t, false)
	return number(f.total), err
}

// hypertableIndexSize is hypertable_index_size. It is NULL for what is not an index of a hypertable.
func (c *call) hypertableIndexSize() (vector.Datum, error) {
	t := c.tableOfIndex(c.oid(0))
	if t == nil || !t.Sliced() {
		return vector.NullDatum, nil
	}
	size, err := c.indexBytes(t, c.oid(0))
	return number(size), err
}
