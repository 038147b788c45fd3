package syscat

import (
	"cmp"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/value"
)

// sampleColumns are the columns of pg_stats that a sample can fill.
const sampleColumns = "schemaname tablename attname inherited null_frac n_distinct most_common_vals most_common_freqs histogram_bounds"

// sampleRows gives the rows of pg_stats. They show stored values, so a role sees only the columns
// that it may read in every row.
func (r *Reader) sampleRows(e *emitter) error {
	for _, t := range r.userTables() {
		stats := cmp.Or(r.pending.Of(t), r.samples.Of(t))
		if stats == nil || r.rowSecurityApplies(t) {
			continue
		}
		for i := range t.Columns {
			c := &t.Columns[i]
			// Values that were sampled as another type mean nothing now.
			v, ok := stats.Columns[c.ID]
			if !ok || v.TypeOID != c.Type.OID() {
				continue
			}
			if !r.allowed(&privilege.Access{Relation: schema.ObjectID(t.ID), Need: schema.Select, Read: []schema.ColumnID{c.ID}}) {
				continue
			}
			common := make([]estimate.Value, len(v.Common))
			for k, f := range v.Common {
				common[k] = f.Value
			}
			e.add(t.Namespace, t.Name, c.Name, t.Partitioning != nil, float4(v.NullShare), float4(shownDistinct(v.Distinct, stats.Rows)),
				r.sampledValues(c.Type, common), frequencies(v.Common), r.sampledValues(c.Type, v.Histogram))
		}
	}
	return nil
}

// shownDistinct returns n_distinct. A count above a tenth of the rows is expected to grow with the
// table, and is shown as a negative fraction of the rows.
func shownDistinct(distinct, rows float64) float64 {
	if distinct > rows/10 {
		return -min(1, distinct/rows)
	}
	return distinct
}

func float4(f float64) vector.Datum { return vector.FloatDatum(float64(float32(f))) }

// frequencies returns the shares of common values as a float4[], or NULL for none.
func frequencies(common []estimate.Frequency) vector.Datum {
	if len(common) == 0 {
		return vector.NullDatum
	}
	var b nested.Builder
	b.Reset(vector.Float64)
	for _, f := range common {
		b.Append(float4(f.Share))
	}
	return vector.StringDatum(string(b.AppendTo(nil)))
}

// sampledValues returns the text of an array of values, or NULL for none. Text stands in for
// PostgreSQL's anyarray.
func (r *Reader) sampledValues(t types.Type, values []estimate.Value) vector.Datum {
	if len(values) == 0 {
		return vector.NullDatum
	}
	var texts nested.Builder
	texts.Reset(vector.Bytes)
	for _, v := range values {
		texts.Append(vector.StringDatum(string(value.Append(nil, t.Base(), v.Datum, r.q.Values))))
	}
	array := vector.StringDatum(string(texts.AppendTo(nil)))
	return vector.StringDatum(string(value.Append(nil, types.Of(types.Text).Array(), array, r.q.Values)))
}
