package remotescan

import (
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/meta/schema"
)

// unusedBytes is the length of each pair of fields that is always zero, but that the previous release still reads.
const unusedBytes = 2

// writeSpec appends a Spec for a site. Decimals, Sums and Runs are left out, because rows travel in
// plain form. The Spec must be the end of its message.
func writeSpec(w *wire.Writer, s *read.Spec) {
	route.WriteTable(w, s.Table)
	writeColumns(w, s.Columns)
	w.Int(s.Lo)
	w.Int(s.Hi)
	w.Bool(s.Nulls)
	writeDatums(w, s.Key)
	w.Raw(make([]byte, unusedBytes))
	if w.Bool(len(s.Leads) == 1); len(s.Leads) == 1 {
		w.Datum(s.Leads[0])
	}
	w.Raw(make([]byte, unusedBytes))
	w.Uint(uint64(s.Index))
	writeRanges(w, s.Ranges)
	w.Uint(uint64(s.Order.By))
	w.Bool(s.Order.Desc)
	w.Bool(s.Order.NullsFirst)
	w.Len(s.Order.Skip)
	w.Len(s.Order.Groups)
	w.Len(min(s.Order.Wanted, math.MaxInt32))
	hasKeyRanges := s.KeyRanges != nil
	if len(s.Leads) > 1 || hasKeyRanges {
		writeDatums(w, s.Leads)
	}
	if hasKeyRanges {
		writeRanges(w, s.KeyRanges)
		w.Raw(make([]byte, unusedBytes))
	}
}

func writeRanges(w *wire.Writer, ranges []read.IndexRange) {
	wire.WriteList(w, ranges, func(r read.IndexRange) {
		writeDatums(w, r.Equal)
		writeBound(w, r.Lo)
		writeBound(w, r.Hi)
		w.Bool(r.NotNull)
	})
}

func readRanges(r *wire.Reader) []read.IndexRange {
	return wire.ReadList(r, func() read.IndexRange {
		return read.IndexRange{Equal: readDatums(r), Lo: readBound(r), Hi: readBound(r), NotNull: r.Bool()}
	})
}

// readSpec reads what writeSpec wrote, and checks what a scan would use as an index into a slice.
func readSpec(r *wire.Reader) (s read.Spec) {
	if s.Table = route.ReadTable(r); s.Table == nil {
		return s
	}
	s.Columns, s.Lo, s.Hi, s.Nulls, s.Key = readColumns(r, s.Table), r.Int(), r.Int(), r.Bool(), readDatums(r)
	r.Raw(unusedBytes)
	if r.Bool() {
		s.Leads = []vector.Datum{r.Datum()}
	}
	r.Raw(unusedBytes)
	s.Index, s.Ranges = route.ReadTableID(r), readRanges(r)
	count := func() int { return int(r.UintMax(math.MaxInt32)) }
	s.Order = read.Order{
		By: read.OrderBy(r.UintMax(uint64(read.IndexOrder))), Desc: r.Bool(), NullsFirst: r.Bool(),
		Skip: count(), Groups: count(), Wanted: count(),
	}
	if r.HasMore() {
		if s.Leads = readDatums(r); !slices.IsSortedFunc(s.Leads, read.CompareLeads) {
			r.Fail("invalid lead values")
		}
	}
	if r.HasMore() {
		s.KeyRanges = readRanges(r)
		r.Raw(unusedBytes)
	}
	used, ordered := len(s.Key), len(s.Table.Key)
	for _, span := range s.KeyRanges {
		if used = max(used, len(span.Equal)); span.IsBounded() {
			used = max(used, len(span.Equal)+1)
		}
	}
	if x := s.Table.Index(s.Index); x != nil && s.Order.By == read.IndexOrder {
		ordered = len(x.Keys)
	}
	checkSearch(r, &s)
	if used > len(s.Table.Key) || s.Order.Groups > ordered {
		r.Fail("too many keys")
	}
	return s
}

// checkSearch fails r unless the ranges of a Spec fit its index.
func checkSearch(r *wire.Reader, s *read.Spec) {
	switch x := s.Table.Index(s.Index); {
	case x == nil:
	case x.Inverted:
		malformed := func(span read.IndexRange) bool {
			return len(span.Equal) == 0 || len(span.Equal) > localscan.MaxRangeTerms
		}
		if s.Order.By != read.NoOrder || len(s.Ranges) == 0 || slices.ContainsFunc(s.Ranges, malformed) {
			r.Fail("invalid search of an inverted index")
		}
	case slices.ContainsFunc(s.Ranges, func(span read.IndexRange) bool { return len(span.Equal) > len(x.Keys) }):
		r.Fail("too many keys of the index")
	}
}

func writeColumns(w *wire.Writer, columns []int) {
	wire.WriteList(w, columns, func(o int) { w.Int(int64(o)) })
}

func readColumns(r *wire.Reader, t *schema.Table) []int {
	return wire.ReadList(r, func() int {
		o := r.Int()
		if o != read.Locator && (o < 0 || o >= int64(len(t.Columns))) {
			r.Fail("no such column")
		}
		return int(o)
	})
}

func writeBound(w *wire.Writer, b *read.IndexBound) {
	if w.Bool(b != nil); b != nil {
		w.Datum(b.Value)
		w.Bool(b.Strict)
	}
}

func readBound(r *wire.Reader) *read.IndexBound {
	if !r.Bool() {
		return nil
	}
	return &read.IndexBound{Value: r.Datum(), Strict: r.Bool()}
}

func writeDatums(w *wire.Writer, list []vector.Datum) {
	wire.WriteList(w, list, w.Datum)
}

func readDatums(r *wire.Reader) []vector.Datum {
	return wire.ReadList(r, r.Datum)
}
