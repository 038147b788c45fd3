package live

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/meta/etcd"
)

const (
	// LeaseTTL is how long a coordinator may stay silent before it is declared dead.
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

// leasedPuts creates a lease, and returns the operations that store a shared coordinator's keys.
func (s *Session) leasedPuts(ctx context.Context) ([]etcd.Op, etcd.LeaseID, error) {
	lease, err := s.registry.store.Grant(ctx, LeaseTTL)
	return []etcd.Op{etcd.Put(s.key(), []byte(valueShared)), etcd.PutLeased(s.leaseKey(), nil, lease)}, lease, err
}

// Share tells other coordinators that this one no longer acts as if it were alone. It keeps its epoch.
func (s *Session) Share(ctx context.Context) error {
	puts, lease, err := s.leasedPuts(ctx)
	if err != nil {
		return err
	}
	res, err := s.registry.write(ctx, etcd.Txn{If: []etcd.Cond{s.Alive()}, Then: puts})
	switch {
	case err != nil:
		return err
	case !res.OK:
		return ErrDead
	}
	s.lease.Store(int64(lease))
	return nil
}

// Renew extends the lease, if there is one, and replaces a lease that etcd has revoked. A failure
// proves nothing: only View.Dead says whether the coordinator has died.
func (s *Session) Renew(ctx context.Context) error {
	lease := s.lease.Load()
	if lease == 0 {
		return nil
	}
	// A renewal can succeed on a lease that has lost its key to a delayed, earlier attempt to Share.
	if !s.registry.View().Lapsed(s.Coordinator) {
		if err := s.registry.store.Renew(ctx, etcd.LeaseID(lease)); !errors.Is(err, etcd.ErrLeaseExpired) {
			return err
		}
	}
	return s.Share(ctx)
}
