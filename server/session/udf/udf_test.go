package udf

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/server/protocol/settings"
	"github.com/dejaq/fasti/server/session/quota"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/parse"
	"github.com/dejaq/fasti/sql/syntax/plsyntax"
	"github.com/dejaq/fasti/sql/value"
)

// fakeSession has no storage. It plans over an empty catalog, and records what the runtime asks of it.
// The methods that it lacks panic.
type fakeSession struct {
	Session
	view                           *catalog.View
	values                         value.Settings
	notices                        []string
	statements, commits, openCalls int
}

func (s *fakeSession) View() *catalog.View              { return s.view }
func (s *fakeSession) Values() *value.Settings          { return &s.values }
func (s *fakeSession) Setting(string) (string, bool)    { return "", false }
func (s *fakeSession) ParseOptions() parse.Options      { return parse.Options{} }
func (s *fakeSession) Bodies() *plsyntax.Cache          { return nil }
func (s *fakeSession) Status() Status                   { return Status{HasTransaction: true} }
func (s *fakeSession) StateVersion() quota.StateVersion { return quota.StateVersion{} }
func (s *fakeSession) Pace(context.Context)             {}
func (s *fakeSession) Notice(n *sqlerr.Error)           { s.notices = append(s.notices, n.Message) }

func (s *fakeSession) DetachError(_ context.Context, err error) error { return err }

func (s *fakeSession) PlanOptions(values *value.Settings) planner.Options {
	return planner.Options{View: s.view, Values: values}
}

func (s *fakeSession) NewBudget() (*op.Account, time.Time) {
	return op.NewAccount(nil, 1<<20), time.Time{}
}

func (s *fakeSession) NewContext(ctx context.Context) (*op.Context, error) {
	return op.NewContext(ctx, op.Options{Values: &s.values}), nil
}

func (s *fakeSession) EnterCall(context.Context) func() {
	s.openCalls++
	return func() { s.openCalls-- }
}

func (s *fakeSession) Try(_ context.Context, body func() error) (*sqlerr.Error, error) {
	return nil, body()
}

func (s *fakeSession) EndTransaction(context.Context, bool, bool) error {
	s.commits++
	return nil
}

func (s *fakeSession) NewStatement(_ string, _ int, tree ast.Stmt, _ quota.Kind) Statement {
	s.statements++
	return &fakeStatement{session: s, tree: tree}
}

// fakeStatement can be planned, but not run.
type fakeStatement struct {
	Statement
	session *fakeSession
	tree    ast.Stmt
	plan    *Plan
}

func (*fakeStatement) TreeSize() int64 { return 0 }

func (st *fakeStatement) Plan(vars Variables) (*Plan, error) {
	if st.plan != nil && st.plan.binding.Fits(vars.Values) {
		return st.plan, nil
	}
	o := st.session.PlanOptions(st.session.Values())
	o.Variables = routine.NewBinding(st.tree, vars.Scope, vars.Values, nil)
	defer o.Variables.Done()
	p, err := planner.Plan(st.tree, o)
	if err != nil {
		return nil, err
	}
	st.plan = NewPlan(p, o.Variables)
	return st.plan, nil
}

// runBlock runs a DO block in a new session, and checks that its call has ended, even after an error.
func runBlock(t *testing.T, body string, mayCommit bool) (*fakeSession, error) {
	t.Helper()
	s := &fakeSession{view: (&catalog.View{}).In(schema.FirstDatabase)}
	plans := quota.NewCache(op.NewAccount(nil, 64<<20))
	r := New(s, settings.NewRegistry("test", 1).NewVariables(), &plans)
	err := r.RunBlock(t.Context(), &ast.Do{Body: body}, mayCommit)
	require.False(t, r.InCall())
	require.Zero(t, s.openCalls)
	return s, err
}

// A loop parses each of its four expressions once, and computes them without running a statement.
func TestSimpleExpressionsNeedNoStatement(t *testing.T) {
	s, err := runBlock(t, `DECLARE n bigint := 1; BEGIN WHILE n < 1000 LOOP n := n * 2; END LOOP; RAISE NOTICE '%', n + 1; END`, false)
	require.NoError(t, err)
	require.Equal(t, []string{"1025"}, s.notices)
	require.Equal(t, 4, s.statements)
}

// COMMIT reaches the session only if the caller allows it and no exception block is open.
func TestCommitRules(t *testing.T) {
	for _, c := range []struct {
		body      string
		mayCommit bool
		refusal   string
	}{
		{`BEGIN BEGIN NULL; EXCEPTION WHEN others THEN NULL; END; COMMIT; END`, true, ""},
		{`BEGIN COMMIT; END`, false, "invalid transaction termination"},
		{`BEGIN COMMIT; EXCEPTION WHEN division_by_zero THEN NULL; END`, true, "subtransaction is active"},
	} {
		s, err := runBlock(t, c.body, c.mayCommit)
		if c.refusal == "" {
			require.NoError(t, err)
			require.Equal(t, 1, s.commits)
		} else {
			require.ErrorContains(t, err, c.refusal)
			require.Zero(t, s.commits)
		}
	}
}

// settingSession is a fakeSession that can set parameters.
type settingSession struct {
	*fakeSession
	vars *settings.Variables
}

func (s settingSession) SetLocal(name, text string) error {
	return s.vars.Set(settings.Local, name, text)
}

// Plans are valid for one *settings.Values. A helper must get the same one from all callers with equal SET clauses,
// and from a caller without any.
func TestEqualClausesShareSettings(t *testing.T) {
	s := settingSession{&fakeSession{view: (&catalog.View{}).In(schema.FirstDatabase)}, settings.NewRegistry("test", 1).NewVariables()}
	plans := quota.NewCache(op.NewAccount(nil, 64<<20))
	r, outside := New(s, s.vars, &plans), s.vars.Values()
	innermost := func(calls ...string) *settings.Values {
		for _, setting := range calls {
			restore, err := r.applySettings(clausesOf(&schema.Function{Settings: []string{setting}}, 0))
			require.NoError(t, err)
			defer restore()
		}
		return s.vars.Values()
	}
	const pinned, other = "search_path=app", "work_mem=1MB"
	alone, nested := innermost(pinned), innermost(other, pinned)
	require.Equal(t, []string{"app"}, alone.SearchPath("me"))
	require.EqualValues(t, 1<<20, nested.WorkMem)
	require.Same(t, alone, innermost(pinned, pinned))
	require.Same(t, alone, innermost(pinned))
	require.Same(t, nested, innermost(other, pinned))
	require.Same(t, outside, s.vars.Values())
}
