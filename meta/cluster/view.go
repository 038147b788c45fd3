package cluster

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// View is the cluster at one revision of the metadata store. It never changes,
// and neither may a caller change what it returns.
type View struct {
	rev    int64
	id     string
	level  uint32
	groups []*Group // by id
	nodes  []*Node  // by id
	status map[schema.GroupID]*status
	tables *tableMap
	drops  map[schema.TableID][]Drop

	shardsRev, statusRev int64

	moves        []*Move  // by id
	merges       []*Merge // by id
	placementRev int64
	balancingOff bool

	fiveReplicas bool
	repairs      []schema.NodeID
	rescues      []*Rescue // by group
}

// status is a group's status as stored, and put together once all of it is here.
type status struct {
	head   *GroupStatus // without Shards; nil while only pages are here
	modRev int64        // of the head's key
	pages  [maxStatusPages][]ShardCount
	whole  *GroupStatus
	totals map[schema.TableID]tableTotal // of whole
}

// tableTotal sums the counts of a table's shards in one group.
type tableTotal struct{ rows, bytes int64 }

// Rev returns the revision of the metadata store that the view shows.
func (v *View) Rev() int64 { return v.rev }

// ShardsRev returns a number that changes whenever a shard is created, changed or removed.
func (v *View) ShardsRev() int64 { return v.shardsRev }

// TableShardsRev returns a revision at or after the last change of a table's shards.
func (v *View) TableShardsRev(table schema.TableID) int64 {
	if t := v.tables.get(table); t != nil {
		return t.rev
	}
	return v.shardsRev
}

// StatusRev returns a number that changes with each report about a group.
func (v *View) StatusRev() int64 { return v.statusRev }

// ClusterID returns the id of the cluster, a uuid.
func (v *View) ClusterID() string { return v.id }

// Groups returns all groups in order of their ids, the system group first.
func (v *View) Groups() []*Group { return v.groups }

// Group returns the group with the id, nil if there is none.
func (v *View) Group(id schema.GroupID) *Group {
	i, ok := slices.BinarySearchFunc(v.groups, id, func(g *Group, id schema.GroupID) int { return cmp.Compare(g.ID, id) })
	if !ok {
		return nil
	}
	return v.groups[i]
}

// GroupStatus returns the newest report about a group, nil if there is none.
func (v *View) GroupStatus(id schema.GroupID) *GroupStatus {
	if s := v.status[id]; s != nil {
		return s.whole
	}
	return nil
}

// Nodes returns all nodes in order of their ids.
func (v *View) Nodes() []*Node { return v.nodes }

// Node returns the node with the id, nil if there is none.
func (v *View) Node(id schema.NodeID) *Node {
	i, ok := slices.BinarySearchFunc(v.nodes, id, func(n *Node, id schema.NodeID) int { return cmp.Compare(n.ID, id) })
	if !ok {
		return nil
	}
	return v.nodes[i]
}

// Tables returns the ids of the tables that have shards, in order. One that the
// catalog does not know has been dropped halfway: finish it with DropTable.
func (v *View) Tables() []schema.TableID {
	return slices.Sorted(v.tables.ids)
}

// Shards returns the shards of a table whose range intersects [lo, hi), in µs
// since 2000-01-01 UTC, and if nulls those of the rows without a time; of a keyed
// table all. hi = math.MaxInt64 means no bound and includes the rows at infinity, as
// lo = math.MinInt64 includes those at -infinity. Shards that are being dropped and
// those of key homes (ShardID.Index) are left out. The order is that of
// ShardID.Compare; the slice belongs to the caller.
func (v *View) Shards(table schema.TableID, lo, hi int64, nulls bool) []schema.Shard {
	return v.AppendShards(nil, table, lo, hi, nulls)
}

// AppendShards appends what Shards returns.
func (v *View) AppendShards(dst []schema.Shard, table schema.TableID, lo, hi int64, nulls bool) []schema.Shard {
	if t := v.tables.get(table); t != nil {
		return t.appendRange(dst, lo, hi, nulls, nil)
	}
	return dst
}

// ShardsIn returns those of the Shards that are in the wanted groups. It does not copy the others,
// so its cost follows a node's share of a table and not the size of the table.
func (v *View) ShardsIn(table schema.TableID, lo, hi int64, nulls bool, wanted func(schema.GroupID) bool) []schema.Shard {
	t := v.tables.get(table)
	if t == nil {
		return nil
	}
	shards := t.appendRange(nil, lo, hi, nulls, func(r *run) bool { return r.sole != schema.SystemGroup && !wanted(r.sole) })
	last, keep := schema.SystemGroup, false
	return slices.DeleteFunc(shards, func(s schema.Shard) bool {
		if s.Group != last {
			last, keep = s.Group, wanted(s.Group)
		}
		return !keep
	})
}

// ShardGroups returns the groups of the Shards in order, and the number of those shards. It looks at
// single shards only where a run is in several groups or partly outside the range.
func (v *View) ShardGroups(table schema.TableID, lo, hi int64, nulls bool) (groups []schema.GroupID, shards int) {
	t := v.tables.get(table)
	if t == nil {
		return nil, 0
	}
	add := func(g schema.GroupID) {
		if i, found := slices.BinarySearch(groups, g); !found {
			groups = slices.Insert(groups, i, g)
		}
	}
	rest := t.appendRange(nil, lo, hi, nulls, func(r *run) bool {
		whole := r.sole != schema.SystemGroup && r.live > 0 && r.id != runPlusInf && r.first >= lo && r.end <= hi
		if whole {
			add(r.sole)
			shards += r.live
		}
		return whole
	})
	for i := range rest {
		add(rest[i].Group)
	}
	return groups, shards + len(rest)
}

// Slices returns the shards of a table whose slices lie in [from, before), in µs as its time column
// counts them. It leaves out the rows at -infinity and those without a time. Each slice of a merged
// range is listed once, with the ID that its first shard would have had without merging.
//
// The uniqueness shards (ShardID.Index) of the slice of instant 0 also hold the keys that have no
// time. They are left out if a unique index lacks the time column; such a table cannot drop slices.
// If they may hold the keys of rows whose time is NULL, the whole slice is left out, because its
// rows must not be dropped without their keys.
func (v *View) Slices(t *schema.Table, from, before int64) (ids []schema.ShardID) {
	stored := v.tables.get(t.Storage())
	if !t.Sliced() || stored == nil {
		return nil
	}
	// Retention asks about every table, and usually finds nothing. So only the runs in range are listed.
	var all []schema.Shard
	for r := range stored.runs {
		if r.last >= from && r.first <= before {
			all = slices.AppendSeq(all, r.shards.all)
		}
	}
	slices.SortFunc(all, compareShards)
	zero, timeless := t.SliceStart(0), t.TimelessIndex() != ""
	shared := func(s schema.Shard) bool { return s.ID.Start == zero && s.ID.Index() }
	keepZero := !timeless && len(v.Slice(t.Storage(), 0, schema.NullPartition)) > 0 && slices.ContainsFunc(all, shared)
	for _, s := range all {
		switch {
		case s.ID.Partition == schema.NullPartition || s.ID.Start == math.MinInt64:
		case stored.merged.At(s.ID.Start) != nil:
		case timeless && shared(s), keepZero && s.ID.Start == zero:
		case s.ID.Start >= from && s.End <= before:
			ids = append(ids, s.ID)
		}
	}
	for _, r := range stored.merged {
		for start := range r.Slices(from, before) {
			ids = append(ids, schema.ShardID{Table: t.Storage(), Start: start})
		}
	}
	slices.SortFunc(ids, schema.ShardID.Compare)
	return ids
}

// AllShardsIn is AllShards for the time ranges that start in [from, before).
func (v *View) AllShardsIn(table schema.TableID, from, before int64) (all []schema.Shard) {
	for _, r := range cmp.Or(v.tables.get(table), &tableShards{}).overlapping(from, before) {
		all = slices.AppendSeq(all, r.shards.all)
	}
	slices.SortFunc(all, compareShards)
	return ShardsStartingIn(all, from, before)
}

// AllShards returns every shard of a table, those of key homes and those that are
// being dropped too, in order.
func (v *View) AllShards(table schema.TableID) []schema.Shard {
	t := v.tables.get(table)
	if t == nil {
		return nil
	}
	all := make([]schema.Shard, 0, t.live+t.leaving)
	for r := range t.runs {
		all = slices.AppendSeq(all, r.shards.all)
	}
	slices.SortFunc(all, compareShards)
	return all
}

// AllGroups returns the groups of AllShards in order, without listing the shards.
func (v *View) AllGroups(table schema.TableID) []schema.GroupID {
	return v.GroupsOf(table, func(schema.ShardID) bool { return true })
}

// GroupsOf is AllGroups for some partitions. isWanted must not depend on the start of a shard, because
// it is not called for every slice.
func (v *View) GroupsOf(table schema.TableID, isWanted func(schema.ShardID) bool) (groups []schema.GroupID) {
	for r := range cmp.Or(v.tables.get(table), &tableShards{}).runs {
		for s := range r.shards.patterns {
			if i, found := slices.BinarySearch(groups, s.Group); !found && isWanted(s.ID) {
				groups = slices.Insert(groups, i, s.Group)
			}
		}
	}
	return groups
}

// IsRemovingShards reports whether a table has shards that are being dropped or have expired.
func (v *View) IsRemovingShards(table schema.TableID) bool {
	t := v.tables.get(table)
	return t != nil && t.leaving > 0
}

// ShardCount returns how many shards a table has for its rows, without those that
// are being dropped: what Shards returns at most.
func (v *View) ShardCount(table schema.TableID) int {
	if t := v.tables.get(table); t != nil {
		return t.live
	}
	return 0
}

// Slice returns all shards of one slice and partition in order of their
// sequence, whatever their state; of a keyed table start is 0, of the rows without
// a time start is 0 and partition schema.NullPartition. For a slice in a merged range it returns
// the shards of that range. The result belongs to the view.
func (v *View) Slice(table schema.TableID, start int64, partition uint16) []schema.Shard {
	t := v.tables.get(table)
	if t == nil {
		return nil
	}
	if r := t.merged.At(start); r != nil {
		start = r.Start
	}
	runs := t.holding(start, partition)
	if len(runs) == 1 {
		return runs[0].shards.slice(start, partition)
	}
	// Runs of several widths may share a start.
	var all []schema.Shard
	for _, r := range runs {
		all = append(all, r.shards.slice(start, partition)...)
	}
	slices.SortFunc(all, compareShards)
	return all
}

// Shard returns the shard with the id.
func (v *View) Shard(id schema.ShardID) (schema.Shard, bool) {
	s, _, ok := v.locate(id)
	return s, ok
}

// locate returns a shard and its run.
func (v *View) locate(id schema.ShardID) (s schema.Shard, in *run, ok bool) {
	t := v.tables.get(id.Table)
	if t == nil {
		return schema.Shard{}, nil, false
	}
	for _, r := range t.holding(id.Start, id.Partition) {
		if s, ok := r.shards.find(id); ok {
			return s, r, true
		}
	}
	return schema.Shard{}, nil, false
}

// TableRows returns the rows and bytes of a table as last reported by the
// leaders of the groups; ok is false when nothing has been reported.
func (v *View) TableRows(table schema.TableID) (rows, bytes int64, ok bool) {
	for _, s := range v.status {
		if total, reported := s.totals[table]; reported {
			rows, bytes, ok = rows+total.rows, bytes+total.bytes, true
		}
	}
	return rows, bytes, ok
}

// QuotaBytes returns the size that counts against a table's MaxSize. A table without rows has none, although
// its shards may still count the entries of a dropped index.
func (v *View) QuotaBytes(table schema.TableID) int64 {
	if rows, bytes, _ := v.TableRows(table); rows > 0 {
		return bytes
	}
	return 0
}

// reset makes the view of everything; see etcd.Feed.
func reset(kvs []etcd.KV, rev int64) (*View, error) {
	return applyAll(&View{}, rev, func(yield func(etcd.Event) bool) {
		for _, kv := range kvs {
			if !yield(etcd.Event{Key: kv.Key, Value: kv.Value, ModRev: kv.ModRev}) {
				return
			}
		}
	})
}

// apply makes the view after the events; see etcd.Feed.
func apply(old *View, events []etcd.Event, rev int64) (*View, error) {
	return applyAll(old, rev, slices.Values(events))
}

func applyAll(old *View, rev int64, events iter.Seq[etcd.Event]) (*View, error) {
	e := edit{View: *old}
	e.rev = rev
	for ev := range events {
		if err := e.event(&ev); err != nil {
			return nil, fmt.Errorf("cluster: %s: %w", ev.Key, err)
		}
	}
	e.finishTables()
	e.finish()
	v := e.View
	return &v, nil
}

// edit is a view in the making. It copies a collection before the first change.
type edit struct {
	View
	ownGroups, ownNodes, ownDrops bool
	// tableEdits holds the tables whose shards have changed.
	tableEdits map[schema.TableID]*tableEdit
	// ownStatus holds the groups whose status has changed.
	ownStatus map[schema.GroupID]bool
}

func (e *edit) event(ev *etcd.Event) error {
	switch {
	case strings.HasPrefix(ev.Key, shardPrefix):
		e.shardsRev = e.rev
		return e.shardEvent(ev)
	case strings.HasPrefix(ev.Key, droppedPrefix):
		return e.dropEvent(ev)
	case strings.HasPrefix(ev.Key, mergePrefix):
		return e.mergeEvent(ev)
	case strings.HasPrefix(ev.Key, movesPrefix):
		return e.moveEvent(ev)
	case strings.HasPrefix(ev.Key, statusPrefix):
		e.statusRev = e.rev
		return e.statusEvent(ev)
	case strings.HasPrefix(ev.Key, groupPrefix):
		id, err := parseNumber(ev.Key, groupPrefix, 32)
		if err != nil {
			return err
		}
		if !e.ownGroups {
			e.groups, e.ownGroups = slices.Clone(e.groups), true
		}
		var g *Group
		if !ev.Deleted {
			if g, err = decodeGroup(schema.GroupID(id), ev.Value); err != nil {
				return err
			}
		}
		e.groups = replace(e.groups, schema.GroupID(id), g, func(g *Group) schema.GroupID { return g.ID })
	case strings.HasPrefix(ev.Key, nodePrefix):
		id, err := parseNumber(ev.Key, nodePrefix, 16)
		if err != nil {
			return err
		}
		if !e.ownNodes {
			e.nodes, e.ownNodes = slices.Clone(e.nodes), true
		}
		var n *Node
		if !ev.Deleted {
			if n, err = decodeNode(schema.NodeID(id), ev.Value); err != nil {
				return err
			}
		}
		e.nodes = replace(e.nodes, schema.NodeID(id), n, func(n *Node) schema.NodeID { return n.ID })
	case strings.HasPrefix(ev.Key, rescuePrefix):
		return e.rescueEvent(ev)
	case strings.HasPrefix(ev.Key, clusterKey+"/"):
		return e.settingEvent(ev)
	case ev.Key == clusterKey && !ev.Deleted:
		var err error
		e.id, e.level, err = decodeCluster(ev.Value)
		return err
	}
	return nil
}

func (e *edit) shardEvent(ev *etcd.Event) error {
	storage, name, _ := strings.Cut(strings.TrimPrefix(ev.Key, shardPrefix), "/")
	if table, err := strconv.ParseUint(storage, 10, 32); err == nil {
		if start, ok := strings.CutPrefix(name, mergedRangeMark); ok {
			return e.table(schema.TableID(table)).mergedRangeEvent(start, ev)
		}
		if place, ok := strings.CutPrefix(name, closureMark); ok {
			return e.table(schema.TableID(table)).closureEvent(place, ev)
		}
	}
	table, id, n, err := parseRunKey(ev.Key)
	if err != nil {
		return err
	}
	c := storedChunk{n: n, modRev: ev.ModRev}
	if !ev.Deleted {
		if c.shards, err = decodeRun(table, ev.Value); err != nil {
			return err
		}
	}
	e.table(table).set(id, c)
	return nil
}

// table returns the changes of a table so far.
func (e *edit) table(table schema.TableID) *tableEdit {
	t := e.tableEdits[table]
	if t == nil {
		if e.tableEdits == nil {
			e.tableEdits = make(map[schema.TableID]*tableEdit)
		}
		t = editTable(e.tables.get(table))
		e.tableEdits[table] = t
	}
	return t
}

// finishTables puts the changed tables into a copy of the view's map.
func (e *edit) finishTables() {
	if len(e.tableEdits) == 0 {
		return
	}
	changed := make(map[schema.TableID]*tableShards, len(e.tableEdits))
	for id, change := range e.tableEdits {
		changed[id] = change.finish()
		changed[id].rev = e.rev
	}
	e.tables = e.tables.with(changed)
}

func (e *edit) statusEvent(ev *etcd.Event) error {
	name, page, paged := strings.Cut(strings.TrimPrefix(ev.Key, statusPrefix), "/")
	n, err := strconv.ParseUint(name, 10, 32)
	if err != nil {
		return schema.ErrCorrupt
	}
	id := schema.GroupID(n)
	if e.ownStatus == nil {
		e.status = maps.Clone(e.status)
		if e.status == nil {
			e.status = make(map[schema.GroupID]*status)
		}
		e.ownStatus = make(map[schema.GroupID]bool)
	}
	if !e.ownStatus[id] {
		s := new(status)
		if old := e.status[id]; old != nil {
			*s = *old
		}
		e.status[id], e.ownStatus[id] = s, true
	}
	s := e.status[id]
	if paged {
		p, err := strconv.ParseUint(page, 10, 8)
		if err != nil || p >= maxStatusPages {
			return schema.ErrCorrupt
		}
		s.pages[p] = nil
		if !ev.Deleted {
			s.pages[p], err = decodeCounts(ev.Value)
		}
		return err
	}
	s.head, s.modRev = nil, ev.ModRev
	if !ev.Deleted {
		s.head, err = decodeStatus(id, ev.Value)
	}
	return err
}

// finish puts the changed statuses together.
func (e *edit) finish() {
	for id := range e.ownStatus {
		s := e.status[id]
		if s.head == nil {
			delete(e.status, id)
			continue
		}
		whole := *s.head
		whole.Shards = slices.Concat(s.pages[:]...)
		s.whole, s.totals = &whole, make(map[schema.TableID]tableTotal)
		for _, c := range whole.Shards {
			total := s.totals[c.ID.Table]
			s.totals[c.ID.Table] = tableTotal{total.rows + c.Rows, total.bytes + c.Bytes}
		}
	}
}

// replace returns list, which is in order of id, with v in place of the element
// of that id, or without it if v is nil.
func replace[T any, ID cmp.Ordered](list []*T, id ID, v *T, idOf func(*T) ID) []*T {
	i, found := slices.BinarySearchFunc(list, id, func(e *T, id ID) int { return cmp.Compare(idOf(e), id) })
	switch {
	case found && v == nil:
		return slices.Delete(list, i, i+1)
	case found:
		list[i] = v
	case v != nil:
		return slices.Insert(list, i, v)
	}
	return list
}

func parseNumber(key, prefix string, bits int) (uint64, error) {
	n, err := strconv.ParseUint(strings.TrimPrefix(key, prefix), 10, bits)
	if err != nil {
		return 0, schema.ErrCorrupt
	}
	return n, nil
}
