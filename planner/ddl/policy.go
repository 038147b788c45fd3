package ddl

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/logical"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// This file binds TimescaleDB's functions that add and remove policies, with its messages.

// policyNoun returns what the messages call a kind of policy.
func policyNoun(kind schema.JobKind) string {
	return map[schema.JobKind]string{schema.JobRetention: "retention", schema.JobCompression: "columnstore", schema.JobReorder: "reorder"}[kind]
}

// policyTable returns the table of the relation in a policy function's first argument, which the
// current role must own, and that relation's name. It returns nil if the argument is NULL.
func (b *binder) policyTable(c *Call) (*schema.Table, string, error) {
	param := c.Sig.Names[0]
	if !c.Given(param) {
		return nil, "", nil
	}
	t, err := c.Table(b.View(), param)
	if err != nil {
		return nil, "", err
	}
	of := policy.SubjectOf(b.View(), t)
	if err := b.CheckOwner("table", of.Name, of.Owner); err != nil {
		return nil, "", err
	}
	switch ofRollup := c.Given("continuous_aggregate"); {
	case ofRollup && !t.StoresRollup():
		return nil, "", sqlerr.New(sqlerr.FeatureNotSupported, "\"%s\" is not a continuous aggregate", of.Name)
	case HasTimeFunction(t) && (c.Sig.Name == "add_retention_policy" || c.Sig.Name == "add_reorder_policy"):
		return nil, "", c.RefuseTimeFunction(t)
	case !t.Sliced() && !HasTimeFunction(t) && c.Sig.Name != "remove_retention_policy": // which reports that there is no policy
		return nil, "", sqlerr.New(codeNoHypertable, "\"%s\" is not a hypertable or a continuous aggregate", of.Name)
	case t.JobID(schema.JobRefresh) > schema.MaxJobID:
		return nil, "", sqlerr.New(sqlerr.ProgramLimitExceeded, "the OID of \"%s\" is too high for the ID of a job", of.Name)
	}
	return t, of.Name, nil
}

// nullAnswer is the result of a call that does nothing, such as one on a NULL relation.
func (b *binder) nullAnswer(c *Call) *bound.Statement {
	return c.answer(bound.NewChange(b.View()), slices.Repeat([]vector.Datum{vector.NullDatum}, max(len(c.Sig.Outs), 1))...)
}

// policyAnswer returns the statement that makes the change and returns result, unless the call is
// of a procedure or a void function.
func (c *Call) policyAnswer(change *bound.Change, result vector.Datum) *bound.Statement {
	if c.Sig.Result == types.Void {
		return c.answer(change)
	}
	return c.answer(change, result)
}

// storePolicy adds p to n, the change's copy of a table, and answers with the job's ID.
func (c *Call) storePolicy(change *bound.Change, n *schema.Table, p *schema.Policy) *bound.Statement {
	n.SetPolicy(*p)
	return c.policyAnswer(change, vector.IntDatum(int64(n.JobID(p.Kind))))
}

// policyExists answers a call that adds a policy which the relation has already.
func (b *binder) policyExists(c *Call, kind schema.JobKind, name string, same bool) (*bound.Statement, error) {
	exists := sqlerr.New(sqlerr.DuplicateObject, "%s policy already exists for hypertable \"%s\"", policyNoun(kind), name)
	if !c.Bool("if_not_exists") {
		if kind == schema.JobCompression {
			exists = sqlerr.New(sqlerr.DuplicateObject, "columnstore policy already exists for hypertable or continuous aggregate \"%s\"", name).
				WithHint("Set option \"if_not_exists\" to true to avoid error.")
		}
		return nil, exists
	}
	st := c.policyAnswer(bound.NewChange(b.View()), vector.IntDatum(-1))
	if same {
		st.Notice("%s, skipping", exists.Message)
		return st, nil
	}
	exists.Code, exists.Severity = sqlerr.Warning, "WARNING"
	st.Notices = append(st.Notices, exists.WithDetail("A policy already exists with different arguments.").
		WithHint("Remove the existing policy before adding a new one."))
	return st, nil
}

// addRetentionPolicy binds add_retention_policy, which sets the table's option retention.
func (b *binder) addRetentionPolicy(c *Call) (*bound.Statement, error) {
	t, name, err := b.policyTable(c)
	if t == nil {
		return b.nullAnswer(c), err
	}
	if err := c.Refuse("drop_created_before"); err != nil { // the option retention goes by the times of the rows
		return nil, err
	}
	if !c.Given("drop_after") {
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "need to specify one of \"drop_after\" or \"drop_created_before\"")
	}
	after, ok, err := b.ageArgument(c, t, "drop_after")
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "invalid value for parameter drop_after").
			WithHint("Use an interval, or an integer if the time column is one.")
	}
	change := bound.NewChange(b.View())
	n := change.Table(t)
	if err := b.retention(n, after.option()); err != nil {
		return nil, err
	}
	if t.Retention != 0 {
		return b.policyExists(c, schema.JobRetention, name, n.Retention == t.Retention && n.RetentionMonths == t.RetentionMonths)
	}
	p := policy.Default(schema.JobRetention)
	if err := cmp.Or(canExpire(n), CheckTimeChosen(t, "retention"), checkRetentionUnit(n), b.setSchedule(c, &p)); err != nil {
		return nil, err
	}
	if p.Config, err = configText(map[string]any{"drop_after": after.config}); err != nil {
		return nil, err
	}
	return c.storePolicy(change, n, &p), nil
}

// addCompressionPolicy binds add_compression_policy and add_columnstore_policy. The age is only
// recorded, because packed rows can be written like any others, and so all rows are packed.
func (b *binder) addCompressionPolicy(c *Call) (*bound.Statement, error) {
	t, name, err := b.policyTable(c)
	if t == nil {
		return b.nullAnswer(c), err
	}
	afterParam, createdParam := c.Sig.Names[1], c.Sig.Names[len(c.Sig.Names)-1]
	if c.Given(afterParam) == c.Given(createdParam) {
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "need to specify one of \"compress_after\" or \"compress_created_before\"")
	}
	param, key := afterParam, "compress_after"
	if c.Given(createdParam) {
		param, key = createdParam, "compress_created_before"
	}
	after, ok, err := b.ageArgument(c, t, param)
	if err != nil {
		return nil, err
	}
	if !ok {
		return nil, sqlerr.New(sqlerr.FeatureNotSupported, "unsupported compress_after argument type, expected type : interval")
	}
	return b.addPackingPolicy(c, t, name, schema.JobCompression, map[string]any{key: after.config})
}

// addReorderPolicy binds add_reorder_policy. It does not change the table's order, which an index
// on (series, time) has set already; see schema.Table.AdoptOrder.
func (b *binder) addReorderPolicy(c *Call) (*bound.Statement, error) {
	t, name, err := b.policyTable(c)
	if t == nil || !c.Given("index_name") {
		return b.nullAnswer(c), err
	}
	index, columns := c.Text("index_name"), t.Key
	// TimescaleDB creates an index of this name with every hypertable.
	defaultIndex := t.Name + "_" + t.Columns[t.Time].Name + "_idx"
	switch i := slices.IndexFunc(t.Indexes, func(x schema.Index) bool { return x.Name == index }); {
	case i >= 0:
		columns = t.Indexes[i].Columns()
	case index == defaultIndex:
		columns = []int{t.Time}
	case index != t.KeyName || len(t.Key) == 0:
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "invalid reorder index").
			WithHint("The reorder index must be an index on hypertable \"%s\".", name)
	}
	st, err := b.addPackingPolicy(c, t, name, schema.JobReorder, map[string]any{"index_name": index})
	if err == nil && t.Policy(schema.JobReorder) == nil && !slices.Equal(columns, t.OrderBy) && !slices.Equal(columns, t.Key) {
		st.Notice("index \"%s\" does not change the order of \"%s\": the policy packs the rows in the table's own order", index, name)
	}
	return st, err
}

func (b *binder) addPackingPolicy(c *Call, t *schema.Table, name string, kind schema.JobKind, config map[string]any) (*bound.Statement, error) {
	p := policy.Default(kind)
	var err error
	if p.Config, err = configText(config); err != nil {
		return nil, err
	}
	if err := b.setSchedule(c, &p); err != nil {
		return nil, err
	}
	if old := t.Policy(kind); old != nil {
		return b.policyExists(c, kind, name, old.Config == p.Config)
	}
	change := bound.NewChange(b.View())
	return c.storePolicy(change, change.Table(t), &p), nil
}

// addRefreshPolicy binds add_continuous_aggregate_policy. The offsets are checked and recorded, but
// they do not limit a refresh, because a read of the view is exact for all times.
func (b *binder) addRefreshPolicy(c *Call) (*bound.Statement, error) {
	t, name, err := b.policyTable(c)
	if t == nil {
		return b.nullAnswer(c), err
	}
	if !c.Given("schedule_interval") {
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "cannot use NULL schedule interval")
	}
	p := policy.Default(schema.JobRefreshPolicy)
	if err := b.setSchedule(c, &p); err != nil {
		return nil, err
	}
	p.RetryPeriod = p.Every
	config := map[string]any{}
	window := [2]float64{math.Inf(1), math.Inf(-1)}
	for i, param := range []string{"start_offset", "end_offset"} {
		if config[param] = nil; !c.Given(param) {
			continue
		}
		offset, ok, err := b.ageArgument(c, t, param)
		if err != nil {
			return nil, err
		}
		if _, isNumber := offset.config.(int64); !ok || isNumber != (t.TimeUnit != 0) {
			return nil, sqlerr.New(sqlerr.InvalidParameterValue, "invalid parameter value for %s", param).
				WithHint("Use an integer if the time bucket is an integer, and an interval otherwise.")
		}
		config[param], window[i] = offset.config, offset.length
	}
	if r := b.View().ObjectByID(t.RollupID()).Rollup(); r != nil && window[0]-window[1] < 2*nominalLength(r.Bucket.Width) {
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, "policy refresh window too small").
			WithDetail("The start and end offsets must cover at least two buckets in the valid time range of type \"%s\".", t.Columns[t.Time].Type.Plain())
	}
	if p.Config, err = configText(config); err != nil {
		return nil, err
	}
	change := bound.NewChange(b.View())
	old := t.Policy(p.Kind)
	if old == nil {
		return c.storePolicy(change, change.Table(t), &p), nil
	}
	if old.Config != p.Config {
		return nil, sqlerr.NotSupported("a second refresh policy on \"%s\"", name).
			WithHint("One policy refreshes all times, whatever its offsets are.")
	}
	exists := sqlerr.New(sqlerr.InvalidParameterValue, "continuous aggregate refresh policy already exists for \"%s\"", name).
		WithDetail("A refresh policy with the same start and end offset already exists for continuous aggregate \"%s\".", name)
	if !c.Bool("if_not_exists") {
		return nil, exists
	}
	st := c.answer(change, vector.IntDatum(-1))
	exists.Severity, exists.Message = "NOTICE", exists.Message+", skipping"
	st.Notices = append(st.Notices, exists)
	return st, nil
}

// removePolicy returns the binder of the functions that remove a kind of policy.
func removePolicy(kind schema.JobKind) func(*binder, *Call) (*bound.Statement, error) {
	return func(b *binder, c *Call) (*bound.Statement, error) {
		t, name, err := b.policyTable(c)
		if t == nil {
			return b.nullAnswer(c), err
		}
		change := bound.NewChange(b.View())
		if _, ok := policy.Get(t, kind); ok {
			removeJob(change.Table(t), kind)
			return c.policyAnswer(change, vector.BoolDatum(true)), nil
		}
		missing := sqlerr.New(sqlerr.UndefinedObject, "%s policy not found for hypertable \"%s\"", policyNoun(kind), name)
		if kind == schema.JobRefreshPolicy {
			missing = sqlerr.New(sqlerr.UndefinedObject, "continuous aggregate policy not found for \"%s\"", name)
		}
		// if_not_exists is the older name that remove_continuous_aggregate_policy has for if_exists.
		if !c.Bool("if_exists") && (c.Given("if_exists") || !c.Bool("if_not_exists")) {
			return nil, missing
		}
		st := c.policyAnswer(change, vector.BoolDatum(false))
		st.Notice("%s, skipping", missing.Message)
		return st, nil
	}
}

func removeJob(t *schema.Table, kind schema.JobKind) {
	t.RemovePolicy(kind)
	if kind == schema.JobRetention {
		t.Retention, t.RetentionMonths = 0, 0
	}
}

// age is an argument that says how old rows are.
type age struct {
	// config is the value in a job's config: an int64, or the text of an interval.
	config any
	// length is the integer, or the nominal length of the interval in µs.
	length float64
}

// option returns the age as the value of the table option retention.
func (a age) option() *option {
	_, isNumber := a.config.(int64)
	return &option{text: fmt.Sprint(a.config), num: isNumber, pos: -1}
}

// ageArgument reads an interval, or an integer if t's time column is one. A string is read as
// whichever it looks like. ok is false for an argument of another type.
func (b *binder) ageArgument(c *Call, t *schema.Table, param string) (a age, ok bool, err error) {
	if f := TimeFunctionOf(b.View(), t); f != nil {
		t = f.Chunked
	}
	arg := c.Arg(param)
	if arg.T.ID == types.Text || arg.T.ID == types.Varchar {
		text := c.Text(param)
		arg.T = types.Of(types.Int8)
		if arg.Value, err = value.Parse(arg.T, text, b.Options.Values); err != nil || t.TimeUnit == 0 {
			if err := policy.CheckUnit(param, text); err != nil && param == "drop_after" {
				return a, false, err
			}
			arg.T = types.Of(types.Interval)
			if arg.Value, err = value.Parse(arg.T, text, b.Options.Values); err != nil {
				return a, false, err
			}
		}
	}
	if arg.T.ID == types.Interval {
		iv := storedInterval(arg.Value)
		return age{policy.IntervalText(iv), nominalLength(iv)}, true, nil
	}
	return age{arg.Value.I, float64(arg.Value.I)}, logical.IsInteger(arg.T.ID) && t.TimeUnit != 0, nil
}

func storedInterval(d vector.Datum) schema.Interval {
	iv := vector.IntervalOf(d.W)
	return schema.Interval{Months: iv.Months, Days: iv.Days, Micros: iv.Micros}
}

// nominalLength returns the µs of an interval, with months of 30 days.
func nominalLength(iv schema.Interval) float64 {
	return float64((float64(float64(iv.Months)*30)+float64(iv.Days))*(schema.NominalMonth/30)) + float64(iv.Micros)
}

// configText returns a schema.Policy.Config. Its keys are sorted, so equal configs have equal texts.
func configText[V any](config map[string]V) (string, error) {
	text, err := json.Marshal(config)
	return string(text), err
}
