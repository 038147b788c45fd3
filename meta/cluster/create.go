package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// CreateShards makes sure that the wanted shards of t exist, and returns a
// revision of the metadata store at which they all do; the view has reached it.
// New ones are in state pre: their groups do not know them yet. A sequence above 0
// needs the one before it, existing or wanted too. If it fails, some of the shards
// may have been created, and the call may be repeated. For the ID of a single slice in a merged
// range, it only records that the slice exists.
//
// beside is the group whose rows are written with those of the new shards, 0 for none or
// several: a new run of a table with a time column and one partition begins there, unless more than one is
// wanted, which many groups carry better. So does an overflow shard of such a table, if it has no primary key.
//
// It returns ErrNoTable when the table has been dropped, ErrLayout when its layout
// is no longer t's, ErrDropping, ErrInvalidShard, ErrNoGroup, etcd.ErrNotManager or etcd.ErrUnavailable.
func (c *Cluster) CreateShards(ctx context.Context, t *schema.Table, want []schema.ShardID, beside schema.GroupID) (rev int64, err error) {
	want = slices.Clone(want)
	slices.SortFunc(want, schema.ShardID.Compare)
	want = slices.Compact(want)
	for _, id := range want {
		if err := checkShard(t, id); err != nil {
			return 0, err
		}
	}
	if !t.Sliced() || t.Partitions != 1 || slices.ContainsFunc(want, func(id schema.ShardID) bool { return runOf(t, id) != runOf(t, want[0]) }) {
		beside = 0
	}
	// Each transaction is planned from the view that shows the one before it.
	for first := true; first || len(want) > 0; first = false {
		var rest []schema.ShardID
		rev, err = c.update(ctx, func(ctx context.Context, v *View) (_ []etcd.Txn, err error) {
			if txns := planSlices(v, want, true); len(txns) > 0 {
				rest = want // the next round creates the shards among them
				return txns, c.recordCreation(ctx, &txns[0], v, t, want)
			}
			if unpartitioned(t) && v.home(t.Storage()) == 0 && v.Spread() {
				if beside, err = c.relativesHome(ctx, v, t); err != nil {
					return nil, err
				}
			}
			var txn etcd.Txn
			if txn, rest, err = planShards(v, t, want, beside, c.opts.Now()); err != nil || len(txn.Then) == 0 {
				return nil, err
			}
			if err := c.recordCreation(ctx, &txn, v, t, want[:len(want)-len(rest)]); err != nil {
				return nil, err
			}
			unchanged, err := c.layoutStands(ctx, t)
			txn.If = append(txn.If, unchanged)
			return []etcd.Txn{txn}, err
		})
		if err != nil {
			return 0, fmt.Errorf("cluster: create shards of table %d: %w", t.ID, err)
		}
		want = rest
	}
	return rev, nil
}

// layoutStands returns the condition that the stored descriptor of t stays as it
// is. ErrNoTable if there is none, ErrLayout if rows of t lie elsewhere by it.
func (c *Cluster) layoutStands(ctx context.Context, t *schema.Table) (etcd.Cond, error) {
	key := catalog.Key(t.ID)
	kv, ok, _, err := c.store.Get(ctx, key)
	if draft := catalog.DraftKey(t.Storage()); err == nil && (!ok || t.StorageID != 0) {
		if d, found, _, e := c.store.Get(ctx, draft); found || e != nil {
			key, kv, ok, err = draft, d, found, e
		}
	}
	switch {
	case err != nil:
		return etcd.Cond{}, err
	case !ok:
		return etcd.Cond{}, ErrNoTable
	}
	stored, err := schema.DecodeTable(kv.Value)
	if err != nil {
		return etcd.Cond{}, fmt.Errorf("%s: %w", key, err)
	}
	if !stored.SameLayout(t) {
		return etcd.Cond{}, fmt.Errorf("%w: version %d, used was %d", ErrLayout, stored.Version, t.Version)
	}
	return etcd.Cond{Key: key, ModRev: kv.ModRev}, nil
}

// checkShard returns ErrInvalidShard for an id that t cannot have.
func checkShard(t *schema.Table, id schema.ShardID) error {
	why := ""
	switch null := id.Partition == schema.NullPartition; {
	case id.Table != t.Storage():
		why = "another table's"
	case id.Index() && id.Sequence > 0:
		why = "homes of keys have one sequence"
	case !null && !id.Index() && int(id.Partition) >= t.Partitions:
		why = "no such partition"
	case null && !t.Sliced():
		why = "a keyed table has no times"
	case (null || !t.Sliced()) && id.Start != 0:
		why = "its start is not 0"
	case !null && t.Sliced() && t.SliceStart(id.Start) != id.Start:
		why = "no slice begins there"
	case id.Tier > 0 && !isMergedRange(t, id):
		why = "no merged range begins there"
	default:
		return nil
	}
	return fmt.Errorf("cluster: table %d: shard %+v: %w: %s", t.ID, id, ErrInvalidShard, why)
}

func isMergedRange(t *schema.Table, id schema.ShardID) bool {
	if !t.Sliced() || !id.HasTimedRows() {
		return false
	}
	start, _, ok := t.TierRange(id.Start, id.Tier)
	return ok && start == id.Start
}

// One transaction creates at most maxCreatedShards shards, next to those of at most maxCreatedBeside
// stored runs. That keeps it well within etcd's limits on operations and bytes.
const (
	maxCreatedShards = 8192
	maxCreatedBeside = 64
)

// planShards returns a transaction that creates the first of the wanted shards that v lacks, and the
// wanted shards that it leaves to the next transaction. want is sorted.
func planShards(v *View, t *schema.Table, want []schema.ShardID, beside schema.GroupID, now time.Time) (txn etcd.Txn, rest []schema.ShardID, err error) {
	if txn, rest, err = planRuns(v, t, want, beside, now); len(txn.Then) > 0 {
		txn = guardCreation(txn, v)
	}
	return txn, rest, err
}

// planRuns is planShards without guardCreation, so the transactions of several tables can be joined.
func planRuns(v *View, t *schema.Table, want []schema.ShardID, beside schema.GroupID, now time.Time) (txn etcd.Txn, rest []schema.ShardID, err error) {
	ts := cmp.Or(v.tables.get(t.Storage()), &tableShards{})
	// The shards that belong under one key are neighbours, except where those of rows without a
	// time, whose start is 0, come between. Hence a map, and a list in the order of creation.
	missing := make(map[runID][]schema.ShardID)
	var owners []runID
	count := 0
	for i, id := range want {
		if s, _, ok := v.locate(id); ok {
			if !s.State.Live() {
				return txn, nil, fmt.Errorf("shard %+v: %w", id, ErrDropping)
			}
			continue
		}
		// Only a merge makes a merged range, and nothing narrower may be created inside one (I6).
		if v.absorbing(id) != nil {
			continue
		}
		if r := ts.merged.At(id.Start); id.Tier > 0 && (r == nil || r.Tier != id.Tier) {
			return txn, nil, fmt.Errorf("shard %+v: %w", id, ErrDropping)
		}
		owner := ts.owner(runOf(t, id))
		if count == maxCreatedShards || missing[owner] == nil && len(owners) == maxCreatedBeside {
			rest = want[i:]
			break
		}
		if missing[owner] == nil {
			owners = append(owners, owner)
		}
		missing[owner] = append(missing[owner], id)
		count++
	}
	if count == 0 {
		return txn, nil, nil
	}
	spread := newSpreader(v, t)
	together := followsKeys(v, t)
	if together {
		if group := ts.keyGroup(t); group != 0 && v.TakesShards(v.Group(group)) && v.BlockingNode(group, 0) == 0 {
			beside = group
		}
	}
	limit := sharedKeyLimit(ts.live + count + len(rest))
	for _, owner := range owners {
		for _, k := range assignKeys(t, ts.get(owner), missing[owner], limit) {
			for _, id := range k.created {
				group, err := k.edit.choose(v, t, id, beside, spread, now)
				if err != nil {
					return txn, nil, err
				}
				if k.edit.add(t, id, group); together && beside == 0 {
					beside = group
				}
			}
			conds, ops := k.edit.changes()
			txn.If, txn.Then = append(txn.If, conds...), append(txn.Then, ops...)
		}
	}
	return txn, rest, nil
}

// guardCreation makes a transaction that creates shards fail if any have been created since v.
//
// Which key a shard belongs under depends on the keys that exist. A plan from an old view could
// store it a second time, under a key whose condition still holds.
func guardCreation(txn etcd.Txn, v *View) etcd.Txn {
	txn.If = append(txn.If, etcd.Cond{Key: creationKey, ModRev: v.Rev(), AtMost: true})
	txn.Then = append(txn.Then, etcd.Put(creationKey, nil))
	return txn
}

// creationKey is written by every transaction that creates shards. Only its revision matters.
const creationKey = "/shards-created"

// add adds a shard to the run, in the given group.
func (e *runEdit) add(t *schema.Table, id schema.ShardID, group schema.GroupID) {
	s := schema.Shard{ID: id, Group: group, State: schema.ShardPre}
	if t.Sliced() && id.Partition != schema.NullPartition {
		s.End = t.ShardEnd(id)
	}
	e.insert(s)
}

func (e *runEdit) insert(s schema.Shard) {
	i := len(e.chunks) - 1
	if i < 0 || len(e.chunks[i].shards) >= chunkShards {
		n := 0
		if i >= 0 {
			n = e.chunks[i].n + 1
		}
		e.chunks = append(e.chunks, chunk{n: n})
		i++
	}
	ch := e.own(i)
	at, _ := findShard(ch.shards, s.ID)
	ch.shards = slices.Insert(ch.shards, at, s)
}

// choose returns the group of a new shard. spread is nil if one node leads all groups.
func (e *runEdit) choose(v *View, t *schema.Table, id schema.ShardID, beside schema.GroupID, spread *spreader, now time.Time) (schema.GroupID, error) {
	// A shard can be dropped and created again during its move. The other group may still have the old rows.
	if m := v.MoveOf(id); m != nil {
		return m.Owner(), nil
	}
	p := placement{table: id.Table, run: e.id, partition: id.Partition, sequence: id.Sequence}
	if id.Sequence > 0 {
		before := id
		before.Sequence--
		prev, _, ok := v.locate(before)
		if !ok {
			prev, ok = e.find(func(s *schema.Shard) bool { return s.ID == before })
		}
		if !ok {
			return 0, fmt.Errorf("shard %+v: %w: the sequence before it does not exist", id, ErrInvalidShard)
		}
		if beside != 0 && v.TakesShards(v.Group(beside)) && len(t.Key) == 0 {
			return beside, nil
		}
		if spread != nil {
			return spread.overflow(e, p, prev.Group)
		}
		return place(v.groups, p, prev.Group, nil)
	}
	home, partition := e.homes(), id.Partition
	if unpartitioned(t) && len(home) > 0 {
		return e.chunks[0].shards[0].Group, nil // the table's home, even if it is sealed
	}
	// Stay where the partition's other slices are, even if another group would be preferred now.
	if group, ok := home[partition]; ok {
		beside = group
	}
	var err error
	switch g := v.Group(beside); {
	case beside != 0 && v.TakesShards(g):
	case startsAtHome(t, id, now) && v.isHomeUsable():
		beside = HomeGroup(v.groups)
	case spread != nil:
		beside, err = spread.choose(e, p, nil)
	default:
		load := make(map[schema.GroupID]int)
		for _, g := range home {
			load[g]++
		}
		beside, err = place(v.groups, p, noGroup, load)
	}
	if err == nil {
		home[partition] = beside
	}
	return beside, err
}

// startsAtHome reports whether a new shard belongs in the HomeGroup.
func startsAtHome(t *schema.Table, id schema.ShardID, now time.Time) bool {
	_, isQueue := t.Due()
	return unpartitioned(t) || isQueue && hasKeyWithoutTime(t) || isCurrent(t, id, now)
}

// isHomeUsable reports whether the HomeGroup can take new shards, or is no worse than any other group.
func (v *View) isHomeUsable() bool {
	home := v.Group(HomeGroup(v.groups))
	return home != nil && home.State == GroupOpen && (!v.Spread() || v.TakesShards(home) && v.FullNode(home.ID) == 0)
}

// isCurrent reports whether a shard is in the run that takes the current rows of a table with one partition. Such
// rows are often written together with those of regular tables. The run of the next slice counts too, because
// a client whose clock is ahead creates it early. So does the previous run, where live writes would have left it too. A
// query for the last hours then needs only one group, also after its rows were loaded in bulk.
func isCurrent(t *schema.Table, id schema.ShardID, now time.Time) bool {
	if !t.Sliced() || t.Partitions != 1 || !id.HasTimedRows() {
		return false
	}
	current := schema.ShardID{Start: SliceAt(t, now)}
	run := runOf(t, id)
	return run == runOf(t, current) || run == runOf(t, current)-1 || run == runOf(t, schema.ShardID{Start: t.ShardEnd(current)})
}

// SliceAt returns the start of a table's slice for an instant.
func SliceAt(t *schema.Table, at time.Time) int64 {
	us := at.UnixMicro()
	if t.TimeUnit == 0 { // integer times count from the Unix epoch
		us -= postgresEpochUs
	}
	return t.SliceStart(us)
}

// homes returns the group of each partition's first sequence in the run.
func (e *runEdit) homes() map[uint16]schema.GroupID {
	if e.home == nil {
		e.home = make(map[uint16]schema.GroupID)
		for _, c := range e.chunks {
			for i := range c.shards {
				if s := &c.shards[i]; s.ID.Sequence == 0 {
					e.home[s.ID.Partition] = s.Group
				}
			}
		}
	}
	return e.home
}

// find returns the first shard of the run for which f holds.
func (e *runEdit) find(f func(*schema.Shard) bool) (schema.Shard, bool) {
	for _, c := range e.chunks {
		for i := range c.shards {
			if f(&c.shards[i]) {
				return c.shards[i], true
			}
		}
	}
	return schema.Shard{}, false
}
