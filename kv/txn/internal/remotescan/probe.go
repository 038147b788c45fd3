package remotescan

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/meta/schema"
)

const methodProbe = "site.probe"

// Prober looks up store keys of rows or of index entries. The caller calls Want for each key, then
// Run, then Newest, and finally Close.
//
// In a cluster, Run makes one call for each group, which passes the read barrier there. On a single
// node the caller passes the barriers and need not call Want, because Newest reads the store.
type Prober struct {
	env   *Env
	point read.Point
	// since is the timestamp above which the lookup must report tombstones.
	since schema.Timestamp
	// Access and lookup are used on a single node, and the later fields in a cluster. Access is set before the first Newest.
	Access   rowstore.Access
	lookup   *rowstore.Lookup
	isRemote bool
	// first is the first wanted key. Most statements have no other, and would spend longer on maps than on their row.
	first struct {
		group   schema.GroupID
		key     []byte
		version mvcc.Version
	}
	// wanted and found are nil unless there are several keys, and then have the first one too.
	wanted map[schema.GroupID][][]byte
	found  map[string]mvcc.Version
}

// NewLocalProber returns a Prober for a single node, of the versions at a timestamp. It reports
// tombstones only above since.
func (e *Env) NewLocalProber(at, since schema.Timestamp) Prober {
	return Prober{env: e, point: read.Point{At: at}, since: since}
}

// NewProber returns a Prober that asks the leaders.
func (e *Env) NewProber(point read.Point) Prober {
	return Prober{env: e, point: point, isRemote: true}
}

// Remote reports whether the Prober asks the leaders.
func (p *Prober) Remote() bool { return p.isRemote }

// Close releases the Prober.
func (p *Prober) Close() error { return p.lookup.Close() }

// Want adds a key of a group to those that Run looks up. It copies the key.
func (p *Prober) Want(group schema.GroupID, key []byte) {
	if p.first.key == nil {
		p.first.group, p.first.key = group, bytes.Clone(key)
		return
	}
	if p.wanted == nil {
		p.wanted, p.found = map[schema.GroupID][][]byte{p.first.group: {p.first.key}}, map[string]mvcc.Version{}
	}
	p.wanted[group] = append(p.wanted[group], bytes.Clone(key))
}

// Run looks up the wanted keys.
func (p *Prober) Run(ctx context.Context) error {
	switch {
	case p.wanted != nil:
		return p.env.probeAll(ctx, p.point, p.wanted, p.found)
	case p.first.key == nil:
		return nil
	}
	found, err := p.env.probe(ctx, p.first.group, &p.point, [][]byte{p.first.key})
	if err == nil && found[0].Found {
		p.first.version = found[0]
	}
	return err
}

func (e *Env) probeAll(ctx context.Context, point read.Point, wanted map[schema.GroupID][][]byte, found map[string]mvcc.Version) error {
	groups := slices.Sorted(maps.Keys(wanted))
	results := make([][]mvcc.Version, len(groups))
	err := route.ForEach(ctx, e.Router.Groups(groups), func(ctx context.Context, i int) (err error) {
		results[i], err = e.probe(ctx, groups[i], &point, wanted[groups[i]])
		return err
	})
	if err != nil {
		return err
	}
	for i, id := range groups {
		for j, v := range results[i] {
			if v.Found {
				found[string(wanted[id][j])] = v
			}
		}
	}
	return nil
}

// Lookup returns what Newest asks on a single node.
func (p *Prober) Lookup() *rowstore.Lookup {
	if p.lookup == nil {
		p.lookup = p.env.Local.Host.Rows().NewLookup(p.Access)
	}
	return p.lookup
}

// Newest is mvcc.Seeker.Get at the prober's timestamp.
func (p *Prober) Newest(key []byte) (ts schema.Timestamp, value []byte, ok bool, err error) {
	var v mvcc.Version
	switch {
	case !p.isRemote:
		v, err = p.Lookup().Get(key, mvcc.Query{At: p.point.At, Since: p.since})
	case p.wanted != nil:
		v = p.found[string(key)]
	case bytes.Equal(key, p.first.key):
		v = p.first.version
	}
	return v.TS, v.Value, v.Found, err
}

// probe returns the versions of keys of one group.
func (e *Env) probe(ctx context.Context, group schema.GroupID, p *read.Point, list [][]byte) (found []mvcc.Version, err error) {
	err = e.AtReplica(ctx, group, p, methodProbe, func(g *replica.Group) (err error) {
		found, err = e.probeHere(ctx, g, p, list)
		return err
	}, func(w *wire.Writer) {
		p.Write(w)
		wire.WriteList(w, list, w.Bytes)
	}, func(r *wire.Reader) {
		found = make([]mvcc.Version, len(list))
		for i := range found {
			if r.Bool() {
				found[i] = mvcc.Version{TS: route.ReadTimestamp(r), Value: r.Bytes(), Found: true}
			}
		}
	})
	return found, err
}

func (e *Env) serveProbe(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	defer e.SurvivePanic(&err)
	p, list := read.DecodePoint(in), readStoreKeys(in, g.ID())
	if err := in.Done(); err != nil {
		return err
	}
	found, err := e.probeHere(ctx, g, &p, list)
	for _, v := range found {
		if out.Bool(v.Found); v.Found {
			out.Uint(uint64(v.TS))
			out.Bytes(v.Value)
		}
	}
	return err
}

// readStoreKeys reads a list of keys of rows or index entries, all of one group.
func readStoreKeys(r *wire.Reader, group schema.GroupID) [][]byte {
	prefix := keys.AppendRowPrefix(nil, group, schema.ShardID{})[:localscan.KindOffset]
	return wire.ReadList(r, func() []byte {
		key := r.Bytes()
		if len(key) < keys.RowOffset || !bytes.HasPrefix(key, prefix) {
			r.Fail("key of another group")
		}
		return key
	})
}

// barrierFor waits until the site may read some keys of a group at a point.
func (e *Env) barrierFor(ctx context.Context, g *replica.Group, p *read.Point, list [][]byte) error {
	if _, err := e.Node.AwaitViews(ctx, p.Rev); err != nil {
		return err
	}
	if g.IsComplete(p.Present, p.Placement) {
		return nil
	}
	ctx = replica.WithVouched(ctx, p.Vouched)
	if len(list) == 1 && localscan.IsRowKey(list[0]) {
		return g.KeyBarrier(ctx, p.Present, &mvcc.Write{Shard: localscan.ShardOfKey(list[0]), Key: list[0][keys.RowOffset:]})
	}
	_, err := g.TableBarrier(ctx, p.Present, p.Storage)
	return err
}

// probeHere answers a probe at a replica. Only a probe of a single key returns a whole row, because
// thousands of wide rows would not fit into a message.
func (e *Env) probeHere(ctx context.Context, g *replica.Group, p *read.Point, list [][]byte) (found []mvcc.Version, err error) {
	mark := e.Local.Data.Mark()
	if err := e.barrierFor(ctx, g, p, list); err != nil {
		return nil, err
	}
	q, access := mvcc.Query{At: p.At, Since: p.At}, rowstore.Some
	if p.At == mvcc.MaxTimestamp {
		q.Since = 0 // a check of uniqueness needs the tombstones above a read timestamp that is not known here
	}
	if len(list) == 1 {
		access = rowstore.One
	}
	l := g.Rows().NewLookup(access)
	defer func() { err = errors.Join(err, l.Close()) }()
	found = make([]mvcc.Version, len(list))
	for i, key := range list {
		v := &found[i]
		if *v, err = l.Get(key, q); err != nil {
			return nil, err
		}
		if len(list) > 1 && len(v.Value) > 0 && localscan.IsRowKey(key) && !mvcc.IsStub(v.Value) {
			v.Value = v.Value[:1]
		}
		v.Value = bytes.Clone(v.Value)
	}
	return found, e.Node.VerifyGroup(ctx, *p, mark, g)
}
