package rollup

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/fragment"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// snapshot runs this package's own queries in the current statement of a reader or of a refresh.
type snapshot struct {
	service *Service
	tx      *txn.Txn
	catalog *catalog.View
	workers int
}

func (s *snapshot) planOptions() planner.Options {
	return planner.Options{
		Catalog: storedTables{s.catalog}, View: s.catalog, Values: s.service.Values, Statistics: s.service.Statistics,
		Level: s.service.Cluster.View().Level(),
		Rows: func(t *schema.Table) (int64, bool) {
			rows, _, known := s.service.Cluster.View().TableRows(t.Storage())
			return rows, known
		},
	}
}

// storedTables is a planner.Catalog in which the tables of continuous aggregates can be named.
type storedTables struct{ view *catalog.View }

func (s storedTables) Table(namespace, name string) (t *schema.Table, virtual bool) {
	return s.view.Table(namespace, name), false
}

// analysis is planner.RollupJoins for one state of the catalog.
type analysis struct {
	stamp catalog.Stamp
	joins *planner.RollupJoins
}

func (s *snapshot) joinsOf(o *schema.Object) (*planner.RollupJoins, error) {
	if a := s.service.analyses.get(o.ID); a != nil && a.stamp == s.catalog.Stamp() {
		return a.joins, nil
	}
	joins, err := planner.AnalyzeRollupJoins(o, s.planOptions())
	if err == nil {
		s.service.analyses.put(o.ID, &analysis{s.catalog.Stamp(), joins}, 0)
	}
	return joins, err
}

func (s *snapshot) execute(ctx context.Context, plan physical.Node, emit func(*vector.Batch) error, params ...vector.Datum) error {
	node := s.service
	env := &executor.Env{DB: s.tx}
	bound := executor.Over(s.tx)
	if env.Txn = bound; len(node.Cluster.View().Nodes()) > 1 {
		env.Pushdown = &fragment.Coordinator{Router: bound, Network: node.DB.Network(), Version: node.Version}
	}
	root, err := executor.Build(plan, env)
	if err != nil {
		return err
	}
	q := op.NewContext(node.DB.Admission().Ensure(ctx), op.Options{
		Memory: node.Memory, WorkMem: workMem, Spool: node.Spool.Space(-1), Workers: s.workers, Values: node.Values, Params: params,
		System: Functions{Txn: s.tx, Catalog: s.catalog, Service: node}, Expiry: node.Clock(),
	})
	defer q.Close()
	return executor.Run(q, root, emit)
}

// executeOver executes a query for each span, whose ends are $1 and $2.
func (s *snapshot) executeOver(ctx context.Context, plan physical.Node, times spans, emit func(*vector.Batch) error) error {
	for _, x := range times {
		if err := s.execute(ctx, plan, emit, vector.IntDatum(x.from), vector.IntDatum(x.to)); err != nil {
			return err
		}
	}
	return nil
}

// eachRow passes the rows of batches to emit, which may keep them.
func eachRow(emit func([]vector.Datum) error) func(*vector.Batch) error {
	return func(b *vector.Batch) error {
		for _, i := range b.Rows().Selection() {
			row := make([]vector.Datum, len(b.Cols))
			for c, v := range b.Cols {
				row[c] = vector.At(v, int(i))
			}
			if err := emit(row); err != nil {
				return err
			}
		}
		return nil
	}
}

// unlessAvoidable returns nil for an error after which the caller should treat whole buckets as stale.
// For example, the query may divide by zero in a group that the reader has not asked for. Errors of the
// connection, the transaction and the system remain, because another attempt may do better.
func unlessAvoidable(err error) error {
	_, isTooLarge := errors.AsType[*txn.TooLargeError](err)
	e, isSQL := errors.AsType[*sqlerr.Error](err)
	if isTooLarge || errors.Is(err, errUntraceable) || isSQL && !slices.Contains([]string{"08", "40", "53", "57", "58", "XX"}, e.Code[:2]) {
		return nil
	}
	return err
}
