package executor

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/operator/bucket"
	"github.com/dejaq/fasti/executor/operator/demand"
	"github.com/dejaq/fasti/executor/operator/join"
	"github.com/dejaq/fasti/executor/operator/sort"
	"github.com/dejaq/fasti/planner/estimate"
	"github.com/dejaq/fasti/planner/physical"
)

// This file builds the operators that run once for each task of a physical.Repartition; see package bucket.

// bucketTask is what the builder of one task's operators knows.
type bucketTask struct {
	bucket.Task
	store *bucket.Store
	// buffers pass from the sort of one task to that of the worker's next task.
	buffers *sort.Buffers
}

// sharedBuckets is the Repartition at the bottom of a chain.
type sharedBuckets struct {
	*bucket.Repartition
	node *physical.Repartition
	// body is the highest node that runs once for each task.
	body physical.Node
}

// shareBuckets has the workers of c run body over the buckets of n.
func (c *chain) shareBuckets(body physical.Node, n *physical.Repartition) error {
	b := c.builder.alone()
	if g, ok := n.Input.(*physical.Gather); ok {
		b.bypassed = g.Input
	}
	if results, ok := b.bypassed.(*physical.PieceResults); ok {
		b.bypassed = results.Input
	}
	input, err := b.build(n.Input)
	if err != nil {
		return err
	}
	options := bucket.Options{IsForced: b.env.ForcesBuckets}
	if a, ok := body.(*physical.Aggregate); ok {
		options.HasValues = a.Mode == physical.Final && a.CollectsValues()
	}
	c.builder.buckets = &sharedBuckets{bucket.NewRepartition(input, b.types(n), n, options), n, body}
	if p := physical.PiecesOf(n.Input); p != nil {
		c.builder.buckets.ExpectResults(b.types(p.Input))
	}
	return nil
}

// Prepare implements exchange.Preparer.
func (c bucketChain) Prepare() (workers int, err error) {
	buckets := c.builder.buckets
	workers, err = buckets.Fill()
	if profile := c.builder.env.Profile; profile != nil {
		profile.stats(buckets.node).Add(&op.Stats{Figures: buckets.Figures()})
	}
	return workers, err
}

// bucketChain is a chain that begins with a Repartition.
type bucketChain struct{ *chain }

// bucketWorker returns one worker's operator for the body of b.buckets.
func (b *builder) bucketWorker() op.Operator {
	buffers := new(sort.Buffers)
	return b.buckets.Worker(func(t bucket.Task) (op.Operator, error) {
		body := &builder{env: b.env, task: &bucketTask{t, b.buckets.Store(), buffers}}
		return body.build(b.buckets.body)
	})
}

// repartition returns the rows of the current task. Where no workers run, all rows form one bucket.
func (b *builder) repartition(n *physical.Repartition) (op.Operator, error) {
	if b.task == nil {
		return b.build(n.Input)
	}
	return b.task.store.Rows(b.task.Task), nil
}

// readsBuckets reports whether the workers that run n take its rows from a Repartition.
func readsBuckets(n physical.Node) bool {
	if _, isGather := n.(*physical.Gather); isGather || len(n.Inputs()) == 0 {
		return false
	}
	return physical.BucketsOf(n) != nil || readsBuckets(n.Inputs()[0])
}

// allowBuckets lets a hash join without side effects use buckets even if its right side fits in memory.
func (b *builder) allowBuckets(build *join.Build, n *physical.Join) {
	// The join would read its whole left side at once, and might meet errors beyond a LIMIT.
	if b.serial || b.chunk != nil || b.env.Tables == nil || b.env.analysis.On(n) != nil {
		return
	}
	env := b.env
	build.AllowBuckets(env.ForcesBuckets, func() join.Forecast {
		all := estimate.Plan(n, env.Tables.Estimates())
		left := all[n.Left]
		return join.Forecast{
			LeftRows: left.Rows, LeftBytes: left.Rows * float64(left.Width), RightRows: all[n.Right].Rows,
			MayEndEarly: demand.MayEndEarly(env.plan, n, env.MayEndEarly),
		}
	})
}
