package policy

import (
	"encoding/json"
	"fmt"
	"math"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/value"
)

// Job is a background job with its settings, whether those are stored or defaults.
type Job struct {
	ID    schema.JobID
	Table *schema.Table
	// Object and Routine are set instead of Table for a schema.JobProcedure.
	Object, Routine *schema.Object
	schema.Policy
}

// Of returns the jobs of a table, ordered by kind.
func Of(t *schema.Table) []Job {
	var jobs []Job
	for kind := schema.JobRetention; kind <= schema.JobRefresh; kind++ {
		if j, ok := Get(t, kind); ok {
			jobs = append(jobs, j)
		}
	}
	return jobs
}

// Get returns the table's job of that kind, if it has one.
func Get(t *schema.Table, kind schema.JobKind) (Job, bool) {
	stored := t.Policy(kind)
	exists := stored != nil
	switch kind {
	case schema.JobRetention:
		exists = t.Retention != 0
	case schema.JobRefresh:
		exists = t.StoresRollup()
	case schema.JobCompression, schema.JobReorder, schema.JobRefreshPolicy, schema.JobProcedure:
	}
	if !exists {
		return Job{}, false
	}
	j := Job{ID: t.JobID(kind), Table: t, Policy: Default(kind)}
	if stored != nil {
		j.Policy = *stored
	}
	return j, true
}

// Find returns the job with that ID, if there is one.
func Find(view *catalog.View, id schema.JobID) (Job, bool) {
	if t := view.TableByID(id.Table()); t != nil {
		return Get(t, id.Kind())
	}
	if o := view.ObjectByID(schema.ObjectID(id.Table())); o != nil && o.Job != nil && id.Kind() == schema.JobProcedure && o.DatabaseID() == view.DatabaseID() {
		return OfObject(view, o), true
	}
	return Job{}, false
}

// Default returns the settings of a job for which nothing else was asked.
func Default(kind schema.JobKind) schema.Policy {
	every, retry := 12*time.Hour, time.Hour
	switch kind {
	case schema.JobRetention:
		every, retry = time.Minute, time.Minute
	case schema.JobRefresh:
		every, retry = 5*time.Second, 5*time.Second
	case schema.JobReorder, schema.JobProcedure:
		retry = 5 * time.Minute
	case schema.JobCompression, schema.JobRefreshPolicy:
	}
	return schema.Policy{
		Kind: kind, MaxRetries: -1,
		Every: schema.Interval{Micros: every.Microseconds()}, RetryPeriod: schema.Interval{Micros: retry.Microseconds()},
	}
}

// TimeLimit returns how long a scheduled run may take. A refresh commits in pieces, so the next run
// continues where the limit has ended one. Zero means no limit.
func (j *Job) TimeLimit() schema.Interval {
	switch {
	case j.MaxRuntime != schema.Interval{}, j.Object != nil:
		return j.MaxRuntime
	case j.Kind == schema.JobCompression || j.Kind == schema.JobReorder:
		return schema.Interval{Micros: time.Hour.Microseconds()}
	}
	return schema.Interval{Micros: (15 * time.Minute).Microseconds()}
}

// Procedure returns the names by which TimescaleDB's views identify the job's kind, and the name of
// the function that checks its configuration, or "".
func (j *Job) Procedure() (namespace, name, check string) {
	if j.Routine != nil {
		return j.Routine.Namespace, j.Routine.Name, ""
	}
	if j.Kind == schema.JobRefresh {
		return catalog.Fasti, "refresh_rollup", ""
	}
	name = map[schema.JobKind]string{
		schema.JobRetention: "policy_retention", schema.JobCompression: "policy_compression",
		schema.JobReorder: "policy_reorder", schema.JobRefreshPolicy: "policy_refresh_continuous_aggregate",
	}[j.Kind]
	return "_timescaledb_functions", name, name + "_check"
}

// Title returns the job's application_name.
func (j *Job) Title() string {
	if j.Name != "" {
		return j.Name
	}
	return fmt.Sprintf("%s [%d]", map[schema.JobKind]string{
		schema.JobRetention: "Retention Policy", schema.JobCompression: "Columnstore Policy", schema.JobReorder: "Reorder Policy",
		schema.JobRefreshPolicy: "Refresh Continuous Aggregate Policy", schema.JobRefresh: "Rollup Refresh", schema.JobProcedure: "User-Defined Action",
	}[j.Kind], j.ID)
}

// TableKey returns the key under which the job's configuration names its table.
func (j *Job) TableKey() string {
	if j.Kind == schema.JobRefreshPolicy || j.Kind == schema.JobRefresh {
		return "mat_hypertable_id"
	}
	return "hypertable_id"
}

// Configuration returns the job's config as a jsonb value. It is Policy.Config together with what
// the table's descriptor says.
func (j *Job) Configuration() (vector.Datum, error) {
	if j.Object != nil {
		if j.Config == "" {
			return vector.NullDatum, nil
		}
		return value.Parse(types.Of(types.JSONB), j.Config, value.Default())
	}
	config := map[string]any{j.TableKey(): j.Table.ID}
	if j.Kind == schema.JobRetention {
		config["drop_after"] = IntervalText(Retention(j.Table))
	}
	var stored map[string]json.RawMessage
	if j.Config != "" {
		if err := json.Unmarshal([]byte(j.Config), &stored); err != nil {
			return vector.NullDatum, fmt.Errorf("config of job %d: %w", j.ID, err)
		}
	}
	for key, v := range stored {
		config[key] = v
	}
	text, err := json.Marshal(config)
	if err != nil {
		return vector.NullDatum, err
	}
	return value.Parse(types.Of(types.JSONB), string(text), value.Default())
}

// Retention returns a table's retention as an interval of months, whole days and the rest.
func Retention(t *schema.Table) schema.Interval {
	const day = 24 * 3600 * 1_000_000
	rest := t.Retention - int64(t.RetentionMonths)*schema.NominalMonth
	return schema.Interval{Months: t.RetentionMonths, Days: int32(rest / day), Micros: rest % day}
}

// RetentionPaused reports whether t has a retention whose job never runs by itself. TimescaleDB's
// users pause a job either with scheduled => false or with next_start => 'infinity'.
func RetentionPaused(t *schema.Table) bool {
	j, ok := Get(t, schema.JobRetention)
	return ok && (j.Paused || j.NextStart == vector.TimeInfinity)
}

// IsBeyondRetention reports whether the retention of a time-partitioned table would drop the slice at start.
func IsBeyondRetention(t *schema.Table, start int64, now time.Time) bool {
	end := t.SliceEnd(start)
	if t.TimeUnit == 0 {
		end = min(end, math.MaxInt64-vector.EpochUnixMicro) + vector.EpochUnixMicro
	}
	return end <= t.RetainedFrom(now)
}

// PauseRetention pauses the retention of t. It reports whether that was running.
func PauseRetention(t *schema.Table) bool {
	j, ok := Get(t, schema.JobRetention)
	if !ok || RetentionPaused(t) {
		return false
	}
	j.Paused = true
	t.SetPolicy(j.Policy)
	return true
}

// StartOffset returns the start_offset of the refresh policy of t in µs, with months of 30 days. It returns 0
// if there is none, or if the unit of the time column is unknown.
func StartOffset(t *schema.Table) int64 {
	var config struct {
		Offset any `json:"start_offset"`
	}
	if p := t.Policy(schema.JobRefreshPolicy); p == nil || t.UnitUnknown || json.Unmarshal([]byte(p.Config), &config) != nil {
		return 0
	}
	const longest = 1 << 62
	switch offset := config.Offset.(type) {
	case float64:
		return t.IntegerTime(int64(min(max(offset, 0), longest)))
	case string:
		if d, err := value.Parse(types.Of(types.Interval), offset, value.Default()); err == nil {
			iv := vector.IntervalOf(d.W)
			days := float64(30*int64(iv.Months) + int64(iv.Days))
			return int64(min(max(float64(days*value.Day)+float64(iv.Micros), 0), longest))
		}
	}
	return 0
}

// IntervalDatum returns iv as an SQL value.
func IntervalDatum(iv schema.Interval) vector.Datum {
	return vector.WordDatum(vector.Interval{Months: iv.Months, Days: iv.Days, Micros: iv.Micros}.Word())
}

// IntervalText returns iv in PostgreSQL's default style.
func IntervalText(iv schema.Interval) string {
	return value.Text(types.Of(types.Interval), IntervalDatum(iv), value.Default())
}

// InstantDatum returns µs since the Unix epoch as a timestamptz, and 0 as NULL.
func InstantDatum(us int64) vector.Datum {
	switch us {
	case 0:
		return vector.NullDatum
	case vector.TimeInfinity, vector.TimeNegInfinity:
		return vector.IntDatum(us)
	}
	return vector.IntDatum(us - vector.EpochUnixMicro)
}

// Subject is the relation that users know a job by: its table, or the continuous aggregate that the
// table stores.
type Subject struct {
	Namespace, Name string
	Owner           schema.ObjectID
}

// SubjectOf returns the relation whose rows t stores.
func SubjectOf(view *catalog.View, t *schema.Table) Subject {
	if t.StoresRollup() {
		if o := view.ObjectByID(t.RollupID()); o != nil {
			return Subject{o.Namespace, o.Name, o.Owner}
		}
	}
	return Subject{t.Namespace, t.Name, t.Owner}
}

// StorageOf returns the table with that ID, or the one that stores the continuous aggregate with
// that ID. It returns nil for any other ID.
func StorageOf(view *catalog.View, id schema.ObjectID) *schema.Table {
	if r := view.ObjectByID(id).Rollup(); r != nil {
		return view.TableByID(r.Rows)
	}
	return view.TableByID(schema.TableID(id))
}
