package delegate

import (
	"context"
	"crypto/sha256"
	"errors"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/executor"
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/eval/compute"
	"github.com/dejaq/fasti/executor/fragment"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// The queries of a batch run one after the other. That is faster than sending each by itself only if
// they take less than maxQuickRun, which excludes most that wait for the disk.
const maxQuickRun = 250 * time.Microsecond

var errNotice = errors.New("the statement has a notice for its client")

// Site runs the statements that other nodes delegate. It is safe for concurrent use.
type Site struct {
	// Resources are shared with the node's fragments. Its Build is not used.
	Resources *fragment.Site

	plans fragment.PlanCache[Plan, operators]
}

type operators struct {
	root    op.Operator
	txn     *executor.Bound
	scalars compute.ScalarCache
	encoder vector.BlockEncoder
}

// job implements txn.Job.
type job struct {
	site      *Site
	plan      *Plan
	options   op.Options
	fileLimit int64
	bytes     int
	// isOneRow says that the run has changed one row and returned none.
	predictsOneRow, isOneRow bool
}

// Open decodes a job, for txn.DB.ServeDelegated.
func (s *Site) Open(encoded []byte) (_ txn.Job, err error) {
	r := wire.NewReader(encoded)
	if r.Uint() != protocol || r.String() != s.Resources.Version {
		return nil, &txn.DeclinedError{Reason: reasonNever, Text: fragment.ErrVersion.Error()}
	}
	var hash planHash
	copy(hash[:], r.Raw(len(hash)))
	plan := r.Bytes()
	j := &job{site: s, options: fragment.ReadOptions(r, s.Resources.Zones), fileLimit: r.Int(), bytes: len(encoded)}
	if err := r.Err(); err != nil {
		return nil, err
	}
	if j.plan, err = s.find(hash, plan); err != nil {
		return nil, err
	}
	if j.plan.SendsSession {
		j.options.Session = readSession(r, time.Now())
	}
	j.predictsOneRow = r.Bool()
	return j, r.Done()
}

// find returns the plan with a hash, and decodes it if it is new.
func (s *Site) find(hash planHash, encoded []byte) (*Plan, error) {
	switch known := s.plans.Find(hash); {
	case known != nil:
		return known, nil
	case len(encoded) == 0:
		return nil, &txn.DeclinedError{Reason: reasonUnknownPlan, Text: "the plan is unknown"}
	case len(encoded) > maxPlanBytes || sha256.Sum256(encoded) != hash:
		return nil, wire.ErrCorrupt
	}
	node, err := physical.Decode(encoded)
	if err != nil {
		return nil, err
	}
	p := Analyze(node)
	if p == nil || p.staysHere {
		return nil, &txn.DeclinedError{Reason: reasonNever, Text: "the plan needs its session"}
	}
	p.hash = hash
	return s.plans.Add(hash, p), nil
}

// take returns operators for a plan that run in t.
func (s *Site) take(p *Plan, t *txn.Txn) (o *operators, err error) {
	if o = s.plans.Take(p.hash, p); o != nil {
		o.txn.Rebind(t)
		return o, nil
	}
	o = &operators{txn: executor.Over(t)}
	o.root, err = executor.Build(p.node, &executor.Env{Txn: o.txn})
	return o, err
}

func (j *job) Footprint() *txn.Footprint { return j.plan.FootprintOf(j.options.Params) }

func (j *job) Prediction() (isMade, isRight bool) { return j.predictsOneRow, j.isOneRow }

func (j *job) Run(ctx context.Context, t *txn.Txn, dst []byte) ([]byte, error) {
	resources, began := j.site.Resources, time.Now()
	if c := resources.Counters; c != nil {
		c.Total.Add(1)
		c.Running.Add(1)
		defer c.Running.Add(-1)
	}
	o, err := j.site.take(j.plan, t)
	if err != nil {
		return nil, err
	}
	var hasNotice atomic.Bool
	options := j.options
	options.Memory, options.Spool, options.Workers = resources.Memory, resources.Spool.Space(j.fileLimit), resources.Workers
	options.Notice = func(*sqlerr.Error) { hasNotice.Store(true) }
	q := op.NewContext(ctx, options)
	defer q.Close()
	q.Rows, q.Scalars = &op.RowCounts{Node: resources.Rows}, &o.scalars

	w := wire.Writer{B: dst}
	err = executor.Run(q, o.root, func(b *vector.Batch) error {
		if b.Count() == 0 {
			return nil
		}
		w.Bool(true)
		if w.B = o.encoder.Append(w.B, b); len(w.B) > maxResultBytes {
			return &txn.DeclinedError{Reason: reasonNever, Text: "the result is too large"}
		}
		return nil
	})
	switch {
	case err != nil:
		return nil, err
	case hasNotice.Load():
		return nil, errNotice
	}
	j.isOneRow = executor.RowsAffected(o.root) == 1 && len(w.B) == len(dst)
	writeCounts(&w, executor.RowsAffected(o.root), q.Rows, time.Since(began) < maxQuickRun)
	if op.CanReuse(o.root) && !t.Outdated() && int64(j.bytes)+q.Text.Used() <= fragment.MaxIdleText {
		if len(w.B) > fragment.MaxIdleText {
			o.encoder = vector.BlockEncoder{} // it refers to the last batch
		}
		o.txn.Rebind(nil)
		j.site.plans.Keep(j.plan.hash, j.plan, o)
	}
	return w.B, nil
}
