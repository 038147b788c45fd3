package planner

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// ExplainOptions say what EXPLAIN prints.
type ExplainOptions struct {
	// Format is "TEXT" (also ""), "JSON", "YAML" or "XML".
	Format string
	// Verbose adds the output columns of each node, and shows projections.
	Verbose bool
	// Shards tells how many shards a scan reads of those that its table has; the
	// planner does no I/O, so the caller counts. nil: not shown.
	Shards func(*physical.Scan) (kept, known int)
	// Actual tells what was done for a node, nil when nothing was: EXPLAIN ANALYZE.
	// It is nil for a plan that was not run.
	Actual func(physical.Node) *Actual
	// HidesRows leaves out everything that Actual tells but the rows and times of the whole plan, and the
	// shards. Any other count may include rows that row level security or a view hides.
	HidesRows bool
	// Estimates holds the costs and rows of the nodes; nil for COSTS OFF.
	Estimates map[physical.Node]estimate.Node
	// NoTiming leaves the times of nodes out.
	NoTiming bool
	// Summary stands below the plan: "Planning Time" and the like.
	Summary []Figure
}

// Actual is what the operators of a node have done, in all Loops together.
type Actual struct {
	Loops, Rows    int64
	Startup, Total time.Duration
	Figures        []Figure
	// Sites are the nodes of the cluster that ran this node and those below it.
	Sites []Site
}

// Site is what one node of the cluster did for a part of a plan, in all loops together.
type Site struct {
	Node        uint64
	Rows, Bytes int64 // the rows that it sent, and the bytes that travelled in both directions
	Time        time.Duration
}

func (s Site) milliseconds() string { return Figure{Value: float64(s.Time) / 1e6, Unit: "ms"}.number() }

// Figure is a number with its unit: "kB", "ms" or "". If Words is set, it takes the place of both.
type Figure struct {
	Name  string
	Value float64
	Unit  string
	Words string
}

func (f Figure) number() string {
	if f.Unit == "ms" {
		return strconv.FormatFloat(f.Value, 'f', 3, 64)
	}
	return strconv.FormatFloat(f.Value, 'f', -1, 64)
}

// text prints f as PostgreSQL does: times with a blank before the unit.
func (f Figure) text() string {
	if f.Words != "" {
		return f.Name + ": " + f.Words
	}
	switch f.Unit {
	case "":
		return f.Name + ": " + f.number()
	case "ms":
		return f.Name + ": " + f.number() + " ms"
	}
	return f.Name + ": " + f.number() + f.Unit
}

// per returns n for one loop.
func (a *Actual) per(n float64) float64 { return n / float64(max(a.Loops, 1)) }

func (a *Actual) milliseconds(d time.Duration) string {
	return strconv.FormatFloat(a.per(float64(d)/1e6), 'f', 3, 64)
}

func (a *Actual) rows() string {
	return strconv.FormatFloat(a.per(float64(a.Rows)), 'f', 0, 64)
}

// Explain prints a plan in PostgreSQL's layout, one string a line.
func Explain(plan physical.Node, o ExplainOptions) ([]string, error) {
	switch n := plan.(type) {
	case *physical.CreateTableAs:
		plan = n.Input
	case *physical.Change: // of CREATE TABLE AS when there is a table
		return nil, nil
	}
	x := &explainer{o: o, d: deparser{qualify: scans(plan) > 1 || o.Verbose, chunks: map[*physical.Chunk]physical.Node{}}}
	if o.HidesRows {
		x.o.Actual, x.o.Shards = nil, nil
	}
	x.d.findChunks(plan, nil)
	root := x.node(plan)
	if o.HidesRows && o.Actual != nil {
		root.ran, root.timing = true, !o.NoTiming
		if a := o.Actual(plan); a != nil {
			root.actual = &Actual{Loops: a.Loops, Rows: a.Rows, Startup: a.Startup, Total: a.Total}
		}
		root.add("Other Counts", "hidden by row security")
	}
	switch strings.ToUpper(o.Format) {
	case "", "TEXT":
		lines := root.lines(nil, "", true)
		for _, f := range o.Summary {
			lines = append(lines, f.text())
		}
		return lines, nil
	}
	lines, ok := root.formatted(strings.ToUpper(o.Format), o.Summary)
	if !ok {
		return nil, sqlerr.NotSupported("EXPLAIN (FORMAT %s)", strings.ToUpper(o.Format))
	}
	return lines, nil
}

// scans counts the tables of a plan.
func scans(n physical.Node) int {
	k := 0
	switch n := n.(type) {
	case *physical.Scan, *physical.VirtualScan, *physical.ArchiveScan, *physical.CTEScan:
		k = 1
	case *physical.Choose:
		if n.GivesWay {
			return scans(n.Branches[0])
		}
	case *physical.Attempt:
		return scans(n.Input)
	}
	for _, in := range n.Inputs() {
		k += scans(in)
	}
	return k
}

// block is one printed node.
type block struct {
	label string // "Hash Left Join", "Scan on flights f"
	kind  string // "Hash Join", "Scan": Node Type of JSON
	about []prop // what the label says beside it: "Join Type", "Relation Name", "Alias"
	props []prop
	in    []*block

	subplan string // a heading such as "CTE name" or "Probe 1"; "" for none

	estimate *estimate.Node // nil for COSTS OFF

	ran    bool // the plan was run; actual is nil when the node was not
	timing bool
	actual *Actual
	sites  []Site
}

type prop struct {
	name, text string
	list       []string // what text joins, of a list
}

// addList adds a property that is a list.
func (b *block) addList(name string, list []string) {
	b.props = append(b.props, prop{name, strings.Join(list, ", "), list})
}

func (b *block) add(name, format string, args ...any) {
	b.props = append(b.props, prop{name: name, text: fmt.Sprintf(format, args...)})
}

func (b *block) has(name string) bool {
	for _, p := range b.props {
		if p.name == name {
			return true
		}
	}
	return false
}

func (b *block) lines(dst []string, indent string, root bool) []string {
	arrow := ""
	if b.subplan != "" {
		dst = append(dst, indent+b.subplan)
		indent += "  "
	}
	if !root {
		arrow = "->  "
	}
	dst = append(dst, indent+arrow+b.label+b.estimated()+b.measured())
	below := indent + "  "
	if !root {
		below = indent + "      "
	}
	for _, p := range b.props {
		dst = append(dst, below+p.name+": "+p.text)
	}
	if b.actual != nil {
		for _, f := range b.actual.Figures {
			dst = append(dst, below+f.text())
		}
	}
	for _, s := range b.sites {
		line := fmt.Sprintf("%sNode %d: rows=%d bytes=%d", below, s.Node, s.Rows, s.Bytes)
		if b.timing {
			line += " time=" + s.milliseconds()
		}
		dst = append(dst, line)
	}
	for _, in := range b.in {
		dst = in.lines(dst, below, false)
	}
	return dst
}

// estimated returns the estimates that follow the label of a node.
func (b *block) estimated() string {
	e := b.estimate
	if e == nil {
		return ""
	}
	return fmt.Sprintf("  (cost=%.2f..%.2f rows=%.0f width=%d)", e.Startup, e.Total, e.Rows, e.Width)
}

// withEstimate shows the estimate of n in b, which is the block of n or, if n is not printed, of the
// node below it.
func (x *explainer) withEstimate(b *block, n physical.Node) *block {
	if e, ok := x.o.Estimates[n]; ok {
		b.estimate = &e
	}
	return b
}

// measured returns what stands behind the label of a node in a plan that was run.
func (b *block) measured() string {
	switch a := b.actual; {
	case !b.ran:
		return ""
	case a == nil || a.Loops == 0:
		return " (never executed)"
	case b.timing:
		return fmt.Sprintf(" (actual time=%s..%s rows=%s loops=%d)", a.milliseconds(a.Startup), a.milliseconds(a.Total), a.rows(), a.Loops)
	default:
		return fmt.Sprintf(" (actual rows=%s loops=%d)", a.rows(), a.Loops)
	}
}

type explainer struct {
	o ExplainOptions
	d deparser
}

// node makes the block of n and of what is below it.
func (x *explainer) node(n physical.Node) *block {
	if p, ok := n.(*physical.Precompute); ok {
		x.d.precomputed = append(x.d.precomputed, p)
		if x.o.Actual != nil && x.o.Actual(p.Input) == nil && x.o.Actual(p.Otherwise) != nil {
			x.d.findChunks(p.Otherwise, nil)
			return x.node(p.Otherwise)
		}
		return x.node(p.Input)
	}
	if c, ok := n.(*physical.Choose); ok && c.GivesWay && (x.o.Actual == nil || x.o.Actual(c.Branches[1]) == nil) {
		return x.node(c.Branches[0])
	}
	if a, ok := n.(*physical.Attempt); ok && (x.o.Actual == nil || x.o.Actual(a.Otherwise) == nil) {
		return x.node(a.Input)
	}
	if w, ok := n.(*physical.With); ok {
		b, q := x.node(w.Input), x.node(w.Query)
		q.subplan = "CTE " + w.Name
		b.in = append([]*block{q}, b.in...)
		return b
	}
	if c, ok := n.(*physical.Chunked); ok {
		return x.chunked(c)
	}
	if p, ok := n.(*physical.Project); ok && !x.o.Verbose {
		if v, ok := p.Input.(*physical.Values); !ok || len(v.Out) > 0 {
			return x.withSites(x.node(p.Input), p)
		}
		return x.withEstimate(x.leaf("Result", ""), p)
	}
	if f, ok := n.(*physical.Filter); ok && x.o.Actual == nil {
		// As in PostgreSQL, the filter is a line of the node below.
		if b := x.node(f.Input); !b.has("Filter") && b.kind != "Project" {
			b.add("Filter", "%s", x.d.conjunction(f.Conds, f.Input))
			return x.withEstimate(b, f)
		}
	}
	b := x.withEstimate(x.describe(n), n)
	if x.o.Verbose && len(n.Fields()) > 0 {
		var cols []string
		for i := range n.Fields() {
			cols = append(cols, x.d.column(n, i))
		}
		b.props = append([]prop{{"Output", strings.Join(cols, ", "), cols}}, b.props...)
	}
	if x.o.Actual != nil {
		b.ran, b.timing, b.actual = true, !x.o.NoTiming, x.o.Actual(n)
		x.withSites(b, n)
	}
	if b.kind == "Function Scan" && x.o.Actual == nil {
		return b
	}
	for _, in := range n.Inputs() {
		b.in = append(b.in, x.node(in))
	}
	if c, ok := n.(*physical.Choose); ok {
		b.nameBranches(c)
	}
	return b
}

// nameBranches numbers the inputs in the block of n, puts the probes first, and says which branches have run.
func (b *block) nameBranches(n *physical.Choose) {
	branches, probes := b.in[:len(n.Branches)], b.in[len(n.Branches):]
	for i, probe := range probes {
		probe.subplan = fmt.Sprint("Probe ", i+1)
	}
	var taken []string
	for i, branch := range branches {
		if branch.subplan = fmt.Sprint("Branch ", i+1); branch.actual != nil && branch.actual.Loops > 0 {
			taken = append(taken, strconv.Itoa(i+1))
		}
	}
	if b.in = slices.Concat(probes, branches); taken != nil {
		b.addList("Branch Taken", taken)
	}
}

// withSites lists the sites that ran n in b, which is the block of n or, if n is not printed, of
// the node below it.
func (x *explainer) withSites(b *block, n physical.Node) *block {
	if x.o.Actual != nil {
		if a := x.o.Actual(n); a != nil {
			b.sites = append(b.sites, a.Sites...)
		}
	}
	return b
}

// projectSet prints set-returning functions: over no input but one empty row they
// are a function scan.
func (x *explainer) projectSet(n *physical.ProjectSet) *block {
	calls := make([]string, len(n.Calls))
	name := ""
	for i, c := range n.Calls {
		if c.Func == "" {
			calls[i] = x.d.list(c.Args, n.Input)
			continue
		}
		sig := function.ByID(c.Func)
		args := c.Args
		if name = sig.DisplayName(); sig.Untyped() {
			args = args[:len(sig.Args)] // without the names of the columns
		}
		calls[i] = name + "(" + x.d.list(args, n.Input) + ")"
	}
	b := x.leaf("ProjectSet", "")
	if v, ok := n.Input.(*physical.Values); ok && len(v.Out) == 0 {
		if b = x.leaf("Function Scan", ""); len(calls) == 1 {
			b = x.leaf("Function Scan", name)
		}
	}
	b.add("Function Call", "%s", strings.Join(calls, ", "))
	return b
}

func (x *explainer) leaf(kind, on string) *block {
	if on == "" {
		return &block{label: kind, kind: kind}
	}
	return &block{label: kind + " on " + on, kind: kind}
}

// onTable makes the block of a node that reads or writes a table.
func (x *explainer) onTable(kind string, t *schema.Table, alias string) *block {
	b := x.leaf(kind, tableName(t, alias))
	b.about = append(b.about, prop{name: "Relation Name", text: t.Name})
	if x.o.Verbose && t.Namespace != "" {
		b.about = append(b.about, prop{name: "Schema", text: t.Namespace})
	}
	b.about = append(b.about, prop{name: "Alias", text: cmp.Or(alias, t.Name)})
	return b
}

func tableName(t *schema.Table, alias string) string {
	s := quote(t.Name)
	if t.Namespace != "" && t.Namespace != "public" {
		s = quote(t.Namespace) + "." + s
	}
	if alias != "" && alias != t.Name {
		s += " " + quote(alias)
	}
	return s
}

func (x *explainer) describe(n physical.Node) *block {
	switch n := n.(type) {
	case *physical.Scan:
		return x.scan(n)
	case *physical.ArchiveScan:
		return x.onTable("Archive Scan", n.Table, n.Alias)
	case *physical.VirtualScan:
		return x.onTable("Virtual Scan", &schema.Table{Namespace: n.Namespace, Name: n.Name}, n.Alias)
	case *physical.Input:
		return x.leaf("Copy Input", "")
	case *physical.Values:
		if len(n.Out) == 0 {
			return x.leaf("Result", "")
		}
		b := x.leaf("Values Scan", "")
		b.add("Rows", "%d", len(n.Rows))
		return b
	case *physical.ProjectSet:
		return x.projectSet(n)
	case *physical.Filter:
		b := x.leaf("Filter", "")
		b.add("Filter", "%s", x.d.conjunction(n.Conds, n.Input))
		return b
	case *physical.Project:
		return x.leaf("Project", "")
	case *physical.Aggregate:
		return x.aggregate(n)
	case *physical.Join:
		return x.join(n)
	case *physical.AsofSearch:
		b := x.join(&n.Join)
		b.add("Searches Times", "$%d to $%d", n.First, n.First+1)
		return b
	case *physical.Attempt:
		return x.leaf("Sort After All", "")
	case *physical.Choose:
		b := x.leaf("Choose", "")
		switch {
		case len(n.Probes) == 0:
			b.add("Row Limit", "%d", n.Most)
		case n.Most == 0 && n.Feed != nil:
			b.add("Key Limit", "%d", n.Feed.Most)
		default:
			b.add("Probe Limit", "%d", n.Most)
		}
		b.add("Default Branch", "%d", n.Otherwise+1)
		return b
	case *physical.Recursive:
		return x.leaf("Recursive Union", "")
	case *physical.CTEScan:
		return x.leaf("CTE Scan", tableName(&schema.Table{Name: n.Name}, n.Alias))
	case *physical.WorkTable:
		return &block{label: fmt.Sprintf("WorkTable Scan %d", n.ID), kind: "WorkTable Scan"}
	case *physical.Apply:
		kind := map[physical.JoinKind]string{physical.Left: " Left Join", physical.Semi: " Semi Join", physical.Anti: " Anti Join"}[n.Kind]
		b := x.leaf("Nested Loop"+kind, "")
		params := make([]string, len(n.Params))
		for i, p := range n.Params {
			params[i] = fmt.Sprintf("$%d = %s", n.First+i, x.d.column(n.Left, p))
		}
		b.add("Params", "%s", strings.Join(params, ", "))
		if len(n.Residual) > 0 {
			b.add("Join Filter", "%s", x.d.conjunction(n.Residual, n.Left, n.Right))
		}
		return b
	case *physical.Sort:
		return x.sort(n)
	case *physical.Limit:
		b := x.leaf("Limit", "")
		if n.Count != nil {
			b.add("Count", "%s", x.d.text(n.Count))
		}
		if n.Offset != nil {
			b.add("Offset", "%s", x.d.text(n.Offset))
		}
		return b
	case *physical.Window:
		return x.leaf("WindowAgg", "")
	case *physical.GapFill:
		b := x.leaf("GapFill", "")
		b.add("From", "%s", x.d.text(n.Start))
		b.add("To", "%s", x.d.text(n.Finish))
		return b
	case *physical.Append:
		b := x.leaf("Append", "")
		if n.Order != nil {
			b = x.leaf("Merge Append", "")
			b.addList("Sort Key", x.d.sortKeys(n.Order, n.All[0]))
		}
		if n.Pruning != nil {
			b.add("Partition Pruning", "at run time")
		}
		return b
	case *physical.DistinctOn:
		b := x.leaf("Unique", "")
		b.add("Unique Key", "%s", x.d.list(n.Keys, n.Input))
		return b
	case *physical.Fetch:
		return x.onTable("Fetch Rows", n.Table, n.Alias)
	case *physical.Lock:
		return x.leaf("LockRows", "")
	case *physical.SingleRow:
		return x.leaf("Single Row", "")
	case *physical.Repartition:
		b := x.leaf("Repartition", "")
		if n.Range != nil {
			b.addList("Range Key", x.d.sortKeys([]physical.SortKey{*n.Range}, n.Input))
		} else {
			b.add("Hash Key", "%s", x.d.list(n.Keys, n.Input))
		}
		return b
	case *physical.Pieces:
		b := x.leaf("Time Pieces", "")
		b.add("Reach", "%d preceding, %d following", n.Behind, n.Ahead)
		return b
	case *physical.PieceResults:
		return x.leaf("Append Results of Pieces", "")
	case *physical.PartitionTop:
		b := x.leaf("Partition Top", "")
		b.add("Count", "%s", x.d.text(n.Count))
		return b
	case *physical.Gather:
		return x.leaf("Gather", "")
	case *physical.Insert:
		return x.onTable("Insert", n.Table, "")
	case *physical.Conflict:
		return x.conflict(n)
	case *physical.Upsert:
		if n.Merge {
			return x.onTable("Merge", n.Table, "")
		}
		return x.onTable("Insert", n.Table, "")
	case *physical.Update:
		return x.onTable("Update", n.Table, "")
	case *physical.Delete:
		return x.onTable("Delete", n.Table, "")
	}
	return x.leaf("Utility Statement", "")
}

func (x *explainer) sort(n *physical.Sort) *block {
	kind := "Sort"
	if n.Slices || n.Presorted > 0 {
		kind = "Incremental Sort"
	}
	b := x.leaf(kind, "")
	b.addList("Sort Key", x.d.sortKeys(n.Keys, n.Input))
	switch {
	case n.Slices:
		b.add("Presorted Key", "slices of %s", x.d.text(n.Keys[0].Expr, n.Input))
	case n.Presorted > 0:
		b.add("Presorted Key", "%s", x.d.list(physical.KeyExprs(n.Keys[:n.Presorted]), n.Input))
	}
	if n.Limit >= 0 {
		b.add("Rows Kept", "%d", n.Limit)
	}
	return b
}

// conflict prints what PostgreSQL prints below Insert.
func (x *explainer) conflict(n *physical.Conflict) *block {
	b := x.onTable("Conflict", n.Table, "")
	b.add("Conflict Resolution", "%s", map[bool]string{false: "NOTHING", true: "UPDATE"}[n.Update])
	var names []string
	for _, id := range n.Arbiters {
		names = append(names, quote(n.Table.UniqueName(id)))
	}
	if len(names) > 0 {
		b.add("Conflict Arbiter Indexes", "%s", strings.Join(names, ", "))
	}
	return b
}

func (x *explainer) scan(n *physical.Scan) *block {
	kind := "Scan"
	if n.Locators != nil {
		kind = "Tid Scan"
	} else if n.KeySpans != nil && (len(n.KeySpans) > 1 || n.KeySpans[0].Single() == len(n.Table.Key) || n.KeySpans[0].Single() < n.KeySpans[0].Fixed()) {
		kind = "Key Scan"
	}
	on := tableName(n.Table, n.Alias)
	b := x.onTable(kind, n.Table, n.Alias)
	if index := n.Table.Index(n.Index); index != nil {
		about := b.about
		b = x.indexScan(n, index, on)
		b.about = append(about, prop{name: "Index Name", text: index.Name})
	}
	if m := n.Sample; m != nil {
		b.label, b.kind = "Sample Scan on "+on, "Sample Scan"
		text := map[bool]string{false: "bernoulli", true: "system"}[m.System] + " (" + x.d.text(m.Percent) + ")"
		if m.Seed != nil {
			text += " REPEATABLE (" + x.d.text(m.Seed) + ")"
		}
		b.add("Sampling", "%s", text)
	}
	if n.KeySpans != nil && (n.Index == 0 || n.Order.By == physical.NoOrder && x.o.Verbose) {
		b.add("Key Cond", "%s", x.spans(n, n.KeySpans, func(key int) string { return x.d.name(n.Alias, n.Table.Columns[n.Table.Key[key]].Name) }))
	}
	if n.Locators != nil {
		b.add("TID Cond", "%s", x.keyCond(n, n.Locators, x.d.name(n.Alias, "ctid")))
	}
	if n.Order.By == physical.KeyOrder {
		b.label, b.kind = "Key Scan on "+on, "Key Scan"
		if n.Order.Desc {
			b.label, b.kind = "Key Scan Backward on "+on, "Key Scan Backward"
		}
		if n.Order.Groups > 0 {
			var keys []string
			for _, o := range n.Table.Key[:n.Order.Groups] {
				keys = append(keys, x.d.name(n.Alias, n.Table.Columns[o].Name))
			}
			b.add("First Rows Of", "%s", strings.Join(keys, ", "))
		}
	}
	timeName := func(int) string { return x.d.name(n.Alias, n.Table.Columns[n.Table.Time].Name) }
	if len(n.Bounds) > 0 {
		b.add("Time Bounds", "%s", x.spans(n, []physical.Span{n.Bounds}, timeName))
	}
	if n.Times != nil {
		b.add("Time Cond", "%s", x.spans(n, []physical.Span{n.Times}, timeName))
	}
	if n.Lead != nil && (n.Lead.Op != physical.KeyEqual || n.Lead.IsFed) && n.Index == 0 && n.KeySpans == nil {
		b.add("Seek Cond", "%s", x.keyCond(n, n.Lead, x.d.name(n.Alias, n.Table.Columns[n.Table.SortedBy()[0]].Name)))
	}
	if l := n.BucketLimit; l != nil {
		b.add("Stops After", "%d values of %s", l.Count, x.d.text(l.Bucket, n))
	}
	if l := n.SeriesLimit; l != nil {
		label := "Seeks Least"
		if l.Desc {
			label = "Seeks Greatest"
		}
		b.add(label, "%s", x.d.name(n.Alias, n.Table.Columns[n.Table.SortedBy()[0]].Name))
	}
	if len(n.FirstOf) > 0 {
		var keys []string
		for _, c := range n.FirstOf {
			keys = append(keys, x.d.column(n, c))
		}
		b.add("First Rows Of", "%s", strings.Join(keys, ", "))
	}
	if rest := unindexed(n); len(rest) > 0 {
		b.add("Filter", "%s", x.d.conjunction(rest, n))
	}
	if x.o.Shards != nil {
		kept, known := x.o.Shards(n)
		b.add("Shards", "%d of %d", kept, known)
	}
	return b
}

func all(conds []string) string {
	if len(conds) == 1 {
		return conds[0]
	}
	return "(" + strings.Join(conds, " AND ") + ")"
}

func (x *explainer) aggregate(n *physical.Aggregate) *block {
	kind := "Aggregate"
	if len(n.Keys) > 0 {
		kind = "HashAggregate"
	}
	kind = map[physical.AggMode]string{physical.Partial: "Partial ", physical.Final: "Finalize "}[n.Mode] + kind
	b := x.leaf(kind, "")
	if len(n.Keys) > 0 {
		keys := make([]string, len(n.Keys))
		for i := range n.Keys {
			keys[i] = x.d.column(n, i)
		}
		b.addList("Group Key", keys)
	}
	return b
}

// joinTypes are what PostgreSQL calls Join Type in JSON.
var joinTypes = [...]string{
	physical.Inner: "Inner", physical.Left: "Left", physical.Right: "Right", physical.Full: "Full",
	physical.Semi: "Semi", physical.Anti: "Anti", physical.AntiNull: "Null-Aware Anti",
}

func (x *explainer) join(n *physical.Join) *block {
	joinType := joinTypes[n.Kind] + [...]string{physical.Matched: " Semi", physical.Unmatched: " Anti"}[n.Only]
	kind := "Join"
	if n.Kind != physical.Inner {
		kind = joinType + " Join"
	}
	cond := "Hash Cond"
	if n.Asof != physical.NotAsof {
		kind = "ASOF " + kind
	} else if n.Merge != physical.NotMerged {
		kind, cond = "Merge "+kind, "Merge Cond"
	} else if len(n.LeftKeys) > 0 {
		kind = "Hash " + kind
	} else if n.Kind == physical.Inner {
		kind = "Nested Loop"
	} else {
		kind = "Nested Loop " + kind
	}
	b := x.leaf(kind, "")
	b.about = append(b.about, prop{name: "Join Type", text: joinType})
	if how, _, ok := strings.Cut(kind, " "+joinType); ok {
		b.kind = how
		if how != "Nested Loop" {
			b.kind += " Join"
		}
	}
	if len(n.LeftKeys) > 0 {
		var conds []string
		for i := range n.LeftKeys {
			conds = append(conds, "("+x.d.text(n.LeftKeys[i], n.Left)+" = "+x.d.text(n.RightKeys[i], n.Right)+")")
		}
		b.add(cond, "%s", all(conds))
	}
	if n.Asof != physical.NotAsof {
		b.add("ASOF Cond", "(%s %s %s)", x.d.text(n.LeftTime, n.Left), n.Asof, x.d.text(n.RightTime, n.Right))
	}
	if len(n.Inequalities) > 0 {
		var conds []string
		for _, c := range n.Inequalities {
			conds = append(conds, "("+x.d.text(c.Right, n.Right)+" "+c.Op.String()+" "+x.d.text(c.Left, n.Left)+")")
		}
		b.add("Range Cond", "%s", all(conds))
	}
	if len(n.Residual) > 0 {
		b.add("Join Filter", "%s", x.d.conjunction(n.Residual, n.Left, n.Right))
	}
	return b
}
