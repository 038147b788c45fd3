package physical

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/expr"
)

// Span is a conjunction of conditions on the leading columns of a key, in the order of those columns.
// Every column but the last has a condition that fixes it. A column's conditions that fix it come before
// its others, the most selective first.
type Span []KeyCond

// Path says how a Scan finds its rows. Everything in it repeats what the scan's Filter or a join above the
// scan says, so the scan may read more rows than the Path allows. Its expressions have no columns, and are
// evaluated when the scan opens. A condition whose value fails is ignored, because the Filter might never
// have come to it.
type Path struct {
	// Guards are the conjuncts of Filter that read no column. Nothing is read unless all are true.
	Guards []expr.Expr
	// Bounds compare the time column with values of its type, so that shards outside them are not read.
	Bounds []KeyCond
	// Implied lists the positions in Filter of the conditions that say nothing but what Bounds do.
	Implied []int
	// Times are the conditions on the time column that come from a Feed, or that list several times.
	Times []KeyCond
	// Lead, if not nil, fixes the first column of the table's order to some values, which the scan seeks.
	Lead *KeyCond
	// Series estimates the number of distinct values in that column, or is 0.
	Series int
	// Locators, if not nil, fixes the ctid. The Path has no spans and no order then.
	Locators *KeyCond
	// KeySpans are spans of the primary key, of which a row must lie in one. With an Index, they serve if
	// the scan decides against that index.
	KeySpans []Span
	// Exact means that KeySpans is one whole key, and says all that Filter does.
	Exact bool
	// Index, if not 0, is the index whose IndexSpans have the rows. Without spans, all its entries are read.
	Index      schema.TableID
	IndexSpans []Span
	// IsForMoments says that the Index, which begins with the time, is only for single times and for ranges that are
	// much shorter than a slice. The scan ignores it for a longer range.
	IsForMoments bool
	// IsProbe says that a Choose only counts the rows, so the result of the statement does not depend on them.
	IsProbe bool
	// EntryConds are comparisons of later keys of the index, in their order, which are tested on the encoded
	// entries. The position after the last key stands for the first column of the primary key.
	EntryConds []KeyCond
	// SkipLocked lets a scan through an index leave out the rows that a Lock above it, of this LockStrength,
	// would skip.
	SkipLocked   bool
	LockStrength LockStrength
	// Order is the order in which the rows come.
	Order ScanOrder
}

// Fixed returns how many leading columns the span fixes.
func (s Span) Fixed() (columns int) {
	for i := range s {
		if s[i].Key == columns && s[i].Op.Fixes() {
			columns++
		}
	}
	return columns
}

// Single returns how many leading columns have one value, which comes from no Feed.
func (s Span) Single() (columns int) {
	for i := range s {
		if c := &s[i]; c.Key == columns && !c.IsFed && (c.Op == KeyEqual || c.Op == KeyNull) {
			columns++
		}
	}
	return columns
}

// IsFed reports whether a condition of the span comes from a Feed.
func (s Span) IsFed() bool { return slices.ContainsFunc(s, func(c KeyCond) bool { return c.IsFed }) }

// VisitsEach reports whether spans begin with KeyEach. If one of them does, all do.
func VisitsEach(spans []Span) bool {
	return len(spans) > 0 && len(spans[0]) > 0 && spans[0][0].Op == KeyEach
}

// ReadsOneKey reports whether the scan looks up a single whole primary key.
func (n *Scan) ReadsOneKey() bool {
	return len(n.KeySpans) == 1 && n.KeySpans[0].Single() == len(n.Table.Key)
}

// Conds calls f for each condition of the path.
func (p *Path) Conds(f func(*KeyCond)) {
	lists := slices.Concat(p.KeySpans, p.IndexSpans, []Span{p.Bounds, p.Times, p.EntryConds})
	for _, list := range lists {
		for i := range list {
			f(&list[i])
		}
	}
	for _, c := range [...]*KeyCond{p.Lead, p.Locators} {
		if c != nil {
			f(c)
		}
	}
}

// Clone returns a copy of the path whose conditions and bounds can be replaced.
func (p *Path) Clone() Path {
	c := *p
	c.Bounds, c.Times, c.EntryConds = slices.Clone(p.Bounds), slices.Clone(p.Times), slices.Clone(p.EntryConds)
	c.KeySpans, c.IndexSpans = cloneSpans(p.KeySpans), cloneSpans(p.IndexSpans)
	for _, cond := range [...]**KeyCond{&c.Lead, &c.Locators} {
		if *cond != nil {
			*cond = new(**cond)
		}
	}
	return c
}

func cloneSpans(spans []Span) []Span {
	spans = slices.Clone(spans)
	for i, s := range spans {
		spans[i] = slices.Clone(s)
	}
	return spans
}
