package txn

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/dejaq/fasti/kv/replica"
	"github.com/dejaq/fasti/kv/route"
	"github.com/dejaq/fasti/kv/wire"
	"github.com/dejaq/fasti/meta/schema"
)

// visit makes a Txn the stand-in, at a site, of another node's transaction.
type visit struct {
	point readPoint
	// witnesses has the groups that the site is to read.
	witnesses map[schema.GroupID]replica.Witness
	mode      scanMode
	// updates came with the read, and indexes are those that they have been applied to.
	updates []*indexUpdate
	indexes []*siteIndex
}

// only leaves out the shards that a visiting transaction is not to read. It reuses shards.
func (t *Txn) only(shards []schema.Shard) []schema.Shard {
	if t.visit == nil {
		return shards
	}
	last, wanted := schema.SystemGroup, false
	return slices.DeleteFunc(shards, func(s schema.Shard) bool {
		if s.Group != last {
			_, wanted = t.visit.witnesses[s.Group]
			last = s.Group
		}
		return !wanted
	})
}

// encodeRead returns what a site needs in order to read some groups for the current statement.
func (t *Txn) encodeRead(point *readPoint, groups []*route.Group) ([]byte, error) {
	var w wire.Writer
	point.write(&w)
	wire.WriteList(&w, groups, func(g *route.Group) { g.WriteTarget(&w) })
	written := t.tables[point.storage]
	if w.Bool(written != nil); written == nil {
		return w.B, nil
	}
	route.WriteTable(&w, written.tbl)
	var updates []*indexUpdate
	for _, l := range t.lists {
		if !slices.Contains(groups, l.group) {
			continue
		}
		u, err := l.nextIndexUpdate(point.storage)
		if u != nil {
			updates = append(updates, u)
		} else if err == nil {
			w.Bool(true)
			err = l.writeSeen(&w, point.storage)
		}
		if err != nil {
			return nil, err
		}
	}
	w.Bool(false)
	if len(updates) > 0 { // an earlier release expects the read to end here
		wire.WriteList(&w, updates, func(u *indexUpdate) { u.write(&w) })
	}
	return w.B, nil
}

// writeSeen appends the pieces that the statement sees. Those that are staged go by their number,
// since the site has them in its store. Those without writes to the table go empty.
func (l *list) writeSeen(w *wire.Writer, storage schema.TableID) error {
	if err := l.wait(); err != nil {
		return groupError(err)
	}
	pieces := l.pieces[:l.seen.piece]
	if l.seen.offset > 0 {
		pieces = l.pieces[:l.seen.piece+1]
	}
	w.Uint(uint64(l.group.ID()))
	w.Len(l.seen.offset)
	w.Len(len(pieces))
	for i, piece := range pieces {
		p := part{piece: piece, ws: piece.ws.Bytes()}
		if i == l.seen.piece {
			if p.end = l.seen.offset; !piece.off {
				p.ws = p.ws[:p.end]
			}
		}
		if err := p.find(storage); err != nil {
			return err
		}
		wire.WriteList(w, p.blocks, func(b block) {
			route.WriteShardID(w, b.shard)
			w.Len(b.offset)
		})
		if len(p.blocks) == 0 {
			p.ws = nil
		}
		w.Bytes(p.ws)
	}
	return nil
}

// readSeen reads what writeSeen wrote into a list of a visiting transaction.
func (t *Txn) readSeen(r *wire.Reader) *list {
	position := func() int { return int(r.UintMax(replica.MaxChunk)) }
	l := &list{txn: t, group: t.db.leader(route.ReadGroupID(r))}
	l.seen.offset = position()
	l.pieces = wire.ReadList(r, func() *piece {
		p := &piece{blocks: append([]block{}, wire.ReadList(r, func() block { return block{route.ReadShardID(r), position()} })...)}
		ws := r.Bytes()
		if p.off = len(ws) == 0; !p.off {
			if err := p.ws.Load(ws); err != nil || slices.ContainsFunc(p.blocks, func(b block) bool { return b.offset >= len(ws) }) {
				r.Fail("invalid write set")
			}
		}
		return p
	})
	if l.seen.piece = len(l.pieces); l.seen.offset > 0 {
		l.seen.piece--
		if l.seen.piece < 0 || !l.pieces[l.seen.piece].off && l.pieces[l.seen.piece].ws.Len() != l.seen.offset {
			r.Fail("invalid position in the writes")
		}
	}
	return l
}

// Visit returns a read-only transaction for a read that AtSites has produced, on this node or
// another. Its scans of that read's table see only the groups named in the read, as the
// coordinator's statement sees them, uncommitted writes included. The caller closes the scans and
// then calls Rollback.
func (db *DB) Visit(ctx context.Context, read []byte) (*Txn, error) {
	if !db.shared() || db.closed.Load() {
		return nil, ErrClosed
	}
	t, err := db.decodeRead(read)
	if err != nil {
		return nil, err
	}
	if t.view, err = db.awaitViews(ctx, t.visit.point.rev); err != nil {
		return nil, err
	}
	for _, u := range t.visit.updates {
		if err := t.applyIndexUpdate(ctx, u); err != nil {
			t.endVisit()
			return nil, err
		}
	}
	return t, nil
}

func (db *DB) decodeRead(read []byte) (*Txn, error) {
	r := wire.NewReader(read)
	v := &visit{point: readReadPoint(r), witnesses: map[schema.GroupID]replica.Witness{}}
	for range r.Len() {
		id, witness := route.ReadTarget(r)
		v.witnesses[id] = witness
	}
	t := &Txn{
		db: db, id: v.point.txn, isolation: RepeatableRead, visit: v,
		readTS: v.point.at, present: v.point.present, past: v.point.past, moment: math.MaxUint64,
	}
	if r.Bool() {
		tbl := route.ReadTable(r)
		for r.Bool() {
			t.lists = append(t.lists, t.readSeen(r))
		}
		if rest := r.Rest(); len(rest) > 0 && r.Err() == nil {
			r = wire.NewReader(rest)
			v.updates = wire.ReadList(r, func() *indexUpdate { return readIndexUpdate(r) })
			if len(v.updates) == 0 {
				r.Fail("no updates")
			}
		}
		if r.Err() == nil {
			codec, err := db.codec(tbl)
			if err != nil {
				return nil, err
			}
			t.tables = map[schema.TableID]*table{v.point.storage: {t: t, tbl: tbl, codec: codec}}
		}
	}
	if t.readTS == 0 {
		r.Fail("no timestamp")
	}
	return t, r.Done()
}

// endVisit is Rollback of a visiting transaction, which holds nothing but memory.
func (t *Txn) endVisit() {
	t.done = true
	for _, x := range t.visit.indexes {
		t.db.siteIndexes.release(x)
	}
	t.visit.indexes = nil
	for _, l := range t.lists {
		l.unsort(position{})
	}
}

// Divisible reports whether a scan reads shards that other nodes lead, and can be divided among the
// sites so that each row is found by exactly one. With an Order, each site returns its own rows in
// that order.
func (t *Txn) Divisible(ctx context.Context, s Spec) (bool, error) {
	if !t.db.shared() || t.visit != nil {
		return false, nil
	}
	p, err := t.planScan(ctx, s)
	return err == nil && p.divisible && !p.local(), err
}

// AtSites calls open, concurrently, for each node that leads shards of a Divisible scan. read is
// for DB.Visit on that node.
//
// If open returns an error for which Misrouted holds, its groups are routed again and open is called
// for their new leaders, for some seconds. So open must return only when the site has opened its
// scan, and must not have passed on any rows before. Its context is cancelled if the leader changes
// while it runs, and otherwise lasts as long as ctx. After an error the caller closes what it has
// opened.
func (t *Txn) AtSites(ctx context.Context, s Spec, open func(ctx context.Context, node schema.NodeID, read []byte) error) error {
	p, err := t.planScan(ctx, s)
	if err == nil && !p.divisible {
		err = errors.New("txn: the scan cannot be divided among nodes")
	}
	if err == nil {
		err = t.noteScan(&s)
	}
	if err == nil {
		err = t.atSites(ctx, &p.point, p.groups, false, open)
	}
	return t.scanError(s.Table, err)
}

// errScattered says that groups which were to be read together are led by different nodes.
var errScattered = errors.New("txn: the groups are led by several nodes")

// atSites is AtSites for some groups. With together it returns errScattered instead of using more
// than one node.
func (t *Txn) atSites(ctx context.Context, point *readPoint, groups []*route.Group, together bool, open func(context.Context, schema.NodeID, []byte) error) error {
	for backoff := (route.Backoff{}); len(groups) > 0; {
		byNode := map[schema.NodeID][]*route.Group{}
		var again []*route.Group
		var lastErr error
		for _, g := range groups {
			if node, err := g.Leader(ctx); err != nil {
				again, lastErr = append(again, g), err
			} else {
				byNode[node] = append(byNode[node], g)
			}
		}
		if together && (len(byNode) > 1 || len(again) > 0) {
			return errScattered
		}
		nodes := slices.Sorted(maps.Keys(byNode))
		errs, err := t.openSites(ctx, point, nodes, byNode, open)
		if err != nil {
			return err
		}
		for i, err := range errs {
			switch {
			case err == nil:
			case ctx.Err() != nil:
				return context.Cause(ctx)
			case Misrouted(err):
				again, lastErr = append(again, byNode[nodes[i]]...), err
			default:
				return err
			}
		}
		if groups = again; len(groups) == 0 {
			break
		}
		t.forgetSiteIndexes(point.storage, groups)
		_ = inParallel(ctx, len(groups), func(ctx context.Context, i int) error {
			groups[i].Refresh(ctx)
			return nil
		})
		if !backoff.Wait(ctx) {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			return fmt.Errorf("%w: %s", ErrNoGroup, lastErr.Error())
		}
	}
	return nil
}

// openSites calls open once for each node, and returns the errors in the order of the nodes.
func (t *Txn) openSites(ctx context.Context, point *readPoint, nodes []schema.NodeID, groups map[schema.NodeID][]*route.Group, open func(context.Context, schema.NodeID, []byte) error) (errs []error, err error) {
	reads := make([][]byte, len(nodes))
	for i, node := range nodes {
		if reads[i], err = t.encodeRead(point, groups[node]); err != nil {
			return nil, err
		}
	}
	errs = make([]error, len(nodes))
	openOne := func(i int) {
		// On success the context stays with what open has started, and ends with its parent.
		ctx, cancel := context.WithCancelCause(ctx)
		stop := groups[nodes[i]][0].Watch(ctx, nodes[i], cancel)
		errs[i] = open(ctx, nodes[i], reads[i])
		if stop(); errs[i] != nil {
			if ctx.Err() != nil {
				errs[i] = wire.Broken(ctx)
			}
			cancel(nil)
		}
	}
	var all sync.WaitGroup
	for i := range nodes {
		if i == len(nodes)-1 {
			openOne(i)
		} else {
			all.Go(func() { openOne(i) })
		}
	}
	all.Wait()
	return errs, nil
}
