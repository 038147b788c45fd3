package statement

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/operator/values"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/sql/expr"
	"github.com/dejaq/fasti/sql/routine"
	"github.com/dejaq/fasti/sql/syntax/parse"
	"github.com/dejaq/fasti/sql/value"
)

// NewContext makes the context of one statement's execution.
func (r *Runner) NewContext(ctx context.Context, params []vector.Datum) (*op.Context, error) {
	return r.newContext(ctx, params, 0)
}

// newContext is NewContext with a size of batches, or 0 for that of the settings.
func (r *Runner) newContext(ctx context.Context, params []vector.Datum, batchRows int) (*op.Context, error) {
	values := r.ValuesNow()
	limits := r.Vars.Values()
	rights, err := r.Identity.Authority()
	if err != nil {
		return nil, err
	}
	memory, clock := r.Engine.Memory, r.Routines.Clock()
	if r.Routines.InCall() { // all statements of a function share the limit of the client's statement
		memory = r.Routines.Memory()
	} else {
		clock = r.Tx.statementTime()
	}
	q := op.NewContext(ctx, op.Options{
		BatchRows: cmp.Or(batchRows, limits.BatchRows), Workers: cmp.Or(r.workers, r.Engine.Workers), SiteWorkers: r.workers,
		Memory: memory, MemoryLimit: limits.MaxQueryMemory, Off: limits.Off,
		WorkMem: limits.WorkMem, Spool: r.Engine.Spool.Space(limits.TempFileLimit), Values: values,
		Now: r.Tx.now(), Clock: clock, Expiry: r.Tx.expiryTime(), Params: params, Notice: r.Notice,
		Session: op.Session{
			User: rights.Current.Name, SessionUser: rights.session.Name, Database: r.database, Version: r.version(), SearchPath: r.Identity.SearchPath(),
			Client: r.Backend.Client, Server: r.server, BackendPID: int32(r.pid), Query: r.Backend.State().Query, Random: &r.random, Setting: r.Identity.settingNow, Sequences: r.Sequences,
			Clock: sessionClock{r},
		},
		System: r.host.Functions(r.system(), false),
	})
	q.Rows = &r.Recorder.Rows
	q.Task = r.Backend.Task // the context of a cursor does not descend from a statement's
	if !r.Routines.InCall() {
		r.holds(q.Memory)
	}
	return q, nil
}

// ValueFormat returns the settings that change the text of values.
func (r *Runner) ValueFormat() *value.Settings {
	if key := r.lookupKeyOf(r.Tx.View()); key != r.valuesKey {
		v := r.Vars.Values().Format
		v.Names = r.Engine.System.Names(r.Tx.View, r.Identity.SearchPath(), r.Identity.UserName())
		r.values, r.dated, r.valuesKey = &v, nil, key
	}
	return r.values
}

// ValuesNow is ValueFormat with the transaction's time, for the words now and today in dates, and
// with a check that ends the reading or writing of a long value when the statement is canceled.
// The result is shared and must not be changed.
func (r *Runner) ValuesNow() *value.Settings {
	if undated := r.ValueFormat(); r.dated == nil || !r.dated.Now.Equal(r.Tx.now()) {
		v := *undated
		v.Now = r.Tx.now()
		v.Progress = func(int) error { return r.CheckCanceled() }
		r.dated = &v
	}
	return r.dated
}

// ParseOptions returns the options for parsing a text within the running message.
func (r *Runner) ParseOptions() parse.Options {
	return parse.Options{Skeletons: r.Engine.Skeletons, Check: r.interrupted}
}

func (r *Runner) version() string {
	return "PostgreSQL " + strconv.Itoa(r.Vars.Values().ServerVersion) + ".0 (Fasti " + r.Engine.Version + ")"
}

// system returns the system tables as the next statement reads them.
func (r *Runner) system() *syscat.Reader {
	reader := r.Engine.System.Reader(r.Tx.statementView(), r.host.Catalog())
	reader.InTransactionBlock = r.Tx.HasOtherStatements()
	if r.Tx.txn != nil {
		reader.Statement = r.Tx.txn.Snapshot.OfStatement()
	}
	return reader
}

// virtualTables returns the provider of system tables and, inside a trigger, of transition tables.
func (r *Runner) virtualTables() values.Provider {
	system := r.system().Scan
	if r.Worker.isWorker { // some of those tables describe the session or its node
		system = r.refuseScan
	}
	relations := r.Routines.Relations()
	if relations == nil {
		return system
	}
	return func(q *op.Context, namespace, name string, ordinals []int) ([]*vector.Vector, int, error) {
		i := slices.IndexFunc(relations, func(relation routine.Relation) bool { return relation.Name == name })
		if namespace != bind.TransitionNamespace || i < 0 {
			return system(q, namespace, name, ordinals)
		}
		return columnsOfRelation(&relations[i], ordinals)
	}
}

// refuseScan is the values.Provider of a worker.
func (r *Runner) refuseScan(*op.Context, string, string, []int) ([]*vector.Vector, int, error) {
	return nil, 0, r.Worker.NeedOrigin()
}

// columnsOfRelation joins the batches of a transition table for the wanted columns.
func columnsOfRelation(r *routine.Relation, ordinals []int) ([]*vector.Vector, int, error) {
	kinds := make([]vector.Kind, len(ordinals))
	for i, o := range ordinals {
		kinds[i] = vector.KindOf(r.Columns[o].Type)
	}
	all, rows := vector.NewBuilder(kinds...), 0
	for _, b := range r.Batches {
		part := &vector.Batch{Len: b.Len, Sel: b.Sel, Cols: make([]*vector.Vector, len(ordinals))}
		for i, o := range ordinals {
			part.Cols[i] = b.Cols[o]
		}
		if err := all.Append(part); err != nil {
			return nil, 0, err
		}
		rows += b.Count()
	}
	return all.Columns(), rows, nil
}

// evaluateStable is planner.Options.EvaluateNow.
func (r *Runner) evaluateStable(x expr.Expr) (vector.Datum, error) {
	ctx, cancel := r.DetachedContext(constantTimeout)
	defer cancel()
	q, err := r.NewContext(ctx, nil)
	if err != nil {
		return vector.NullDatum, err
	}
	defer q.Close()
	return compute.Eval(q, x)
}
