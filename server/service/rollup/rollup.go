package rollup

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// rollup is a continuous aggregate as one view of the catalog shows it.
type rollup struct {
	view        *schema.Object
	rows, state *schema.Table
	// source is the time-partitioned table at the bottom, and joined are all other tables that the
	// query reads, also through other continuous aggregates.
	source *schema.Table
	joined []*schema.Table
	// buckets are its own. levels are the continuous aggregates from the source up to it.
	buckets *buckets
	levels  []*level
}

// level is one continuous aggregate of a hierarchy, with the tables that its own query joins.
type level struct {
	*buckets
	view   *schema.Object
	joined []*schema.Table
}

// errDropped is returned for a continuous aggregate that does not exist.
var errDropped = sqlerr.New(sqlerr.UndefinedTable, "continuous aggregate does not exist")

func lookUp(view *catalog.View, id schema.ObjectID, zones *value.Zones) (*rollup, error) {
	o := view.ObjectByID(id)
	if o.Rollup() == nil {
		return nil, errDropped
	}
	r := &rollup{view: o, rows: view.TableByID(o.Rollup().Rows), state: view.TableByID(o.Rollup().State), source: view.RollupSource(o)}
	for ; o.Rollup() != nil; o = view.ObjectByID(o.Rollup().Source) {
		buckets, err := newBuckets(o.Rollup().Bucket, r.rows.Columns[r.rows.Time].Type.ID, zones)
		if err != nil {
			return nil, err
		}
		l := &level{buckets, o, view.JoinedBy(o)}
		r.levels, r.joined = append(r.levels, l), append(r.joined, l.joined...)
	}
	r.buckets = r.levels[0].buckets
	slices.Reverse(r.levels)
	return r, nil
}

// inputs returns the value for state.inputs. It returns nil if a table has been given a ttl_column,
// because its rows then vanish without a change.
func (r *rollup) inputs() (ids []schema.TableID) {
	for _, t := range slices.Concat([]*schema.Table{r.source}, r.joined) {
		if _, expires := t.TTL(); expires {
			return nil
		}
		ids = append(ids, t.Storage())
	}
	// Revisions only rise, so their sum changes with the query of any level.
	var revisions uint32
	for _, l := range r.levels {
		revisions += l.view.Rollup().Revision
	}
	if revisions > 0 {
		ids = append(ids, 0, schema.TableID(revisions))
	}
	return ids
}

// readState returns the stored state as the transaction's statement sees it.
func (r *rollup) readState(ctx context.Context, tx *txn.Txn) (state, error) {
	record, err := r.readRecord(ctx, tx, stateKey)
	if record == nil || err != nil {
		return state{}, err
	}
	return decodeState(record)
}

// readRecord returns a row of the state table, or nil if there is none.
func (r *rollup) readRecord(ctx context.Context, tx *txn.Txn, key int64) (_ []byte, err error) {
	scan, err := tx.Scan(ctx, read.Spec{Table: r.state, Columns: []int{1}, Key: []vector.Datum{vector.IntDatum(key)}})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, scan.Close()) }()
	reader, err := scan.Open()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, reader.Close()) }()
	row, err := reader.Next()
	if row == nil || err != nil {
		return nil, err
	}
	column := vector.Vector{Kind: vector.Bytes}
	if err := row.Decode(0, 0, 1, &column); err != nil {
		return nil, err
	}
	return []byte(vector.At(&column, 0).S), nil
}

// maxCurrentSpans bounds state.current, and so the scans of one read. Beyond it the shortest spans
// count as stale.
const maxCurrentSpans = 64

// stored returns the times for which a reader uses the stored rows.
func (s *state) stored() spans { return s.current.longest(maxCurrentSpans).union(s.frozen...) }
