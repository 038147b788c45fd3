package route

import (
	"context"
	"math"
	"time"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/tso"
	"github.com/dejaq/fasti/meta/schema"
)

// This file has the calls of scheduled commits.

const (
	methodBook          = "oracle.book"
	methodUpdateBooking = "oracle.update-booking"
	methodBefore        = "oracle.before"
	methodWriteAhead    = "group.write-ahead"
)

// Book is tso.Oracle.Book at the leader of the system group.
func (o *Oracle) Book(ctx context.Context, r tso.BookingRequest) (ts schema.Timestamp, err error) {
	err = o.group.Call(ctx, repeatable(methodBook), func(w *wire.Writer) {
		w.Raw(r.Txn[:])
		w.Len(r.Count - 1)
		w.Uint(uint64(r.Lead))
		wire.WriteList(w, r.LockedGroups, func(id schema.GroupID) { w.Uint(uint64(id)) })
	}, func(r *wire.Reader) { ts = ReadTimestamp(r) })
	return ts, err
}

func (o *Oracle) serveBook(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	r := tso.BookingRequest{
		Txn: ReadTxnID(in), Count: 1 + int(in.UintMax(tso.MaxBatch-1)), Lead: time.Duration(in.UintMax(math.MaxInt64)),
		LockedGroups: wire.ReadList(in, func() schema.GroupID { return ReadGroupID(in) }),
	}
	if err := endOracleRequest(g, in); err != nil {
		return err
	}
	ts, err := o.On(g).Book(ctx, r)
	out.Uint(uint64(ts))
	return err
}

// UpdateBooking is tso.Oracle.UpdateBooking at the leader of the system group.
func (o *Oracle) UpdateBooking(ctx context.Context, u tso.BookingUpdate) (now schema.Timestamp, err error) {
	// Like a request for timestamps, this call changes nothing that is stored. Its failure must not
	// make a caller take the outcome of its own request for unknown.
	err = o.group.Call(ctx, Reading(methodUpdateBooking), func(w *wire.Writer) {
		w.Uint(uint64(u.Action))
		w.Raw(u.Txn[:])
		w.Uint(uint64(u.Group))
		w.Uint(uint64(u.Remaining))
	}, func(r *wire.Reader) { now = ReadTimestamp(r) })
	return now, err
}

func (o *Oracle) serveUpdateBooking(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	u := tso.BookingUpdate{
		Action: tso.Action(in.UintMax(uint64(tso.EndInGroup))), Txn: ReadTxnID(in), Group: ReadGroupID(in),
		Remaining: time.Duration(in.UintMax(math.MaxInt64)),
	}
	if err := endOracleRequest(g, in); err != nil {
		return err
	}
	now, err := o.On(g).UpdateBooking(ctx, u)
	out.Uint(uint64(now))
	return err
}

// Before is tso.Oracle.Before at the leader of the system group.
func (o *Oracle) Before(ctx context.Context, moment schema.Timestamp) (ts schema.Timestamp, err error) {
	err = o.group.Call(ctx, Reading(methodBefore), func(w *wire.Writer) { w.Uint(uint64(moment)) }, func(r *wire.Reader) { ts = ReadTimestamp(r) })
	return ts, err
}

func (o *Oracle) serveBefore(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	moment := ReadTimestamp(in)
	if err := endOracleRequest(g, in); err != nil {
		return err
	}
	ts, err := o.On(g).Before(ctx, moment)
	out.Uint(uint64(ts))
	return err
}

func endOracleRequest(g *replica.Group, in *wire.Reader) error {
	if g.ID() != schema.SystemGroup {
		in.Fail("only the system group has an oracle")
	}
	return in.Done()
}

// WriteAhead writes some more versions of a scheduled commit, and returns how many chunks are left.
func (g *Group) WriteAhead(ctx context.Context, txn replica.TxnID, ts schema.Timestamp) (left uint32, err error) {
	if local := g.Local(); local != nil {
		if left, err = local.WriteAhead(ctx, txn, ts); !g.repeat(ctx, err) {
			return left, err
		}
	}
	err = g.Call(ctx, repeatable(methodWriteAhead), func(w *wire.Writer) {
		w.Raw(txn[:])
		w.Uint(uint64(ts))
	}, func(r *wire.Reader) { left = readUint32(r) })
	return left, err
}

func serveWriteAhead(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	txn, ts := ReadTxnID(in), ReadTimestamp(in)
	if err := in.Done(); err != nil {
		return err
	}
	left, err := g.WriteAhead(ctx, txn, ts)
	out.Uint(uint64(left))
	return err
}
