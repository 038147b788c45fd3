package ddl

import (
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// compressionOption returns "compress", "segmentby" or "orderby" for any spelling of that option of
// TimescaleDB, "tuning" for those that tune its compressed chunks, and "" for all other options.
func compressionOption(written string) string {
	namespace, name, _ := strings.Cut(written, ".")
	if namespace != "timescaledb" && namespace != "tsdb" {
		return ""
	}
	switch name {
	case "compress", "columnstore", "enable_columnstore":
		return "compress"
	case "segmentby", "segment_by", "compress_segmentby":
		return "segmentby"
	case "orderby", "order_by", "compress_orderby":
		return "orderby"
	case "compress_chunk_interval", "compress_chunk_time_interval", "index", "sparse_index", "compress_index", "compress_sparse_index":
		return "tuning"
	}
	return ""
}

// setCompression applies TimescaleDB's compression options to t. Fasti always compresses, so they
// only choose the sort order: the segmentby columns, the orderby columns that precede the time
// column, and then that column. An option that is not listed keeps its columns. rewrite is true if
// an index that the old order served needs entries now. mayReorderKey lets them apply to a primary key that
// begins with the time.
func setCompression(st *bound.Statement, t *schema.Table, list []ast.Option, reset, mayReorderKey bool) (rewrite bool, err error) {
	if len(list) > 0 && !t.Sliced() && !HasTimeFunction(t) {
		return false, sqlerr.New(sqlerr.InvalidParameterValue, "option \"%s\" requires a time column", list[0].Name).At(list[0].Pos)
	}
	segmentBy, orderBy := t.CompressionOrder()
	for _, w := range list {
		v, err := optionValue(w)
		if err != nil {
			return false, err
		}
		name := compressionOption(w.Name)
		if name == "compress" {
			if _, err := v.boolean(w.Name); err != nil {
				return false, err
			}
			continue
		}
		if name == "tuning" || HasTimeFunction(t) {
			st.Notice("storage parameter \"%s\" has no effect", w.Name)
			continue
		}
		var cols []int
		if !reset {
			if cols, err = compressionColumns(t, w, v); err != nil {
				return false, err
			}
		}
		if at := slices.Index(cols, t.Time); name == "orderby" && at >= 0 {
			cols = cols[:at] // later columns would only decide between rows of the same time
		}
		cols = slices.DeleteFunc(cols, func(o int) bool { return o == t.Time })
		switch {
		case len(cols) > 0 && len(t.Key) > 0 && (!mayReorderKey || !t.CanReorderKey(slices.Concat(cols, []int{t.Time}))):
			st.Notice("storage parameter \"%s\" has no effect: the rows are sorted by the primary key", w.Name)
		case !reset && t.HasExplicitOrder():
			st.Notice("storage parameter \"%s\" has no effect: the rows are sorted by order_by", w.Name)
		case name == "orderby":
			orderBy = cols
		default:
			segmentBy = cols
		}
	}
	return setCompressionOrder(t, segmentBy, orderBy), nil
}

// setCompressionOrder sorts t by the columns of both options and then by time. It reports whether an
// index that the old order served needs entries now.
func setCompressionOrder(t *schema.Table, segmentBy, orderBy []int) (rewrite bool) {
	orderBy = slices.DeleteFunc(slices.Clone(orderBy), func(o int) bool { return slices.Contains(segmentBy, o) })
	oldSegmentBy, oldOrderBy := t.CompressionOrder()
	if slices.Equal(segmentBy, oldSegmentBy) && slices.Equal(orderBy, oldOrderBy) {
		return false
	}
	order := slices.Concat(segmentBy, orderBy, []int{t.Time})
	rewrite = t.IndexesNeedOrder(order)
	t.OrderSource, t.OrderWithin = schema.OrderFromSegmentBy, uint16(len(orderBy))
	if len(order) == 1 {
		// Nothing is asked for any more, so an index may choose. Until then, a series that
		// segmentby has named stays together, and so does one that an index relies on.
		if t.OrderSource = schema.OrderFromIndex; rewrite || len(oldOrderBy) == 0 {
			return false
		}
	}
	t.OrderBy, t.OrderedKeys = order, false
	for i := 0; i < len(t.Indexes) && len(t.OrderBy) == 1; i++ {
		t.AdoptOrder(&t.Indexes[i])
	}
	return rewrite
}

// compressionColumns returns the ordinals of the columns that segmentby or orderby lists.
func compressionColumns(t *schema.Table, w ast.Option, v *option) ([]int, error) {
	if v == nil {
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "parameter \"%s\" requires a value", w.Name)
	}
	var cols []int
	for item := range strings.SplitSeq(v.text, ",") {
		if compressionOption(w.Name) == "orderby" {
			item = withoutDirection(item)
		}
		name := resolve.Identifier(item)
		if name == "" {
			continue
		}
		o := t.Column(name)
		switch {
		case o < 0:
			return nil, sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" named in %s does not exist", name, w.Name).At(v.pos)
		case slices.Contains(cols, o):
			return nil, sqlerr.New(sqlerr.DuplicateColumn, "column \"%s\" appears twice in %s", name, w.Name).At(v.pos)
		}
		cols = append(cols, o)
	}
	return cols, nil
}

// withoutDirection removes ASC, DESC and NULLS FIRST or LAST from the end of a sort key.
func withoutDirection(key string) string {
	for _, word := range []string{" first", " last", " nulls", " asc", " desc"} {
		key = strings.TrimSpace(key)
		if n := len(key) - len(word); n > 0 && strings.EqualFold(key[n:], word) {
			key = key[:n]
		}
	}
	return key
}
