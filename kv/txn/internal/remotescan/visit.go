package remotescan

import (
	"cmp"
	"context"
	"fmt"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// Visit is another node's statement at a site. It can only scan one table in the groups that the
// coordinator has named. It sees them as that statement does, including its uncommitted writes.
type Visit struct {
	env      *Env
	point    read.Point
	view     *cluster.View
	scope    localscan.Scope
	barriers localscan.Barriers
	writes   *writebuf.Received // nil if the transaction has not written the table
	closed   bool
}

// Visit decodes a request of Statement.AtSites, and waits for the metadata that it needs. The caller
// closes the Visit after its scans.
func (e *Env) Visit(ctx context.Context, request []byte) (_ *Visit, err error) {
	if !e.Node.Serving() {
		return nil, txnerr.ErrClosed
	}
	r := wire.NewReader(request)
	v := &Visit{env: e, point: read.DecodePoint(r)}
	if v.point.At == 0 {
		r.Fail("no timestamp")
	}
	v.scope = localscan.Scope{Index: v.point.Index, Witnesses: map[schema.GroupID]replica.Witness{}}
	for range r.Len() {
		id, witness := route.ReadTarget(r)
		v.scope.Witnesses[id] = witness
	}
	var written *schema.Table
	if r.Bool() {
		written = route.ReadTable(r)
		v.writes, err = e.Writes.Decode(r, v.point.Txn, e.Router)
	} else {
		err = r.Done()
	}
	if err == nil {
		v.view, err = e.Node.AwaitViews(ctx, v.point.Rev)
	}
	if err == nil && v.writes != nil {
		err = v.applyWrites(ctx, written)
	}
	if err != nil {
		v.Close()
		return nil, err
	}
	// All sites must agree on the group of a shard, or it would be read twice or not at all.
	v.view = v.view.PlacedAt(v.point.Storage, v.point.Placement)
	return v, nil
}

func (v *Visit) applyWrites(ctx context.Context, tbl *schema.Table) error {
	codec, err := v.env.Local.Codec(tbl)
	if err == nil {
		codec, err = writebuf.Unpacker(tbl, codec)
	}
	if err != nil {
		return err
	}
	return v.writes.Apply(ctx, writebuf.Table{Storage: v.point.Storage, Codec: codec})
}

// Close releases the Visit, which holds nothing but memory.
func (v *Visit) Close() {
	if v.closed = true; v.writes != nil {
		v.writes.Close()
	}
}

// Scan opens a scan of this site's share of the table.
func (v *Visit) Scan(ctx context.Context, s read.Spec) (read.Scan, error) {
	sc, err := v.open(ctx, &s)
	if err != nil {
		return nil, err
	}
	return sc, nil
}

func (v *Visit) open(ctx context.Context, s *read.Spec) (*localscan.Scan, error) {
	if v.closed || !v.env.Node.Serving() {
		return nil, txnerr.ErrClosed
	}
	if s.Table.Storage() != v.point.Storage {
		return nil, fmt.Errorf("txn: a visit to storage %d cannot read table %s", v.point.Storage, s.Table.Name)
	}
	for id, witness := range v.scope.Witnesses {
		// A follower may be complete for the timestamp, and still lack the chunks that the transaction has staged.
		if g := v.env.Local.Host.Group(id); v.writes != nil && g != nil && g.Leader() != g.Replica() {
			return nil, txnerr.FromGroup(replica.ErrNotLeader)
		}
		ctx = replica.WithWitness(ctx, id, witness) //nolint:fatcontext // the scan needs the witness of every group
	}
	snapshot := localscan.Snapshot{
		Env: v.env.Local, Owner: visitOwner{v}, Txn: v.point.Txn, At: v.point.At, Present: v.point.Present,
		View: v.view, Barriers: &v.barriers, Scope: &v.scope,
	}
	sc, err := snapshot.OpenUnits(ctx, s)
	return sc, txnerr.WithTable(s.Table, err)
}

// visitOwner is the localscan.Owner of a Visit.
type visitOwner struct{ *Visit }

func (v visitOwner) OwnWrites(ctx context.Context, _ schema.TableID) (writebuf.Views, error) {
	if v.writes == nil {
		return nil, nil
	}
	return v.writes.Views(ctx)
}

func (v visitOwner) Verify(ctx context.Context, tbl *schema.Table, index schema.TableID, mark store.Mark, groups []*replica.Group) error {
	point := v.point
	point.Index = index
	err := v.env.Node.Verify(ctx, point, mark, groups)
	return cmp.Or(v.env.Local.CheckTable(tbl, point.At, point.Past), err)
}
