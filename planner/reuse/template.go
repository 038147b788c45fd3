package reuse

import (
	"math"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value"
)

const (
	maxTemplateBytes = 256 << 10
	// maxVerdicts bounds template.verdicts, and verdictBytes is about the size of one.
	maxVerdicts, verdictBytes = 32, 32
	// clockShift leads to another time of day in another season.
	clockShift = 182*24*time.Hour + 7*time.Hour + 11*time.Minute
)

// A template is the plan of a shape, with placeholders.
type template struct {
	// isUnfit marks a query whose plan cannot be reused. All other fields except pinned and bytes are then unset.
	isUnfit bool
	// pinned lists slots of literals. If it is not empty, the shapes that include their values may have templates.
	pinned []int
	plan   *planner.Prepared
	patch  patch
	holes  []hole
	// verdicts says whether the template has given the planner's own plan, by the hash of the estimates.
	verdicts map[uint64]bool
	bytes    int
	sizes    Sizes
}

// A hole is a constant that each query supplies.
type hole struct {
	// source is the position of a literal in the shape or, with isCast, of an earlier hole.
	source int
	typ    types.Type
	isCast bool
}

// newTemplate plans a shape with placeholders.
func newTemplate(s *shape, o planner.Options) *template {
	o.Placeholders = &resolve.Placeholders{Slots: make(map[*ast.Const]int, len(s.literals))}
	// A plan can contain the time, as for '{today}'::date[]. Under another clock, such a template
	// differs from the planner's plan and is therefore never used.
	values := *o.Values
	values.Now = values.Now.Add(-clockShift)
	o.Values = &values

	p, err := planWithoutValues(s, o)
	switch {
	case err != nil:
		return unfitTemplate(s, s.argumentSlots())
	case p.DDL || p.Calls || p.AsOf != nil || len(p.Notices) > 0:
		return unfitTemplate(s, nil)
	case len(o.Placeholders.Decisive) > 0:
		return unfitTemplate(s, o.Placeholders.Decisive)
	}
	if unbound := unboundSlots(s, o.Placeholders); len(unbound) > 0 {
		return unfitTemplate(s, unbound)
	}
	unfit := unfitTemplate(s, s.argumentSlots())
	// The names in the plan keep the whole text in memory.
	t := &template{plan: p, verdicts: map[uint64]bool{}, bytes: unfit.bytes + len(s.query.Text) + maxVerdicts*verdictBytes}
	// A literal must be valid even if the rules have removed its condition from the plan. The holes
	// get the numbers of the uses, to which converted placeholders refer.
	for _, use := range o.Placeholders.Uses {
		t.holeOf(use)
	}
	if t.patch, _ = t.findPatch(reflect.ValueOf(p)); t.isUnfit || t.bytes > maxTemplateBytes {
		return unfit
	}
	return t
}

// planWithoutValues plans a shape while its literals hold a text that no statement can contain. Code
// that reads a literal from the syntax tree, as the binder does for nextval('name'), therefore cannot
// put its value into the template.
func planWithoutValues(s *shape, o planner.Options) (*planner.Prepared, error) {
	p := o.Placeholders
	for i, c := range s.literals {
		p.Slots[c], p.Literals = s.slots[i], append(p.Literals, *c)
		c.Raw = "\x00" + strconv.Itoa(s.slots[i])
	}
	defer func() {
		for i, c := range s.literals {
			c.Raw = p.Literals[i].Raw
		}
	}()
	return planner.Plan(s.query.Tree, o)
}

// unboundSlots returns the slots of the literals that the binder has not turned into placeholders.
func unboundSlots(s *shape, p *resolve.Placeholders) (slots []int) {
	for i, c := range s.literals {
		if !slices.Contains(p.Bound, c) {
			slots = append(slots, s.slots[i])
		}
	}
	return slots
}

// unfitTemplate returns the template of a shape that needs the planner unless some literals keep their values.
func unfitTemplate(s *shape, pinned []int) *template {
	const slotBytes = 8
	return &template{isUnfit: true, pinned: pinned, bytes: len(s.key) + int(reflect.TypeFor[template]().Size()) + slotBytes*cap(pinned)}
}

// fill returns the plan for the literals of a query, or nil if they need the planner.
func (t *template) fill(literals []*ast.Const, values *value.Settings) *planner.Prepared {
	constants := make([]expr.Expr, len(t.holes))
	for i, h := range t.holes {
		var c expr.Const
		var ok bool
		if h.isCast {
			operand, _ := constants[h.source].(expr.Const)
			c, ok = bind.NumberAs(operand, h.typ, values)
		} else {
			c, ok = bind.LiteralAs(literals[h.source].Raw, h.typ, values)
		}
		// Rules take advantage of equal values. The shape shows only those that are spelled alike.
		if constants[i] = c; !ok || slices.Contains(constants[:i], constants[i]) {
			return nil
		}
	}
	p := *t.plan
	if t.patch.below != nil {
		t.patch.apply(reflect.ValueOf(&p).Elem(), constants)
	}
	return &p
}

// compare notes and reports whether the template has given the planner's plan for some estimates.
func (t *template) compare(filled, planned *planner.Prepared, estimates uint64) bool {
	if len(t.verdicts) == maxVerdicts {
		clear(t.verdicts)
	}
	t.verdicts[estimates] = reflect.DeepEqual(filled, planned) //nolint:govet // the only errors are notices, and a template has none
	return t.verdicts[estimates]
}

// hashEstimates hashes the sizes of a plan's tables and results, rounded to powers of two.
func hashEstimates(plan physical.Node, tables estimate.Source) (hash uint64) {
	const prime = 1099511628211
	add := func(rows float64) { hash = (hash + 1 + uint64(math.Ilogb(max(1, rows)))) * prime }
	estimate.VisitRows(plan, tables, func(n physical.Node, rows float64) {
		add(rows)
		if scan, ok := n.(*physical.Scan); ok {
			add(tables.TableRows(scan.Table))
		}
	})
	return hash
}
