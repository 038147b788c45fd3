package policy

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// Procedures returns the jobs that add_job has created.
func Procedures(view *catalog.View) (list []Job) {
	for _, o := range view.Objects(schema.JobObject) {
		list = append(list, OfObject(view, o))
	}
	slices.SortFunc(list, func(a, b Job) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// OfObject returns the job of a schema.JobObject.
func OfObject(view *catalog.View, o *schema.Object) Job {
	id := (&schema.Table{ID: schema.TableID(o.ID)}).JobID(schema.JobProcedure)
	return Job{ID: id, Object: o, Routine: view.ObjectByID(o.Depends[0].ID), Policy: *o.Job}
}

// Owner returns the role that owns the job.
func (j *Job) Owner() schema.ObjectID {
	if j.Object != nil {
		return cmp.Or(j.Object.Owner, schema.BootstrapRole)
	}
	return j.Table.Owner
}

// Subject returns the relation that the job works on. For a job of add_job it has only an owner.
func (j *Job) Subject(view *catalog.View) Subject {
	if j.Object != nil {
		return Subject{Owner: j.Owner()}
	}
	return SubjectOf(view, j.Table)
}

// RoutineName returns the qualified name of j.Routine.
func (j *Job) RoutineName() string {
	return format.Ident(j.Routine.Namespace) + "." + format.Ident(j.Routine.Name)
}

// Block returns the PL/pgSQL block that does one run of a job of add_job.
func (j *Job) Block() string {
	verb, config := "PERFORM", "NULL"
	if j.Routine.Function.Procedure {
		verb = "CALL"
	}
	if j.Config != "" {
		config = format.String(j.Config)
	}
	return fmt.Sprintf("BEGIN %s %s(%d, %s::pg_catalog.jsonb); END", verb, j.RoutineName(), j.ID, config)
}

// Restored is the schema.Policy.NextStartSet of a job that comes from a backup or a dump.
const Restored = -1
