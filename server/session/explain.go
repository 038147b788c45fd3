package session

import (
	"context"
	"strings"
	"time"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/values"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// explain plans a statement, runs it for ANALYZE, and prints the plan, with the
// shards that its scans read now, of those there are. last is as in execute.
func (s *Session) explain(ctx context.Context, p *portal, st *ast.Explain, last bool, w *pgwire.Writer) error {
	o, err := explainOptions(st)
	if err != nil {
		return err
	}
	inner := p.statement.Subject()
	if e, ok := st.Stmt.(*ast.Execute); ok {
		if inner, err = s.statement(e.Name); err != nil {
			return err
		}
		params, _, err := s.executeParams(ctx, inner, e)
		if err != nil {
			return err
		}
		p = &portal{name: p.name, statement: p.statement, params: params, results: p.results}
	}
	if t, ok := st.Stmt.(*ast.CreateTable); ok && t.Execute != nil {
		run, err := s.asExecuted(ctx, p, t)
		if err != nil {
			return err
		}
		inner = run.statement
		p = &portal{name: p.name, statement: p.statement, params: run.params, results: p.results}
	}
	if !statement.IsPlanned(inner.AST) {
		return sqlerr.NotSupported("EXPLAIN of this statement").At(st.Pos)
	}
	var plan *statement.Plan
	var profile *executor.Profile
	if st.Analyze {
		s.runner.Tx.CommitLate() // its commit comes behind the printing of its plan
		err = s.retryPortal(ctx, p, func() (err error) {
			plan, profile, err = s.analyze(ctx, inner, p, &o)
			return err
		})
	} else if plan, err = s.planExplained(inner, &o); err == nil {
		err = p.takeVariables(inner, plan)
	}
	if err != nil {
		return err
	}
	lines, err := s.printPlan(ctx, plan.Prepared, p, o, profile)
	if err != nil {
		return err
	}
	if err := s.runner.Tx.CommitIfLast(ctx, st.Analyze && last); err != nil {
		return err
	}
	rows := [][]string{{strings.Join(lines, "\n")}} // of a document
	if o.format == "TEXT" {
		rows = rows[:0]
		for _, line := range lines {
			rows = append(rows, []string{line})
		}
	}
	return s.sendText(p, w, rows, "EXPLAIN")
}

// planExplained returns the plan of a statement that EXPLAIN does not run.
func (s *Session) planExplained(st *statement.Statement, o *explaining) (*statement.Plan, error) {
	began := time.Now()
	p, err := s.runner.Plans.Plan(st)
	if err != nil {
		return nil, err
	}
	o.planning = time.Since(began)
	if err := s.runner.Identity.Authorize(p.Prepared); err != nil {
		return nil, err
	}
	for _, n := range p.Notices {
		s.runner.Notice(n)
	}
	return p, nil
}

// explaining is how EXPLAIN prints, and what it has measured of the whole.
type explaining struct {
	format                   string
	verbose, timing, summary bool
	costs, isGeneric         bool
	planning, execution      time.Duration
	memory, files            int64 // bytes
	examined                 int64 // rows
	mode                     string
}

func explainOptions(st *ast.Explain) (o explaining, err error) {
	o = explaining{format: st.Format, verbose: st.Verbose, costs: st.Costs, isGeneric: st.GenericPlan, timing: st.Analyze, summary: st.Analyze}
	if o.format == "" {
		o.format = "TEXT"
	}
	switch {
	case st.GenericPlan && st.Analyze:
		return o, sqlerr.New(sqlerr.InvalidParameterValue, "EXPLAIN options ANALYZE and GENERIC_PLAN cannot be used together")
	case st.WAL && !st.Analyze:
		return o, sqlerr.New(sqlerr.InvalidParameterValue, "EXPLAIN option WAL requires ANALYZE")
	case st.WAL:
		return o, sqlerr.NotSupported("EXPLAIN (WAL)").At(st.Pos)
	case st.Settings:
		return o, sqlerr.NotSupported("EXPLAIN (SETTINGS)").At(st.Pos)
	}
	if st.Timing != nil {
		if o.timing = *st.Timing; o.timing && !st.Analyze {
			return o, sqlerr.New(sqlerr.InvalidParameterValue, "EXPLAIN option TIMING requires ANALYZE")
		}
	}
	if st.Summary != nil {
		o.summary = *st.Summary
	}
	return o, nil
}

// analyze runs a statement to its end, in the current transaction, and drops its rows.
func (s *Session) analyze(ctx context.Context, st *statement.Statement, p *portal, o *explaining) (*statement.Plan, *executor.Profile, error) {
	profile, began := executor.NewProfile(), time.Now()
	examinedBefore := s.runner.Recorder.Rows.Examined() // by an earlier attempt, or by the calling function
	var q *op.Context
	accept := func(plan *statement.Plan) (statement.Opening, error) {
		if plan.Copy != nil {
			return statement.Opening{}, sqlerr.NotSupported("EXPLAIN ANALYZE of COPY")
		}
		o.planning, began, o.mode = time.Since(began), time.Now(), s.runner.Mode()
		err := p.takeVariables(st, plan)
		return statement.Opening{Params: p.params, Profile: profile}, err
	}
	drain := func(e *statement.Execution) error {
		q = e.Context
		if err := e.Discard(); err != nil {
			return err
		}
		return e.End() // operators tell what they did when they are closed
	}
	plan, err := s.runner.Run(ctx, statement.Request{Origin: statement.FromClient, Statement: st}, statement.Sink{Accept: accept, Drain: drain})
	if err != nil {
		return nil, nil, err
	}
	o.execution, o.memory, o.files = time.Since(began), q.Memory.Peak(), q.Spool.Written()
	o.examined = s.runner.Recorder.Rows.Examined() - examinedBefore
	return plan, profile, nil
}

// printPlan returns the lines of a plan; profile is nil when it was not run.
func (s *Session) printPlan(ctx context.Context, plan *planner.Prepared, p *portal, o explaining, profile *executor.Profile) ([]string, error) {
	t, err := s.runner.Tx.TxnAtSnapshot(ctx)
	if err != nil {
		return nil, err
	}
	q, err := s.runner.NewContext(ctx, p.params)
	if err != nil {
		return nil, err
	}
	defer q.Close()
	shards := s.shards(q, t)
	options := planner.ExplainOptions{Format: o.format, Verbose: o.verbose, NoTiming: !o.timing, Shards: shards.count, HidesRows: s.runner.Identity.HidesCounts(plan)}
	if o.isGeneric { // the shards depend on the values of the parameters
		options.Shards = nil
	} else if n, ok := plan.Plan.(*physical.Precompute); ok && !options.HidesRows {
		_ = values.AddParams(q, n) // without them, the scans count all their shards
	}
	if o.costs {
		tables := s.runner.Plans.Estimates()
		if options.HidesRows {
			tables.Statistics = nil // the samples have hidden rows, which is why pg_stats omits them too
		}
		options.Estimates = estimate.Plan(plan.Plan, tables)
	}
	if o.summary {
		options.Summary = append(options.Summary, inMilliseconds("Planning Time", o.planning))
	}
	if profile != nil {
		options.Actual = func(n physical.Node) *planner.Actual { return actual(profile.Of(n)) }
		if o.summary {
			options.Summary = append(options.Summary, inMilliseconds("Execution Time", o.execution))
		}
		if o.summary && o.verbose {
			options.Summary = append(options.Summary, planner.Figure{Name: "Mode", Words: o.mode})
		}
		if o.summary && !options.HidesRows {
			options.Summary = append(options.Summary, planner.Figure{Name: "Rows Examined", Value: float64(o.examined)}, inKilobytes("Peak Memory", o.memory))
			if o.files > 0 {
				options.Summary = append(options.Summary, inKilobytes("Temporary Files", o.files))
			}
		}
	}
	lines, err := planner.Explain(plan.Plan, options)
	if err != nil {
		return nil, err
	}
	return lines, shards.err
}

// shardCounter counts the shards of scans and keeps the first error.
type shardCounter struct {
	q   *op.Context
	env *executor.Env
	err error
}

func (s *Session) shards(q *op.Context, t *txn.Txn) *shardCounter {
	return &shardCounter{q: q, env: s.runner.Env(executor.Over(t))}
}

func (c *shardCounter) count(scan *physical.Scan) (kept, known int) {
	kept, known, err := executor.Shards(c.q, c.env, scan)
	if err != nil && c.err == nil {
		c.err = err
	}
	return kept, known
}

func actual(s *op.Stats) *planner.Actual {
	if s == nil {
		return nil
	}
	a := &planner.Actual{Loops: s.Loops, Rows: s.Rows, Startup: s.Startup, Total: s.Total}
	for _, site := range s.Sites {
		a.Sites = append(a.Sites, planner.Site{Node: uint64(site.Node), Rows: site.Rows, Bytes: site.Bytes, Time: site.Time})
	}
	for _, f := range s.Figures {
		if f.Bytes {
			a.Figures = append(a.Figures, inKilobytes(f.Name, f.Value))
		} else {
			a.Figures = append(a.Figures, planner.Figure{Name: f.Name, Value: float64(f.Value)})
		}
	}
	return a
}

func inMilliseconds(name string, d time.Duration) planner.Figure {
	return planner.Figure{Name: name, Value: float64(d) / 1e6, Unit: "ms"}
}

func inKilobytes(name string, bytes int64) planner.Figure {
	return planner.Figure{Name: name, Value: float64((bytes + 1023) >> 10), Unit: "kB"}
}
