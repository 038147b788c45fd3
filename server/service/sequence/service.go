package sequence

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/batch"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// returnTimeout bounds how long a manager that stops spends on returning unused values.
const returnTimeout = 500 * time.Millisecond

// Service reaches the counters of sequences, wherever the manager runs. It is safe for concurrent use.
type Service struct {
	system *route.Group
	remove []func()
	// managing is set while this node is the manager.
	managing atomic.Pointer[term]
	// queue lets sessions share a call of nextval, while mayShare says that the manager serves such calls.
	queue    batch.Queue[sharedNext]
	mayShare func() bool
}

// term is the allocator of one term of the system group.
type term struct {
	*allocator
	number uint64
}

// NewService returns the service of a node. mayShare reports whether the cluster has reached cluster.LevelSharedNext.
// The caller closes the service.
func NewService(router *route.Router, mayShare func() bool) *Service {
	s := &Service{system: router.Group(schema.SystemGroup), mayShare: mayShare}
	s.remove = append(s.remove, router.Handle(sharedMethod(), s.serveShared))
	for _, op := range []operation{opNext, opSet, opPosition} {
		s.remove = append(s.remove, router.Handle(op.method(), func(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
			r := readRequest(in, op)
			if err := in.Done(); err != nil {
				return err
			}
			answer, err := s.execute(ctx, g, r)
			answer.write(out)
			return err
		}))
	}
	return s
}

// Close stops serving other nodes.
func (s *Service) Close() {
	for _, remove := range s.remove {
		remove()
	}
}

// Manage hands out values for the whole cluster during a term of the system group, until stop is
// called. The writes of store must be fenced by the manager's claim for that term.
func (s *Service) Manage(store Store, number uint64) (stop func(context.Context)) {
	t := &term{newAllocator(store, time.Now), number}
	s.managing.Store(t)
	return func(ctx context.Context) {
		s.managing.CompareAndSwap(t, nil)
		ctx, cancel := context.WithTimeout(ctx, returnTimeout)
		defer cancel()
		t.close(ctx)
	}
}

// isLocal reports whether this node is the manager.
func (s *Service) isLocal() bool { return s.managing.Load() != nil }

// execute runs a request on the manager.
func (s *Service) execute(ctx context.Context, g *replica.Group, r request) (a answer, err error) {
	t, err := s.confirmedTerm(ctx, g)
	if err != nil {
		return a, err
	}
	return t.execute(ctx, r)
}

// confirmedTerm returns the allocator once it is sure that this node still is the manager.
func (s *Service) confirmedTerm(ctx context.Context, g *replica.Group) (*term, error) {
	t := s.managing.Load()
	if t == nil || g.ID() != schema.SystemGroup {
		return nil, errClosed
	}
	return t, g.Confirm(ctx, t.number)
}

// execute runs a request without confirming the term.
func (t *term) execute(ctx context.Context, r request) (a answer, err error) {
	switch r.op {
	case opNext:
		a.values, err = t.next(ctx, r.object, r.count)
	case opSet:
		err = t.set(ctx, r.object, r.to)
	case opPosition:
		a.position, err = t.position(ctx, r.object)
	}
	if errors.Is(err, etcd.ErrNotManager) { // so that the caller tries the successor
		err = fmt.Errorf("%w: %w", replica.ErrNotLeader, err)
	}
	return a, err
}

// callRelying is call for a statement that may confirm the manager's term later. A deposed manager's values
// are still unique, and the statement then fails before anybody can see that they are out of order.
func (s *Service) callRelying(ctx context.Context, r request, conn Connection) (answer, error) {
	t, g := s.managing.Load(), s.system.Local()
	if t != nil && g != nil && r.op == opNext && g.Serving() == t.number && conn.Rely(replica.GroupTerm{Group: g.ID(), Term: t.number}) {
		if a, err := t.execute(ctx, r); !s.system.Moved(err) {
			return a, err
		}
	}
	return s.call(ctx, r)
}

// callAlone runs a request, here or on another node.
func (s *Service) callAlone(ctx context.Context, r request) (answer, error) {
	if g := s.system.Local(); g != nil && s.isLocal() {
		if a, err := s.execute(ctx, g, r); !s.system.Moved(err) {
			return a, err
		}
	}
	return s.callRemote(ctx, r)
}

// callRemote is a function of its own so that the local path allocates nothing.
func (s *Service) callRemote(ctx context.Context, r request) (a answer, err error) {
	err = s.system.Call(ctx, r.op.method(), r.write, func(in *wire.Reader) { a = readAnswer(in, r) })
	return a, err
}
