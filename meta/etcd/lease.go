package etcd

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// LeaseID names an etcd lease. etcd deletes the keys of a lease that is not renewed in time.
type LeaseID int64

// ErrLeaseExpired is returned by Renew for a lease that no longer exists.
var ErrLeaseExpired = errors.New("etcd: the lease has expired")

// Grant creates a lease. A lease whose creation was not acknowledged has no keys and just expires.
func (s *Store) Grant(ctx context.Context, ttl time.Duration) (id LeaseID, err error) {
	err = s.Retry(ctx, func(ctx context.Context) error {
		request, cancel := s.request(ctx)
		defer cancel()
		granted, err := s.client().Grant(request, int64(ttl.Seconds()))
		if err == nil {
			id = LeaseID(granted.ID)
		}
		return classify(ctx, err)
	})
	return id, err
}

// Renew tries once to extend a lease by its time to live.
func (s *Store) Renew(ctx context.Context, id LeaseID) error {
	request, cancel := s.request(ctx)
	defer cancel()
	_, err := s.client().KeepAliveOnce(request, clientv3.LeaseID(id))
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return ErrLeaseExpired
	}
	return classify(ctx, err)
}

// PutLeased is Put of a key that is deleted when the lease expires.
func PutLeased(key string, value []byte, lease LeaseID) Op {
	return Op{kind: opPut, key: key, value: string(value), lease: lease}
}
