package txnerr

import (
	"context"
	"errors"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// These errors keep their identity between nodes.
var (
	ErrConflict   = errors.New("txn: could not serialize access due to concurrent update")
	ErrNoGroup    = errors.New("txn: replication group not available")
	ErrLost       = errors.New("txn: the leader of a replication group has changed")
	ErrTableGone  = errors.New("txn: table changed")
	ErrIndexNewer = errors.New("txn: index newer than the snapshot")
	ErrClosed     = errors.New("txn: closed")
	ErrBusy       = errors.New("txn: another transaction is writing the table")
)

// ErrForgotten stands for a *read.PastError where the table's descriptor is not at hand.
var ErrForgotten = errors.New("txn: old versions have been collected")

// WithTable turns ErrForgotten into a *read.PastError of a table. It returns other errors unchanged.
func WithTable(tbl *schema.Table, err error) error {
	if errors.Is(err, ErrForgotten) {
		return &read.PastError{Table: tbl}
	}
	return err
}

// FromGroup adds ErrNoGroup to an error which says that a group has not served a request, and ErrTableGone
// if the group no longer has the shard. It must not be used for a request that may have committed a transaction.
func FromGroup(err error) error {
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
	case errors.Is(err, replica.ErrNotLeader), errors.Is(err, replica.ErrClosed), errors.Is(err, replica.ErrUnknown):
		return errors.Join(ErrNoGroup, err)
	case errors.Is(err, replica.ErrShardNotOpen):
		// A node that was frozen has lost its table locks, so the shard may have been moved or dropped.
		return errors.Join(ErrTableGone, err)
	}
	return err
}

// FromMetadata is FromGroup for a change of the shards in the metadata.
func FromMetadata(err error) error {
	switch {
	case errors.Is(err, cluster.ErrNoTable), errors.Is(err, cluster.ErrLayout), errors.Is(err, cluster.ErrDropping):
		return errors.Join(ErrTableGone, err)
	case errors.Is(err, cluster.ErrNoGroup), errors.Is(err, etcd.ErrNotManager), errors.Is(err, etcd.ErrUnavailable):
		return errors.Join(ErrNoGroup, err)
	}
	return FromGroup(err)
}
