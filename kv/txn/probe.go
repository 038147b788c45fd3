package txn

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/schema"
)

const methodProbe = "site.probe"

// version is the newest version of a key at some timestamp.
type version struct {
	ts    schema.Timestamp // 0 if it is not known, which is so only for a version that the statement sees
	value []byte           // empty for a tombstone; see probed for that of a row
	found bool
}

// prober looks up store keys, of rows or of index entries: the caller names keys to want, calls
// run, and then asks newest.
//
// In a cluster, run makes one call for each group, which passes the read barrier there. On a single
// node the caller passes the barriers and need not call want, because newest reads the store.
type prober struct {
	db    *DB
	point readPoint
	// since is the timestamp above which the seeker must report tombstones.
	since schema.Timestamp
	// seeker is used on a single node, and the maps in a cluster.
	seeker *mvcc.Seeker
	wanted map[schema.GroupID][][]byte
	found  map[string]version
}

// newProber returns a prober of the versions of a table at a timestamp. The caller closes it.
func (t *Txn) newProber(storage schema.TableID, at schema.Timestamp, remote bool) prober {
	p := prober{db: t.db}
	if remote {
		p = t.db.remoteProber(t.readPoint(storage))
	} else {
		p.since = t.readTS
	}
	p.point.at = at
	return p
}

func (db *DB) remoteProber(point readPoint) prober {
	return prober{db: db, point: point, wanted: map[schema.GroupID][][]byte{}, found: map[string]version{}}
}

// newKeyProber returns a prober for checks of uniqueness, which have to see every commit so far. On
// a single node it has run already.
func (w *table) newKeyProber(ctx context.Context, remote bool) (p prober, err error) {
	p = w.t.newProber(w.tbl.Storage(), mvcc.MaxTimestamp, remote)
	switch {
	case !remote:
		err = p.run(ctx)
	case w.t.isolation != ReadCommitted:
		p.point.present, err = w.t.db.Now(ctx)
	}
	return p, err
}

func (p *prober) remote() bool { return p.wanted != nil }

func (p *prober) close() error {
	if p.seeker == nil {
		return nil
	}
	return p.seeker.Close()
}

// want adds a key of a group to those that run looks up. It copies the key.
func (p *prober) want(group schema.GroupID, key []byte) {
	p.wanted[group] = append(p.wanted[group], bytes.Clone(key))
}

func (p *prober) run(ctx context.Context) error {
	if !p.remote() {
		p.seeker = mvcc.NewLiveSeeker(p.db.opts.Data, p.since)
		return nil
	}
	return probeAll(ctx, p.db, p.point, p.wanted, p.found)
}

func probeAll(ctx context.Context, db *DB, point readPoint, wanted map[schema.GroupID][][]byte, found map[string]version) error {
	groups := slices.Sorted(maps.Keys(wanted))
	results := make([][]version, len(groups))
	err := inParallel(ctx, len(groups), func(ctx context.Context, i int) (err error) {
		results[i], err = db.probe(ctx, groups[i], &point, wanted[groups[i]])
		return err
	})
	if err != nil {
		return err
	}
	for i, id := range groups {
		for j, v := range results[i] {
			if v.found {
				found[string(wanted[id][j])] = v
			}
		}
	}
	return nil
}

// newest is mvcc.Seeker.NewestAt at the prober's timestamp.
func (p *prober) newest(key []byte) (ts schema.Timestamp, value []byte, ok bool, err error) {
	if p.seeker != nil {
		return p.seeker.NewestAt(key, p.point.at)
	}
	v := p.found[string(key)]
	return v.ts, v.value, v.found, nil
}

// inParallel calls f for 0 to n-1 concurrently, and returns the first error.
func inParallel(ctx context.Context, n int, f func(ctx context.Context, i int) error) error {
	if n == 1 {
		return f(ctx, 0)
	}
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(groupCalls)
	for i := range n {
		all.Go(func() error { return f(ctx, i) })
	}
	return all.Wait()
}

// probe returns the versions of keys of one group, from its leader.
func (db *DB) probe(ctx context.Context, group schema.GroupID, p *readPoint, list [][]byte) (found []version, err error) {
	err = db.atLeader(ctx, group, methodProbe, func(g *replica.Group) (err error) {
		found, err = db.probeHere(ctx, g, p, list)
		return err
	}, func(w *wire.Writer) {
		p.write(w)
		wire.WriteList(w, list, w.Bytes)
	}, func(r *wire.Reader) {
		found = make([]version, len(list))
		for i := range found {
			if r.Bool() {
				found[i] = version{route.ReadTimestamp(r), r.Bytes(), true}
			}
		}
	})
	return found, err
}

func (db *DB) serveProbe(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	defer db.survivePanic(&err)
	p, list := readReadPoint(in), readStoreKeys(in, g.ID())
	if err := in.Done(); err != nil {
		return err
	}
	found, err := db.probeHere(ctx, g, &p, list)
	for _, v := range found {
		if out.Bool(v.found); v.found {
			out.Uint(uint64(v.ts))
			out.Bytes(v.value)
		}
	}
	return err
}

// readStoreKeys reads a list of keys of rows or index entries, all of one group.
func readStoreKeys(r *wire.Reader, group schema.GroupID) [][]byte {
	prefix := keys.AppendRowPrefix(nil, group, schema.ShardID{})[:kindOffset]
	return wire.ReadList(r, func() []byte {
		key := r.Bytes()
		if len(key) < keys.RowOffset || !bytes.HasPrefix(key, prefix) {
			r.Fail("key of another group")
		}
		return key
	})
}

// kindOffset is where a store key has its keys.Kind, after the group.
const kindOffset = 4

func isRowKey(key []byte) bool { return keys.Kind(key[kindOffset]) == keys.KindRow }

func shardOfKey(key []byte) schema.ShardID { return keys.Shard(key[keys.RowOffset-keys.ShardLen:]) }

// barrierFor waits until the site may read some keys of a group at a point.
func (db *DB) barrierFor(ctx context.Context, g *replica.Group, p *readPoint, list [][]byte) error {
	if _, err := db.awaitViews(ctx, p.rev); err != nil {
		return err
	}
	if len(list) == 1 && isRowKey(list[0]) {
		return g.KeyBarrier(ctx, p.present, &mvcc.Write{Shard: shardOfKey(list[0]), Key: list[0][keys.RowOffset:]})
	}
	_, err := g.TableBarrier(ctx, p.present, p.storage)
	return err
}

// probed returns what a probe of a list of keys answers for the value of one. Only a lookup of a
// single row reads its columns. Otherwise the row is cut to one byte, which says that it exists,
// because thousands of wide rows would not fit into a message.
func probed(list [][]byte, key, value []byte) []byte {
	if len(list) == 1 || len(value) == 0 || !isRowKey(key) || mvcc.IsStub(value) {
		return value
	}
	return value[:1]
}

func (db *DB) probeHere(ctx context.Context, g *replica.Group, p *readPoint, list [][]byte) (found []version, err error) {
	mark := db.opts.Data.Mark()
	if err := db.barrierFor(ctx, g, p, list); err != nil {
		return nil, err
	}
	var seeker *mvcc.Seeker // opened only when memory has no answer
	found = make([]version, len(list))
	for i, key := range list {
		v := &found[i]
		if isRowKey(key) {
			if g.Free(shardOfKey(key), key) {
				continue
			}
			if p.at != mvcc.MaxTimestamp {
				if v.value, v.found = g.Newest(shardOfKey(key), key, p.at, nil); v.found {
					v.value = probed(list, key, v.value)
					continue
				}
			}
		}
		if seeker == nil {
			// A check of uniqueness needs the tombstones above a read timestamp that is not sent.
			since := p.at
			if since == mvcc.MaxTimestamp {
				since = 0
			}
			seeker = mvcc.NewLiveSeeker(db.opts.Data, since)
			defer func() { err = errors.Join(err, seeker.Close()) }()
		}
		if v.ts, v.value, v.found, err = seeker.NewestAt(key, p.at); err != nil {
			return nil, err
		}
		db.noteLookup(seeker, p.storage)
		v.value = bytes.Clone(probed(list, key, v.value))
	}
	if err := db.verify(ctx, p, mark, g); err != nil {
		return nil, err
	}
	// A single row is likely to be wanted again, if only by the commit.
	if len(list) == 1 && seeker != nil && !seeker.InDirectory() && isRowKey(list[0]) {
		if v := found[0]; !v.found || p.at != mvcc.MaxTimestamp && !mvcc.InPart(v.value) {
			g.Found(shardOfKey(list[0]), list[0], v.ts, v.value, min(p.at, p.present))
		}
	}
	return found, nil
}
