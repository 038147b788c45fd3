package ddl

import (
	"cmp"
	"encoding/json"
	"math"
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/policy"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

const (
	// maxJobConfig bounds a job's config in bytes, because the table's descriptor stores it.
	maxJobConfig = 4096
	// maxJobName is the length of a value of type name.
	maxJobName = 63
)

// Job returns the job that the argument job_id names.
func (c *Call) Job(view *catalog.View) (policy.Job, error) {
	if !c.Given("job_id") {
		return policy.Job{}, sqlerr.New(sqlerr.InvalidParameterValue, "job ID cannot be NULL")
	}
	j, ok := policy.Find(view, schema.JobID(c.Int("job_id")))
	if !ok {
		return j, sqlerr.New(sqlerr.UndefinedObject, "job %d not found", c.Int("job_id"))
	}
	return j, nil
}

// ownJob is Call.Job for a job whose table the current role must own.
func (b *binder) ownJob(c *Call) (policy.Job, error) {
	j, err := c.Job(b.View())
	if err != nil {
		return j, err
	}
	if j.Object != nil {
		return j, b.CheckOwner("job", c.Text("job_id"), j.Owner())
	}
	of := policy.SubjectOf(b.View(), j.Table)
	return j, b.CheckOwner("table", of.Name, of.Owner)
}

// deleteJob binds delete_job, which removes the job's policy.
func (b *binder) deleteJob(c *Call) (*bound.Statement, error) {
	if !c.Given("job_id") {
		return b.nullAnswer(c), nil
	}
	j, err := b.ownJob(c)
	if err != nil {
		return nil, err
	}
	change := bound.NewChange(b.View())
	if j.Object != nil {
		change.Plan.Change.Drop = []schema.ObjectID{j.Object.ID}
		return c.answer(change), nil
	}
	if j.Kind == schema.JobRefresh { // no error, because scripts delete every job that they find
		st := c.answer(change)
		st.Notice("job %d is a part of continuous aggregate \"%s\", skipping", j.ID, policy.SubjectOf(b.View(), j.Table).Name)
		return st, nil
	}
	removeJob(change.Table(j.Table), j.Kind)
	return c.answer(change), nil
}

// alterJob binds alter_job. An argument that is NULL leaves its setting as it is. The session fills in
// the result's next_start, which depends on when the job last ran.
func (b *binder) alterJob(c *Call) (*bound.Statement, error) {
	j, err := b.ownJob(c)
	if sqlerr.Code(err) == sqlerr.UndefinedObject && c.Bool("if_exists") {
		st := b.nullAnswer(c)
		st.Notice("job %d not found, skipping", c.Int("job_id"))
		return st, nil
	}
	if err = cmp.Or(err, c.Refuse("check_config")); err != nil {
		return nil, err
	}
	change := bound.NewChange(b.View())
	var version uint32
	if j.Object != nil {
		version = j.Object.Version
	} else {
		j.Table = change.Table(j.Table)
		version = j.Table.Version
	}
	if err := b.setJob(c, &j); err != nil {
		return nil, err
	}
	if c.Given("next_start") {
		// The descriptor's next version tells this request from earlier ones, without a clock.
		j.NextStart, j.NextStartSet = unixMicros(c.Int("next_start")), int64(version)+1
	}
	if j.Object != nil {
		change.Object(j.Object).Job = &j.Policy
	} else {
		j.Table.SetPolicy(j.Policy)
	}
	config, err := j.Configuration()
	check, zone := vector.NullDatum, vector.NullDatum
	if namespace, _, name := j.Procedure(); name != "" {
		check = vector.StringDatum(namespace + "." + name)
	}
	if j.Timezone != "" {
		zone = vector.StringDatum(j.Timezone)
	}
	return c.answer(change, vector.IntDatum(int64(j.ID)), policy.IntervalDatum(j.Every), policy.IntervalDatum(j.TimeLimit()),
		vector.IntDatum(int64(j.MaxRetries)), policy.IntervalDatum(j.RetryPeriod), vector.BoolDatum(!j.Paused), config, vector.NullDatum, check,
		vector.BoolDatum(j.Fixed), policy.InstantDatum(j.InitialStart), zone, vector.StringDatum(j.Title())), err
}

// unixMicros converts a timestamptz to an instant of a schema.Policy, where 0 stands for none.
func unixMicros(timestamp int64) int64 {
	switch {
	case timestamp == vector.TimeNegInfinity:
		return timestamp
	case timestamp >= math.MaxInt64-vector.EpochUnixMicro:
		return vector.TimeInfinity
	}
	return cmp.Or(timestamp+vector.EpochUnixMicro, 1)
}

// setSchedule applies the arguments that say when a job runs, as far as the call has them.
func (b *binder) setSchedule(c *Call, p *schema.Policy) error {
	if err := setInterval(c, "schedule_interval", &p.Every, false); err != nil {
		return err
	}
	if c.Given("initial_start") {
		p.InitialStart, p.Fixed = unixMicros(c.Int("initial_start")), true
		if p.InitialStart == vector.TimeInfinity || p.InitialStart == vector.TimeNegInfinity {
			return sqlerr.New(sqlerr.InvalidParameterValue, "initial_start must be finite")
		}
	}
	if c.Given("fixed_schedule") {
		p.Fixed = c.Bool("fixed_schedule")
	}
	if c.Given("timezone") {
		p.Timezone = c.Text("timezone")
		if _, err := value.NewZones().Lookup(p.Timezone); err != nil {
			return err
		}
	}
	return nil
}

// setLimits applies the arguments of alter_job that concern long and failed runs.
func setLimits(c *Call, p *schema.Policy) error {
	if c.Given("max_retries") {
		if p.MaxRetries = int32(c.Int("max_retries")); p.MaxRetries < -1 {
			return sqlerr.New(sqlerr.InvalidParameterValue, "max_retries must be -1 or more")
		}
	}
	return cmp.Or(setInterval(c, "max_runtime", &p.MaxRuntime, true), setInterval(c, "retry_period", &p.RetryPeriod, false))
}

func setInterval(c *Call, param string, dst *schema.Interval, mayBeZero bool) error {
	if !c.Given(param) {
		return nil
	}
	*dst = storedInterval(c.Arg(param).Value)
	if dst.Months < 0 || dst.Days < 0 || dst.Micros < 0 || *dst == (schema.Interval{}) && !mayBeZero {
		return sqlerr.New(sqlerr.InvalidParameterValue, "%s must be positive", param)
	}
	return nil
}

// setConfig applies the argument config of alter_job. A new drop_after changes the table's retention.
func (b *binder) setConfig(c *Call, j *policy.Job) error {
	if !c.Given("config") {
		return nil
	}
	text := c.Text("config")
	var config map[string]json.RawMessage
	if len(text) > maxJobConfig || json.Unmarshal([]byte(text), &config) != nil || config == nil {
		return sqlerr.New(sqlerr.InvalidParameterValue, "config must be a JSON object of at most %d bytes", maxJobConfig)
	}
	if j.Object != nil {
		j.Config = text
		return nil
	}
	if id, ok := config[j.TableKey()]; ok && string(id) != strconv.FormatUint(uint64(j.Table.ID), 10) {
		return sqlerr.New(sqlerr.InvalidParameterValue, "cannot change %s of job %d", j.TableKey(), j.ID)
	}
	delete(config, j.TableKey())
	if j.Kind == schema.JobRetention {
		raw, ok := config["drop_after"]
		if !ok || string(raw) == "null" {
			return sqlerr.New(sqlerr.InvalidParameterValue, "could not find drop_after in config for job")
		}
		after := &option{pos: -1}
		if json.Unmarshal(raw, &after.text) != nil {
			after.text, after.num = string(raw), true
		}
		if err := cmp.Or(b.retention(j.Table, after), checkRetentionUnit(j.Table)); err != nil {
			return err
		}
	}
	var err error
	j.Config, err = configText(config)
	return err
}

// setJob applies the arguments that add_job and alter_job share.
func (b *binder) setJob(c *Call, j *policy.Job) error {
	if err := cmp.Or(b.setSchedule(c, &j.Policy), setLimits(c, &j.Policy), b.setConfig(c, j)); err != nil {
		return err
	}
	if c.Given("scheduled") {
		j.Paused = !c.Bool("scheduled")
	}
	if c.Given("job_name") {
		if j.Name = c.Text("job_name"); len(j.Name) > maxJobName {
			return sqlerr.New(sqlerr.InvalidParameterValue, "job_name is longer than %d bytes", maxJobName)
		}
	}
	return nil
}
