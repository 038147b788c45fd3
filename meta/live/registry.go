package live

import (
	"context"
	"errors"
	"fmt"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// ErrDead is returned when a coordinator writes after it has been declared dead.
var ErrDead = errors.New("live: this coordinator has been declared dead")

// ErrBanned is returned by Register on a banned node.
var ErrBanned = errors.New("live: the cluster has given this node up")

// Registry follows and changes the keys of this package. It is safe for concurrent use. A method
// that changes a key returns a revision that has the change.
type Registry struct {
	store  *etcd.Store
	mirror *etcd.Mirror[*View]
}

// Open returns the registry with its view filled. It does not own the store.
func Open(ctx context.Context, store *etcd.Store) (*Registry, error) {
	mirror, err := etcd.NewMirror(ctx, store, etcd.Feed[*View]{
		Prefixes: []string{Prefix, leasePrefix, lockPrefix, decisionPrefix, banPrefix}, Reset: reset, Apply: apply,
	})
	if err != nil {
		return nil, fmt.Errorf("live: open: %w", err)
	}
	return &Registry{store, mirror}, nil
}

// Close stops following the store. The last view stays.
func (r *Registry) Close() { r.mirror.Close() }

// View returns the current view.
func (r *Registry) View() *View { return r.mirror.View() }

// WaitRev returns a view of the revision rev or a later one.
func (r *Registry) WaitRev(ctx context.Context, rev int64) (*View, error) {
	return r.mirror.Wait(ctx, rev)
}

// write runs a transaction that is safe to repeat, until its outcome is known.
func (r *Registry) write(ctx context.Context, t etcd.Txn) (res etcd.TxnResult, err error) {
	err = r.store.Retry(ctx, func(ctx context.Context) error {
		res, err = r.store.Txn(ctx, t)
		return err
	})
	return res, err
}

// Register declares the node's earlier coordinator dead, and registers a new one.
func (r *Registry) Register(ctx context.Context, node schema.NodeID, alone bool) (*Session, error) {
	s := &Session{registry: r, Coordinator: Coordinator{Node: node}}
	err := r.store.Retry(ctx, func(ctx context.Context) error {
		if r.View().Banned(node) {
			return ErrBanned
		}
		// Every write is conditional, so that an attempt that arrives late changes nothing.
		old, exists, _, err := r.store.Get(ctx, s.key())
		if err != nil {
			return err
		}
		if exists {
			if _, err := r.Expire(ctx, Coordinator{node, firstEpoch + uint64(old.CreateRev)}); err != nil {
				return err
			}
		}
		puts := []etcd.Op{etcd.Put(s.key(), []byte(valueAlone))}
		if !alone {
			var lease etcd.LeaseID
			if puts, lease, err = s.leasedPuts(ctx); err != nil {
				return err
			}
			s.lease.Store(int64(lease))
		}
		res, err := r.store.Txn(ctx, etcd.Txn{If: []etcd.Cond{{Key: s.key()}, {Key: banKey(node)}}, Then: puts})
		if err == nil && !res.OK {
			err = etcd.ErrConflict
		}
		s.Epoch = firstEpoch + uint64(res.Rev)
		return err
	})
	if err == nil {
		_, err = r.WaitRev(ctx, s.CreateRev())
	}
	if err != nil {
		return nil, fmt.Errorf("live: register the coordinator of node %d: %w", node, err)
	}
	return s, nil
}

// Expire declares a coordinator dead.
func (r *Registry) Expire(ctx context.Context, c Coordinator) (rev int64, err error) {
	res, err := r.write(ctx, etcd.Txn{If: []etcd.Cond{c.Alive()}, Then: []etcd.Op{etcd.Delete(c.key()), etcd.Delete(c.leaseKey())}})
	return res.Rev, err
}

// Ban declares the coordinator of a node dead, and keeps the node from ever registering another.
func (r *Registry) Ban(ctx context.Context, node schema.NodeID) (rev int64, err error) {
	c := Coordinator{Node: node}
	res, err := r.write(ctx, etcd.Txn{Then: []etcd.Op{etcd.Put(banKey(node), nil), etcd.Delete(c.key()), etcd.Delete(c.leaseKey())}})
	return res.Rev, err
}

// Banned is View.Banned of the current view.
func (r *Registry) Banned(node schema.NodeID) bool { return r.View().Banned(node) }

// PutLock requests a table lock. After an error the request may exist, or appear later.
func (r *Registry) PutLock(ctx context.Context, l Lock) (rev int64, err error) {
	res, err := r.write(ctx, etcd.Txn{If: []etcd.Cond{l.Alive()}, Then: []etcd.Op{etcd.Put(l.key(), l.value())}})
	if err == nil && !res.OK {
		err = ErrDead
	}
	return res.Rev, err
}

// DeleteLock releases a table lock, or withdraws the request for it.
func (r *Registry) DeleteLock(ctx context.Context, id LockID) (rev int64, err error) {
	res, err := r.write(ctx, etcd.Txn{Then: []etcd.Op{etcd.Delete(id.key())}})
	return res.Rev, err
}

// DeleteDecision removes a decision that has been carried out.
func (r *Registry) DeleteDecision(ctx context.Context, key string) (rev int64, err error) {
	res, err := r.write(ctx, etcd.Txn{Then: []etcd.Op{etcd.Delete(key)}})
	return res.Rev, err
}
