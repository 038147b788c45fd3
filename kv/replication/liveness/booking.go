package liveness

import (
	"context"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/replication/tso"
	"github.com/dejaq/fasti/meta/schema"
)

// A scheduled commit relies on its locks until the oracle has passed its timestamp. This file ends its
// booking before those locks can go to another transaction.

// IsAlive returns the function for route.OracleOptions.IsAlive.
func IsAlive(registry Registry) func(context.Context, int64, replica.TxnID) bool {
	return func(ctx context.Context, rev int64, txn replica.TxnID) bool {
		v, err := registry.WaitRev(ctx, rev)
		return err == nil && !v.Dead(coordinatorOf(txn))
	}
}

// EndBookings returns the function for replica.Host.SetEndBookings.
func EndBookings(oracle *route.Oracle) func(context.Context, schema.GroupID) error {
	return func(ctx context.Context, group schema.GroupID) error {
		_, err := oracle.UpdateBooking(ctx, tso.BookingUpdate{Action: tso.EndInGroup, Group: group})
		return err
	}
}
