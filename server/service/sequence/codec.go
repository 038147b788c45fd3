package sequence

import (
	"math"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// operation names what the manager is asked to do.
type operation string

const (
	opNext     operation = "sequence.next"
	opSet      operation = "sequence.set"
	opPosition operation = "sequence.position"
)

// method describes the call. Repeating nextval only leaves a gap. A delayed copy of setval could
// move a sequence back over values that were handed out since, so setval is never repeated.
func (op operation) method() route.Method {
	return route.Method{Name: string(op), Repeatable: op != opSet, Reads: op != opSet, Errors: remoteErrors}
}

// remoteErrors lists the errors that keep their identity, and so their SQLSTATE, between nodes.
func remoteErrors() wire.Errors {
	return route.Errors().With(wire.Errors{
		Sentinels: []error{
			catalog.ErrNoObject, catalog.ErrChanged, etcd.ErrNoSpace, etcd.ErrUnavailable, etcd.ErrUncertain, etcd.ErrClosed,
		},
		Details: []wire.Detail{wire.DetailOf(
			func(w *wire.Writer, e *catalog.SequenceEndError) {
				w.String(e.Sequence)
				w.Bool(e.Up)
				w.Int(e.Limit)
			},
			func(r *wire.Reader) *catalog.SequenceEndError {
				return &catalog.SequenceEndError{Sequence: r.String(), Up: r.Bool(), Limit: r.Int()}
			})},
	})
}

// request carries the descriptor, because the manager does not know it while the transaction that
// created or altered the sequence is open.
type request struct {
	op     operation
	object *schema.Object
	count  int64           // for opNext: the most values that the caller wants
	to     catalog.Counter // for opSet
}

func (r request) write(w *wire.Writer) {
	o, s := r.object, r.object.Sequence
	w.Uint(uint64(o.ID))
	w.Uint(uint64(o.Version))
	w.String(o.Name)
	w.Uint(uint64(s.Epoch))
	for _, n := range []int64{s.Increment, s.Min, s.Max, s.Cache, s.Restart} {
		w.Int(n)
	}
	w.Bool(s.Cycle)
	w.Int(r.count)
	writeCounter(w, r.to)
}

func readRequest(in *wire.Reader, op operation) request {
	uint32Of := func() uint32 { return uint32(in.UintMax(math.MaxUint32)) }
	o := &schema.Object{Kind: schema.SequenceObject, ID: schema.ObjectID(uint32Of()), Version: uint32Of(), Name: in.String()}
	s := &schema.Sequence{Epoch: uint32Of(), Increment: in.Int(), Min: in.Int(), Max: in.Int(), Cache: in.Int(), Restart: in.Int(), Cycle: in.Bool()}
	o.Sequence = s
	r := request{op: op, object: o, count: in.Int(), to: readCounter(in)}
	if s.Increment == 0 || s.Min >= s.Max || op == opNext && r.count < 1 {
		in.Fail("invalid request for a sequence")
	}
	return r
}

// answer has values for opNext, and position for opPosition.
type answer struct {
	values   run
	position catalog.Counter
}

func (a answer) write(w *wire.Writer) {
	w.Int(a.values.first)
	w.Int(a.values.step)
	w.Int(a.values.count)
	writeCounter(w, a.position)
	w.Uint(uint64(a.values.version))
}

func readAnswer(in *wire.Reader, r request) answer {
	a := answer{run{in.Int(), in.Int(), in.Int(), 0}, readCounter(in)}
	a.values.version = uint32(in.UintMax(math.MaxUint32))
	if r.op == opNext && (a.values.count < 1 || a.values.count > r.count) {
		in.Fail("wrong number of values")
	}
	return a
}

func writeCounter(w *wire.Writer, c catalog.Counter) {
	w.Int(c.Last)
	w.Bool(c.Used)
}

func readCounter(in *wire.Reader) catalog.Counter {
	return catalog.Counter{Last: in.Int(), Used: in.Bool()}
}
