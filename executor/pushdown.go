package executor

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/fragment"
	"github.com/dejaq/fasti/executor/operator/demand"
	"github.com/dejaq/fasti/executor/operator/exchange"
	"github.com/dejaq/fasti/executor/operator/join"
	"github.com/dejaq/fasti/executor/operator/scan"
	"github.com/dejaq/fasti/executor/operator/values"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/planner/physical"
)

// placement is what a pushdown operator has decided for the plan below it. It does not change
// once operators are built from it.
type placement struct {
	// stays has the nodes that must run here. No fragment is made of a scan that it has.
	stays map[physical.Node]bool
	// sides has the right sides of joins that were read in order to send them.
	sides map[*physical.Join]*fragment.Side
	// rows is the operator that stands for the node remote, which the sites or the time pieces compute.
	remote physical.Node
	rows   op.Operator
}

// split returns how the plan n could run at the sites, or nil.
func (b *builder) split(n physical.Node) *fragment.Split {
	switch {
	case b.env.Pushdown == nil || b.driving != nil && drivingScan(n) == b.driving || b.env.analysis.ForbidsReadAhead(n):
		return nil
	case b.placed == nil:
		return fragment.Find(n, nil)
	}
	return fragment.Find(n, b.placed.stays)
}

// right makes the operators of a join's right side.
func (b *builder) right(n *physical.Join) (op.Operator, error) {
	if b.placed != nil && b.placed.sides[n] != nil {
		return b.placed.sides[n].Reader(), nil
	}
	return b.build(n.Right)
}

// branches returns a Gather for each branch of a UNION ALL below n, if that lets sites aggregate or
// sort their rows. Otherwise it returns nil.
func (b *builder) branches(n *physical.Gather) []physical.Node {
	if b.env.Pushdown == nil || b.scans != nil {
		return nil
	}
	return fragment.Branches(n, b.env.Profile.alias)
}

// union returns the rows of one branch after the other. The caller measures them as one node.
func (b *builder) union(branches []physical.Node) (op.Operator, error) {
	all := make([]op.Operator, len(branches))
	for i, n := range branches {
		var err error
		if all[i], err = b.operator(n); err != nil {
			return nil, err
		}
	}
	return values.NewAppend(all), nil
}

// sharedFragment is the lower part of a Gather's plan, when only that part can run at the sites.
type sharedFragment struct {
	source *pushdown
	rows   *exchange.Shared
}

// shareFragment has the workers of c read the rows of n from one fragment.
func (c *chain) shareFragment(n physical.Node) {
	b, input := c.builder.alone(), n
	if s, ok := n.(*physical.Scan); ok {
		input = fragment.PlainForms(s)
		b.env.Profile.alias(input, s)
	}
	// The new Gather gives each site workers of its own, and this node too if the plan stays here.
	source := &pushdown{builder: b, split: b.split(&physical.Gather{Input: input}), label: n}
	if c.builder.shared == nil {
		c.builder.shared = map[physical.Node]*sharedFragment{}
	}
	c.builder.shared[n] = &sharedFragment{source: source, rows: exchange.NewShared(source)}
}

// pushdown is the operator of a plan that can run at the sites. It decides when it is opened
// whether it does, and only then builds the operators that run here. If a node has to stay, those
// may include another pushdown for the plan below that node.
type pushdown struct {
	builder *builder
	split   *fragment.Split
	label   physical.Node // where EXPLAIN ANALYZE lists the sites

	column int // the arguments of Choose
	keep   op.Keep

	root    op.Operator // nil before Open, and after Close unless it can run again
	open    bool        // root must be closed
	plain   bool        // root depends on nothing that Open has read or started, so it may be used again
	sides   []*fragment.Side
	fed     []*op.Context // in which the sides are read
	running *fragment.Running
}

// Choose implements op.Lazy.
func (p *pushdown) Choose(column int, keep op.Keep) { p.column, p.keep = column, keep }

// Open starts the fragment on its sites, or opens the plan here.
func (p *pushdown) Open(q *op.Context) error {
	placed := &placement{stays: map[physical.Node]bool{}, sides: map[*physical.Join]*fragment.Side{}}
	if outer := p.builder.placed; outer != nil {
		maps.Copy(placed.stays, outer.stays)
		maps.Copy(placed.sides, outer.sides)
	}
	b := p.builder.alone()
	b.serial, b.placed = p.builder.serial, placed
	stays, err := p.start(q, b)
	if err != nil {
		return err
	}
	if p.running != nil {
		stays, placed.remote = p.split.Scan, p.split.At
		if placed.rows, err = p.running.Operator(); err != nil {
			return err
		}
	}
	placed.stays[stays] = true
	plain := p.running == nil && stays == p.split.Scan && len(placed.sides) == 0
	if !plain || !p.plain {
		p.plain = false
		if p.root, err = b.operator(p.split.Top); err != nil {
			return err
		}
		if p.keep != nil {
			op.Choose(p.root, p.column, p.keep)
		}
	}
	p.open, p.plain = true, plain
	return p.root.Open(q)
}

// start starts the fragment, or returns the node that prevents it.
func (p *pushdown) start(q *op.Context, b *builder) (stays physical.Node, err error) {
	s, c := p.split, b.env.Pushdown
	// Whatever keys the joins will look up, a table that is wholly here is read here. The operators can then be
	// kept for the next run. A time-partitioned table is seldom so, and may have many shards to look at.
	if t := s.Scan.Table; !t.Sliced() && slices.ContainsFunc(s.Joins, func(j *physical.Join) bool { return j.Feed != nil }) {
		if divisible, err := c.Router.Divisible(q.Go, read.Whole(t)); !divisible || err != nil {
			return s.Scan, q.Explain(err)
		}
	}
	// A join that tells the scan which keys to look up decides which shards are read.
	// The highest join comes first, because its values may also restrict the right side of a lower one.
	for _, j := range slices.Backward(s.Joins) {
		if j.Feed == nil {
			continue
		}
		if complete, err := p.readSide(q, b, j); !complete || err != nil {
			return j, err
		}
		if q, err = feed(q, j, b.placed.sides[j]); err != nil {
			return nil, err
		}
		p.fed = append(p.fed, q)
	}
	spec, some := scan.SpecOf(q, s.Scan)
	if !some || physical.VisitsEach(s.Scan.IndexSpans) { // only the open scan knows its ranges
		return s.Scan, nil
	}
	if divisible, err := c.Router.Divisible(q.Go, spec); !divisible || err != nil {
		return s.Scan, q.Explain(err)
	}
	f, stays := s.Bind(q)
	if f == nil {
		return stays, nil
	}
	return p.send(q, b, f, spec)
}

// send reads the right sides of the joins and starts f, or returns the node that prevents it.
func (p *pushdown) send(q *op.Context, b *builder, f *fragment.Fragment, spec read.Spec) (stays physical.Node, err error) {
	var sides []*fragment.Side
	for _, j := range p.split.Joins {
		if complete, err := p.readSide(q, b, j); !complete || err != nil {
			return j, err
		}
		sides = append(sides, b.placed.sides[j])
	}
	p.running, err = b.env.Pushdown.Start(q, f, spec, sides, b.env.Profile != nil)
	if errors.Is(err, fragment.ErrVersion) {
		return p.split.Scan, nil
	}
	return nil, err
}

// readSide reads the right side of j unless that has been done, and reports whether it is small
// enough to be sent together with those that were read before.
func (p *pushdown) readSide(q *op.Context, b *builder, j *physical.Join) (complete bool, err error) {
	if side := b.placed.sides[j]; side != nil {
		return side.Complete(), nil
	}
	budget := fragment.SideBudget(q)
	for _, other := range p.split.Joins {
		if side := b.placed.sides[other]; side != nil {
			budget -= side.Bytes()
		}
	}
	// The right side may contain pushdown operators, which must not see b.placed change.
	right := b.alone()
	right.serial, right.placed = b.serial, nil
	input, err := right.build(j.Right)
	if err != nil {
		return false, err
	}
	side, err := fragment.ReadSide(q, input, j.Right.Fields(), budget)
	if p.sides = append(p.sides, side); join.IsDataError(err) && b.defersRightErrors(j) {
		return false, nil // the join stays here, reads the side again, and finds out whether a row needs it
	}
	b.placed.sides[j] = side
	return side.Complete(), err
}

// feed returns a context with the parameter in which j gives its keys to the scan below it. The
// caller must close it.
func feed(q *op.Context, j *physical.Join, side *fragment.Side) (*op.Context, error) {
	build, err := join.NewBuild(side.Reader(), j)
	if err != nil {
		return nil, err
	}
	fed, err := build.Feed(q)
	if err := errors.Join(err, build.Close()); err != nil {
		return nil, err
	}
	return fed.Child(q.Go), nil
}

// sites returns how many sites run the fragment, after Open.
func (p *pushdown) sites() int {
	if p.running == nil {
		return 0
	}
	return p.running.Sites()
}

// Next returns the next rows.
func (p *pushdown) Next() (*vector.Batch, error) { return p.root.Next() }

// Divert implements op.Diverter.
func (p *pushdown) Divert(to op.Sinks) { op.Divert(p.root, to) }

// Figures implements op.Measured.
func (p *pushdown) Figures() []op.Figure {
	if m, ok := p.root.(op.Measured); ok && p.open {
		return m.Figures()
	}
	return nil
}

// Reusable implements op.Reusable. The next Open decides again where the plan runs, and builds what Close has
// not kept. It would do so with the system tables of an earlier run.
func (p *pushdown) Reusable() bool { return p.root != nil || !physical.ReadsVirtual(p.split.Top) }

// Close closes the operators, and ends the fragment.
func (p *pushdown) Close() error {
	var errs []error
	if p.open {
		errs = append(errs, p.root.Close())
	}
	if p.running != nil {
		p.running.Close()
		if profile := p.builder.env.Profile; profile != nil {
			p.running.Report(profile.stats, p.label)
		}
	}
	for _, side := range p.sides {
		errs = append(errs, side.Close())
	}
	for _, q := range p.fed {
		q.Close()
	}
	if !p.plain || !op.CanReuse(p.root) {
		p.root, p.plain = nil, false
	}
	p.open, p.running, p.sides, p.fed = false, nil, nil, nil
	return errors.Join(errs...)
}

// Visit returns the store from which a site reads for a coordinator, and a function that ends it.
type Visit func(ctx context.Context, read []byte) (_ scan.Store, end func(), err error)

// Build is the Build of a fragment.Site.
func (visit Visit) Build(ctx context.Context, t fragment.Task) (_ op.Operator, release func(), err error) {
	store, end, err := visit(ctx, t.Read)
	if err != nil {
		return nil, nil, err
	}
	if t.Kept != nil && t.Kept.Root != nil {
		t.Kept.Rebind(store)
		return t.Kept.Root, end, nil
	}
	built, current := false, &siteTxn{reads: store}
	defer func() { // also after a panic, or the transaction would hold back garbage collection
		if !built {
			end()
		}
	}()
	// The coordinator may stop after any row, so the rows before a failing row have to reach it.
	b := &builder{env: &Env{Txn: current, analysis: demand.Analyze(t.Plan, new(op.Demand))}, inputs: t.Inputs}
	if t.Stats != nil {
		b.env.Profile = &Profile{nodes: t.Stats}
	}
	root, err := b.build(t.Plan)
	if built = err == nil; built && t.Kept != nil {
		t.Kept.Root, t.Kept.Rebind = root, func(store scan.Store) { current.reads = store }
	}
	return root, end, err
}
