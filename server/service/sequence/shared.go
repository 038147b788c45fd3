package sequence

import (
	"cmp"
	"context"
	"math"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
)

// In a cluster, the concurrent calls of nextval on a node share one round trip, whatever their sequences. It begins
// after all of them did, so no session gets a lower value than one that was returned before.

// maxShared bounds the requests of one round trip.
const maxShared = 1024

// sharedMethod describes the call that has a list of requests of opNext.
func sharedMethod() route.Method {
	m := opNext.method()
	m.Name += "-shared"
	return m
}

// sharedNext is one call of nextval for several sessions.
type sharedNext struct {
	requests []request
	// values has the results of the first requests. The others have to be repeated alone.
	values []run
}

// call runs a request.
func (s *Service) call(ctx context.Context, r request) (answer, error) {
	if g := s.system.Local(); r.op != opNext || r.count > minBlock || g != nil && g.Sole() || !s.mayShare() {
		return s.callAlone(ctx, r)
	}
	var position int
	var failure error // set only for the session that makes the call, whose cancellation must not fail the others
	shared, err := s.queue.Do(ctx, func(b *sharedNext) (isFull bool) {
		position, b.requests = len(b.requests), append(b.requests, r)
		return len(b.requests) == maxShared
	}, func(b *sharedNext) {
		if b.values, failure = s.callShared(ctx, b.requests); failure != nil {
			b.values = nil
		}
	})
	switch {
	case err != nil || failure != nil:
		return answer{}, cmp.Or(err, failure)
	case position >= len(shared.values):
		return s.callAlone(ctx, r)
	}
	return answer{values: shared.values[position]}, nil
}

// callShared runs executeShared, here or on another node.
func (s *Service) callShared(ctx context.Context, requests []request) (values []run, err error) {
	if g := s.system.Local(); g != nil && s.isLocal() {
		if values, err = s.executeShared(ctx, g, requests); !s.system.Moved(err) {
			return values, err
		}
	}
	err = s.system.Call(ctx, sharedMethod(), func(w *wire.Writer) {
		wire.WriteList(w, requests, func(r request) { r.write(w) })
	}, func(in *wire.Reader) {
		values = wire.ReadList(in, func() run { return run{in.Int(), in.Int(), in.Int(), uint32(in.UintMax(math.MaxUint32))} })
		for i, v := range values {
			if i >= len(requests) || v.count < 1 || v.count > requests[i].count {
				in.Fail("wrong number of values")
			}
		}
	})
	return values, err
}

func (s *Service) serveShared(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	requests := wire.ReadList(in, func() request { return readRequest(in, opNext) })
	if err := in.Done(); err != nil {
		return err
	}
	values, err := s.executeShared(ctx, g, requests)
	wire.WriteList(out, values, func(v run) {
		out.Int(v.first)
		out.Int(v.step)
		out.Int(v.count)
		out.Uint(uint64(v.version))
	})
	return err
}

// executeShared runs requests on the manager, until one of them fails. That one gets its error when it is repeated alone.
func (s *Service) executeShared(ctx context.Context, g *replica.Group, requests []request) (values []run, err error) {
	t, err := s.confirmedTerm(ctx, g)
	if err != nil {
		return nil, err
	}
	for _, r := range requests {
		a, failure := t.execute(ctx, r)
		if failure != nil {
			break
		}
		values = append(values, a.values)
	}
	return values, nil
}
