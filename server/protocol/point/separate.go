package point

import "slices"

// SeparateTagsFromFields resolves the names that are a tag of some points, and a number or a boolean
// of others. InfluxDB allows that, but one column cannot hold both. The field moves to NAME_field,
// or the tag to NAME_tag if the stored column holds such fields. stored describes the table's columns.
func (b *Batch) SeparateTagsFromFields(t *Table, stored func(name string) (holdsTags, holdsNumbers bool)) {
	// Prometheus has one field, whose name no label can have.
	if !b.Nanoseconds {
		return
	}
	movesTags, movesFields := make([]bool, len(t.Columns)), make([]bool, len(t.Columns))
	for i, name := range t.Columns {
		holdsTags, holdsNumbers := stored(name)
		movesTags[i], movesFields[i] = holdsNumbers && t.isTag[i], !holdsNumbers && (holdsTags || t.isTag[i])
	}
	for _, s := range t.Series {
		for i, v := range b.Values(s.Tags) {
			if movesTags[v.Column] {
				b.moveValue(t, s.Tags, i, "_tag")
			}
		}
	}
	for _, p := range t.Points {
		for i, v := range b.Values(p.Fields) {
			if movesFields[v.Column] && v.Kind != String {
				b.moveValue(t, p.Fields, i, "_field")
			}
		}
	}
}

// moveValue appends a suffix to the column of the i-th value of a span. If another value of the span
// has that column, nothing moves, so that the point is rejected and does not lose a value.
func (b *Batch) moveValue(t *Table, span Span, i int, suffix string) {
	values := b.Values(span)
	column := b.column(t, Shorten(t.Columns[values[i].Column]+suffix))
	if !t.isTag[column] && !slices.ContainsFunc(values, func(v Value) bool { return v.Column == column }) {
		values[i].Column = column
	}
}
