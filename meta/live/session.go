package live

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/meta/etcd"
)

const (
	// LeaseTTL is how long a coordinator may stay silent before etcd declares it dead.
	LeaseTTL = 10 * time.Second
	// RenewEvery is how often a coordinator should call Session.Renew.
	RenewEvery = time.Second
)

// Session is a coordinator's own registration.
type Session struct {
	Coordinator
	registry *Registry
	lease    atomic.Int64 // 0 while the coordinator is alone
}

// leasedPut creates a lease, and returns the operation that attaches the coordinator's key to it.
func (s *Session) leasedPut(ctx context.Context) (etcd.Op, error) {
	lease, err := s.registry.store.Grant(ctx, LeaseTTL)
	if err != nil {
		return etcd.Op{}, err
	}
	s.lease.Store(int64(lease))
	return etcd.PutLeased(s.key(), []byte(valueShared), lease), nil
}

// Share tells other coordinators that this one no longer acts as if it were alone. It keeps its epoch.
func (s *Session) Share(ctx context.Context) error {
	put, err := s.leasedPut(ctx)
	if err != nil {
		return err
	}
	res, err := s.registry.write(ctx, etcd.Txn{If: []etcd.Cond{s.Alive()}, Then: []etcd.Op{put}})
	if err == nil && !res.OK {
		err = ErrDead
	}
	return err
}

// Renew extends the lease, if there is one. A failure proves nothing: only View.Dead says whether
// the coordinator has died.
func (s *Session) Renew(ctx context.Context) error {
	if lease := s.lease.Load(); lease != 0 {
		return s.registry.store.Renew(ctx, etcd.LeaseID(lease))
	}
	return nil
}
