package delegate

import (
	"crypto/sha256"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/executor/fragment"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/planner/physical"
)

// remote stands for the operators of a delegated plan.
type remote struct {
	plan    *Plan
	txn     *txn.Txn
	version string
	q       *op.Context
	// decoder is nil until the result has arrived.
	decoder *vector.BlockDecoder
	result  result
	// isSmall says that the decoder holds on to little memory, so the plan may keep it for its next run.
	isSmall bool
}

// Operator returns an operator that delegates the plan, as Txn.BeginProvisional has asked for. version is
// the release of this node.
func (p *Plan) Operator(t *txn.Txn, version string) op.Operator {
	return &remote{plan: p, txn: t, version: version}
}

// Open sends nothing yet. The site commits at once, so the caller should first do all that can fail.
func (r *remote) Open(q *op.Context) error {
	r.q = q
	return nil
}

func (r *remote) Next() (*vector.Batch, error) {
	if r.decoder == nil {
		if err := r.run(); err != nil {
			return nil, err
		}
	}
	if len(r.result.blocks) == 0 {
		return nil, nil
	}
	block := r.result.blocks[0]
	r.result.blocks = r.result.blocks[1:]
	return r.decoder.Decode(block)
}

func (r *remote) Close() error {
	if r.isSmall {
		r.plan.decoder, r.isSmall = r.decoder, false
	}
	return nil
}

// RowsAffected implements op.Affected.
func (r *remote) RowsAffected() int64 { return r.result.affected }

func (r *remote) run() error {
	p := r.plan
	encoded, wrote, err := r.send(p.hash == planHash{})
	if reasonOf(err) == reasonUnknownPlan {
		encoded, wrote, err = r.send(true)
	}
	if err != nil {
		p.wasQuick, p.oneRowRuns = false, 0
		if reasonOf(err) == reasonNever {
			p.staysUntil = time.Now().Add(declinedPause)
		} else if p.Footprint.ReadsRecent {
			p.staysUntil = time.Now().Add(recentPause)
		}
		return err
	}
	if encoded == nil { // the reply is lost, so the statement has done as predicted or its commit will fail
		r.result = result{affected: 1}
	} else if r.result, err = decodeResult(encoded); err != nil {
		return err
	}
	if p.oneRowRuns++; !wrote || r.result.affected != 1 || len(r.result.blocks) > 0 {
		p.oneRowRuns = 0
	}
	p.wroteNothing, p.wasQuick = !wrote, r.result.wasQuick
	r.q.Rows.AddRemote(r.result.examined)
	for _, c := range r.result.changes {
		r.q.Rows.AddChanges(c)
	}
	r.isSmall = len(encoded) <= maxKeptResult
	if r.decoder, p.decoder = p.decoder, nil; r.decoder != nil {
		return nil
	}
	fields := p.node.Fields()
	kinds := make([]vector.Kind, len(fields))
	for i, f := range fields {
		kinds[i] = vector.KindOf(f.Type)
	}
	r.decoder = vector.NewBlockDecoder(kinds...)
	return nil
}

// spareJobs holds the buffers of jobs that have been sent. Package txn copies a job into its request.
var spareJobs = sync.Pool{New: func() any { return new(wire.Writer) }}

// maxSpareJob is the capacity of the largest buffer that is kept.
const maxSpareJob = 16 << 10

func recycleJob(w *wire.Writer) {
	if cap(w.B) <= maxSpareJob {
		w.B = w.B[:0]
		spareJobs.Put(w)
	}
}

func (r *remote) send(withPlan bool) (result []byte, wrote bool, err error) {
	p, q := r.plan, r.q
	var plan []byte
	if withPlan {
		if plan = physical.Encode(p.node); len(plan) > maxPlanBytes {
			return nil, false, &txn.DeclinedError{Reason: reasonNever, Text: "the plan is too large"}
		}
		p.hash = sha256.Sum256(plan)
	}
	w := spareJobs.Get().(*wire.Writer) //nolint:errcheck // the pool holds only this type
	defer recycleJob(w)
	w.B = slices.Grow(w.B, 256+len(plan)+24*len(q.Params))
	w.Uint(protocol)
	w.String(r.version)
	w.Raw(p.hash[:])
	w.Bytes(plan)
	fragment.WriteOptions(w, &op.Options{
		Params: q.Params, Now: q.Now, Clock: q.Clock, Expiry: q.Expiry, Values: q.Values,
		BatchRows: q.BatchRows, MemoryLimit: q.Memory.Limit(), WorkMem: q.WorkMem,
	})
	w.Int(q.Spool.Limit())
	if p.SendsSession {
		writeSession(w, &q.Session, q.Session.Now())
	}
	predictsOneRow := p.oneRowRuns >= minOneRowRuns
	w.Bool(predictsOneRow)
	if p.onlyLocks {
		result, err = r.txn.DelegateLock(q.Go, &p.Footprint, w.B)
		return result, false, err
	}
	isQuery := len(p.Footprint.Written) == 0
	if isQuery && p.wasQuick {
		result, err = r.txn.DelegateQuery(q.Go, w.B)
		return result, false, err
	}
	expected := txn.ExpectWrite
	switch {
	case p.wroteNothing || isQuery: // a consumer that has found its queue empty will probably do so again
		expected = txn.ExpectNoWrite
	case predictsOneRow:
		expected = txn.ExpectPredicted
	}
	return r.txn.Delegate(q.Go, w.B, expected)
}

func reasonOf(err error) byte {
	if declined, ok := errors.AsType[*txn.DeclinedError](err); ok {
		return declined.Reason
	}
	return 0
}

// result is the decoded result of a job.
type result struct {
	blocks             [][]byte
	affected, examined int64
	changes            []op.TableChanges
	// wasQuick says that the job has taken less than maxQuickRun at its site.
	wasQuick bool
}

// writeCounts appends what follows the blocks of a result.
func writeCounts(w *wire.Writer, affected int64, counts *op.RowCounts, wasQuick bool) {
	examined, changes := counts.Take()
	w.Bool(false)
	w.Int(affected)
	w.Int(examined)
	wire.WriteList(w, changes, func(c op.TableChanges) {
		w.Uint(uint64(c.Table))
		w.Len(c.Inserted)
		w.Len(c.Updated)
		w.Len(c.Deleted)
	})
	w.Bool(wasQuick)
}

func decodeResult(encoded []byte) (x result, err error) {
	r := wire.NewReader(encoded)
	for r.Bool() {
		rest := r.Rest()
		size, err := vector.BlockSize(rest)
		if err != nil || size > int64(len(rest)) {
			return x, wire.ErrCorrupt
		}
		x.blocks, r = append(x.blocks, rest[:size]), wire.NewReader(rest[size:])
	}
	x.affected, x.examined = r.Int(), r.Int()
	count := func() int { return int(r.UintMax(math.MaxInt)) }
	x.changes = wire.ReadList(r, func() op.TableChanges {
		return op.TableChanges{Table: route.ReadTableID(r), Inserted: count(), Updated: count(), Deleted: count()}
	})
	x.wasQuick = r.Bool()
	return x, r.Done()
}
