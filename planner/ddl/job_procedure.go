package ddl

import (
	"cmp"
	"fmt"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// maxProcedureJobs bounds the jobs of add_job in one database, because the scheduler looks at each every second.
const maxProcedureJobs = 1000

// namedRoutine returns the routine that an argument names, by text or by OID, and that takes the inputs.
// It returns nil if there is none.
func (c *Call) namedRoutine(r *resolve.Resolver, param string, inputs ...types.Type) (*schema.Object, error) {
	name := ast.Name{Parts: resolve.SplitName(c.Text(param))}
	if !c.Arg(param).T.IsString() {
		o := r.View().ObjectByID(schema.ObjectID(c.Int(param)))
		if o == nil {
			return nil, nil
		}
		name.Parts = []string{o.Namespace, o.Name}
	}
	if len(name.Parts) == 0 {
		return nil, sqlerr.New(sqlerr.InvalidName, "invalid name syntax")
	}
	return r.FindFunction(name, inputs), r.CheckSchemaUsage(name)
}

// addJob binds add_job. The result is the name of the new object, which has no ID yet. The
// session replaces it. A dump also passes the owner, and the arguments of alter_job.
func (b *binder) addJob(c *Call) (*bound.Statement, error) {
	if !c.Given("proc") || !c.Given("schedule_interval") {
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "proc and schedule_interval cannot be NULL")
	}
	f, err := c.namedRoutine(b.Resolver, "proc", types.Of(types.Int4), types.Of(types.JSONB))
	switch err = cmp.Or(err, c.Refuse("check_config")); {
	case err != nil:
		return nil, err
	case f == nil:
		return nil, sqlerr.New(sqlerr.UndefinedFunction, "function or procedure %s(integer, jsonb) does not exist", c.Text("proc"))
	case schema.TemporaryNamespace(f.Namespace):
		return nil, sqlerr.NotSupported("a job of a temporary function")
	case len(b.View().Objects(schema.JobObject)) >= maxProcedureJobs:
		return nil, sqlerr.New(sqlerr.ProgramLimitExceeded, "a database can have at most %d jobs of add_job", maxProcedureJobs)
	}
	o := &schema.Object{Kind: schema.JobObject, Depends: []schema.Dependency{{ID: f.ID}}}
	if o.Owner, err = b.jobOwner(c, f); err != nil {
		return nil, err
	}
	j := policy.Job{Object: o, Routine: f, Policy: policy.Default(schema.JobProcedure)}
	if err := b.setJob(c, &j); err != nil {
		return nil, err
	}
	if c.Given("owner") {
		j.NextStartSet = policy.Restored
	}
	// A restore recognizes the job by this name.
	for n := 1; o.Name == "" || b.View().Object(o.Kind, "", o.Name) != nil; n++ {
		o.Name = fmt.Sprintf("%s #%d", j.RoutineName(), n)
	}
	o.Job = &j.Policy
	change, text := bound.NewChange(b.View()), types.Of(types.Text)
	change.AddObject(o)
	change.Plan.Answer, change.Plan.Out = []expr.Expr{expr.Const{Value: vector.StringDatum(o.Name), T: text}}, []physical.Field{{Name: "name", Type: text}}
	return change.Statement("add_job()"), nil
}

// jobOwner returns the owner of a new job that calls f. Each run checks that role's privileges again,
// so a dump, which restores privileges last, can do without the check.
func (b *binder) jobOwner(c *Call, f *schema.Object) (schema.ObjectID, error) {
	if c.Given("owner") {
		return b.NewOwner(c.Text("owner"), "")
	}
	if have, _ := privilege.Rights(b.View(), b.User(), privilege.Object(f)); have&schema.Execute == 0 {
		return 0, privilege.Denied("function", f.Name)
	}
	if role := b.View().ObjectByID(b.User()); role != nil && !role.Role.Login {
		return 0, sqlerr.New(sqlerr.InvalidAuthorization, "permission denied to start background process as role \"%s\"", role.Name).
			WithHint("The owner of a job must have the attribute LOGIN.")
	}
	return b.User(), nil
}
