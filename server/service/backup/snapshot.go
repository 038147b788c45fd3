package backup

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/service/rollup"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// Snapshot is the state that one backup copies.
type Snapshot struct {
	Timestamp schema.Timestamp
	// Catalog and Cluster are the metadata at that timestamp.
	Catalog *catalog.View
	Cluster *cluster.View
	Frozen  []rollup.FrozenRange
	Created map[schema.TableID]cluster.CreationTimes
	// Locked says that the transaction has called LockTables.
	Locked bool
}

// hasSavedRows reports whether a backup copies the rows of t.
func hasSavedRows(t *schema.Table) bool {
	return !schema.TemporaryNamespace(t.Namespace) && (t.RollupID() == 0 || t.StoresRollup())
}

// ErrChanged returns the error after which the client has to take a new snapshot.
func ErrChanged(what string) error {
	return sqlerr.New(sqlerr.SerializationFailure, "%s has changed during the backup", what)
}

func errTableChanged(t *schema.Table) error { return ErrChanged(fmt.Sprintf("table %q", t.Name)) }

// allObjects returns the objects of every kind, including kinds that treatmentOf does not know.
func allObjects(view *catalog.View) (all []*schema.Object) {
	for kind := range math.MaxUint8 {
		all = append(all, view.Objects(schema.ObjectKind(kind))...)
	}
	return all
}

// unusedDatabases returns which of postgres and the templates are as in a new cluster. A backup
// leaves them out, so that earlier releases can restore it during an upgrade.
func unusedDatabases(view *catalog.View) map[schema.ObjectID]bool {
	unused := map[schema.ObjectID]bool{schema.PostgresDatabase: true, schema.Template0Database: true, schema.Template1Database: true}
	for _, d := range descriptorsOf(view.Tables(), allObjects(view)) {
		if d.table != nil || d.object.Version > 0 {
			delete(unused, d.id())
			delete(unused, d.database())
		}
	}
	return unused
}

// Summarize returns the answer to StepSnapshot. position returns the state of a sequence. Sequences
// are not transactional, so they may be ahead of the snapshot, but they are never behind it.
func (s *Snapshot) Summarize(position func(schema.ObjectID) (last int64, called bool, err error)) (*Summary, error) {
	summary := &Summary{Cluster: s.Cluster.ClusterID(), Timestamp: s.Timestamp, Locked: s.Locked}
	c := Catalog{Level: s.Cluster.Level(), Created: s.Created}
	var all schema.Change
	unused := unusedDatabases(s.Catalog)
	for _, o := range allObjects(s.Catalog) {
		if _, err := treatmentOf(o.Kind); err != nil {
			return nil, err
		}
		if schema.TemporaryNamespace(o.Namespace) || o.Kind == schema.NamespaceObject && schema.TemporaryNamespace(o.Name) {
			continue
		}
		if unused[o.ID] || unused[o.Database] {
			continue
		}
		all.Objects = append(all.Objects, o)
		if o.Sequence != nil {
			last, called, err := position(o.ID)
			if err != nil {
				return nil, err
			}
			c.Sequences = append(c.Sequences, SequenceState{o.ID, last, called})
		}
	}
	for _, t := range s.Catalog.Tables() {
		if schema.TemporaryNamespace(t.Namespace) {
			continue
		}
		// DDL stores its descriptors just before its rows commit. The snapshot must have both.
		if max(t.Since, t.Changed) > s.Timestamp {
			return nil, errTableChanged(t)
		}
		all.Tables = append(all.Tables, t)
		database := s.Catalog.ObjectByID(t.DatabaseID()).Name
		if view := s.Catalog.ObjectByID(t.RollupID()); t.StoresRollup() {
			summary.Tables = append(summary.Tables, TableName{t.ID, database, view.Namespace, view.Name, 0})
		} else if t.RollupID() == 0 {
			name := TableName{t.ID, database, t.Namespace, t.Name, 0}
			if t.PartitionOf != nil {
				name.Parent = t.PartitionOf.Parent
			}
			summary.Tables = append(summary.Tables, name)
		}
	}
	// The tables that were created, truncated or refreshed last are the most likely to lose their rows
	// soon, so they are read first.
	slices.SortFunc(summary.Tables, func(a, b TableName) int {
		return cmp.Compare(s.Catalog.TableByID(b.ID).Storage(), s.Catalog.TableByID(a.ID).Storage())
	})
	for _, f := range s.Frozen {
		c.Frozen = append(c.Frozen, FrozenRange(f))
	}
	c.Descriptors = schema.AppendChange(nil, &all)
	var err error
	summary.Catalog, err = json.Marshal(c)
	return summary, err
}

// Signature returns Listing.Signature.
func (s *Snapshot) Signature(t *schema.Table) string {
	h := sha256.New()
	fmt.Fprintln(h, s.Cluster.ClusterID(), t.Storage(), t.Time, t.TimeUnit, t.Origin, t.Width)
	// Resetting ttl_column or changing its unit shows expired rows again, without a commit to their slices.
	if ttl, expires := t.TTL(); expires {
		fmt.Fprintln(h, "ttl"+ttl.Zone, ttl.Index.ID, ttl.Unit)
	}
	for _, c := range t.Columns {
		fmt.Fprintf(h, "%d %s %v\n", c.ID, typeSignature(c.Type, true), c.Missing)
		if namesObjects(c.Type, map[*types.Def]bool{}) {
			fmt.Fprintln(h, s.Catalog.DefinitionsRev()) // the text of a regclass is the name of any object
		}
	}
	return hex.EncodeToString(h.Sum(nil)[:16])
}

// namesObjects reports whether a type contains regclass or one of its relatives.
func namesObjects(t types.Type, seen map[*types.Def]bool) bool {
	if t.Def == nil {
		return t.ID.IsReg() || t.ID.IsArray() && t.ID.Elem().IsReg()
	}
	if seen[t.Def] {
		return false
	}
	seen[t.Def] = true
	return slices.ContainsFunc(t.Def.Fields, func(f types.Field) bool { return namesObjects(f.Type, seen) })
}

// typeSignature describes how the values of a type are stored. With the labels of enums, it also
// describes their text.
func typeSignature(t types.Type, withLabels bool) string {
	var b strings.Builder
	// Each definition is described once, because nested types can repeat it exponentially often.
	seen := map[*types.Def]bool{}
	var describe func(t types.Type)
	describe = func(t types.Type) {
		fmt.Fprint(&b, uint64(t.ID), t.Mod)
		if t.Def == nil {
			return
		}
		fmt.Fprintf(&b, " %d", t.Def.OID)
		if seen[t.Def] {
			return
		}
		if seen[t.Def] = true; withLabels {
			fmt.Fprintf(&b, " %#v", t.Def.Labels)
		}
		for _, f := range t.Def.Fields {
			b.WriteString(" (")
			describe(f.Type)
			b.WriteString(")")
		}
	}
	describe(t)
	return b.String()
}

// shardsIn returns the shards that held the rows of a range when the snapshot was taken.
func (s *Snapshot) shardsIn(t *schema.Table, r Range) (shards []schema.Shard) {
	var all []schema.Shard
	switch {
	case !t.Sliced():
		all = s.Cluster.AllShards(t.Storage())
	case r.Untimed:
		all = s.Cluster.Shards(t.Storage(), 0, 1, true)
	default:
		all = s.Cluster.Shards(t.Storage(), min(r.Start, math.MaxInt64-1), r.End, false)
	}
	for _, shard := range all {
		if shard.State.Live() && !shard.ID.Index() && (!t.Sliced() || r.Untimed == (shard.ID.Partition == schema.NullPartition)) {
			shards = append(shards, shard)
		}
	}
	return shards
}

// AllTimes is the range of all slices.
func AllTimes() Range { return Range{Start: math.MinInt64, End: math.MaxInt64} }

// CheckStored fails if slices of a range have been dropped since the snapshot. Retention does not
// wait for readers, and a backup without those rows would also lack their buckets in continuous
// aggregates, which were frozen only after the snapshot.
func (s *Snapshot) CheckStored(now *cluster.View, t *schema.Table, r Range) error {
	for _, shard := range s.shardsIn(t, r) {
		current, ok := now.CurrentShard(shard.ID)
		if !ok || !current.State.Live() {
			return errTableChanged(t)
		}
		// The shard may have been dropped before its neighbours were merged around it.
		if current.ID != shard.ID && !now.Merged(t.Storage()).At(shard.ID.Start).HasAnySlice(shard.ID.Start, shard.End) {
			return errTableChanged(t)
		}
	}
	return nil
}

// Slices returns Listing.Slices. changes are all changes of the table since timestamp 0, so they
// contain the last commit of each slice. bytes estimates the size of the slice with a start.
// A merged range counts as one slice.
func (s *Snapshot) Slices(t *schema.Table, changes txn.ChangeSet, bytes func(start int64) int64) (list []Slice) {
	add := func(r Range, lastCommit schema.Timestamp, size int64) {
		frozen := s.frozenIn(t, r)
		if lastCommit == 0 || t.StoresRollup() && len(frozen) == 0 {
			return // never written, or computed again after a restore
		}
		slice := Slice{Range: r, Bytes: max(size, 1)}
		if lastCommit <= s.Timestamp {
			slice.Version = fmt.Sprint(uint64(lastCommit), frozen)
		}
		list = append(list, slice)
	}
	if !t.Sliced() {
		add(Range{Untimed: true}, changes.Newest(), bytes(0))
		return list
	}
	rest := changes.Ranges
	for _, r := range s.ranges(t) {
		// A change of +infinity is reported one µs earlier.
		for len(rest) > 0 && rest[0].Hi <= min(r.Start, math.MaxInt64-1) {
			rest = rest[1:]
		}
		var lastCommit schema.Timestamp
		for i := 0; i < len(rest) && rest[i].Lo < r.End; i++ {
			lastCommit = max(lastCommit, rest[i].Newest)
		}
		size := bytes(r.Start)
		if merged := s.Cluster.Merged(t.Storage()).At(r.Start); merged != nil {
			for start := range merged.Slices(r.Start+1, r.End) {
				size += bytes(start)
			}
		}
		add(r, lastCommit, size)
	}
	add(Range{Untimed: true}, changes.Nulls, 0)
	return list
}

// ranges returns the range of each slice. An infinity is joined with the outermost finite slice,
// because conditions on the time column cannot tell the two apart for every type.
func (s *Snapshot) ranges(t *schema.Table) (ranges []Range) {
	shards := s.shardsIn(t, AllTimes())
	slices.SortFunc(shards, func(a, b schema.Shard) int { return cmp.Compare(a.ID.Start, b.ID.Start) })
	for _, shard := range shards {
		start, end := shard.ID.Start, t.ShardEnd(shard.ID)
		if n := len(ranges); n > 0 && (start < ranges[n-1].End || ranges[n-1].End == math.MaxInt64 || start == math.MinInt64+1) {
			ranges[n-1].End = end
		} else {
			ranges = append(ranges, Range{Start: start, End: end})
		}
	}
	return ranges
}

// frozenIn returns the first and last times of the frozen buckets in a range, if t holds the rows of
// a continuous aggregate. A backup needs only those, because the others can be computed again.
func (s *Snapshot) frozenIn(t *schema.Table, r Range) (times [][2]int64) {
	if !t.StoresRollup() || r.Untimed {
		return nil
	}
	first, last := rollup.TimesIn(t, r.Start, r.End)
	for _, f := range s.Frozen {
		if from, to := max(first, f.From), min(last, f.To); f.Rollup == t.RollupID() && from <= to {
			times = append(times, [2]int64{from, to})
		}
	}
	return times
}

// Query is a statement with its parameters.
type Query struct {
	Text   string
	Types  []types.Type
	Params []vector.Datum
	// ReadsRollups says that Text names the hidden tables of continuous aggregates. Their views would
	// need the privileges of their owners, and their sources.
	ReadsRollups bool
}

// source returns how a query names t and its columns in the catalog now, in which they may have been
// renamed. It fails if the rows of the snapshot cannot be read any more.
func source(now *catalog.View, t *schema.Table) (relation string, columns []string, err error) {
	current := now.TableByID(t.ID)
	if current == nil || current.Storage() != t.Storage() {
		return "", nil, errTableChanged(t)
	}
	for _, c := range t.Columns {
		i := current.ColumnByID(c.ID)
		if i < 0 || typeSignature(current.Columns[i].Type, false) != typeSignature(c.Type, false) {
			return "", nil, errTableChanged(t)
		}
		columns = append(columns, format.Ident(current.Columns[i].Name))
	}
	return qualified(current.Namespace, current.Name), columns, nil
}

func qualified(namespace, name string) string {
	return format.Ident(namespace) + "." + format.Ident(name)
}

// CountQuery returns the query that counts the rows of t.
func CountQuery(now *catalog.View, t *schema.Table) (Query, error) {
	relation, _, err := source(now, t)
	return Query{Text: "SELECT pg_catalog.count(*) FROM ONLY " + relation}, err
}

// RowsQuery returns the query of StepRead.
func (s *Snapshot) RowsQuery(now *catalog.View, t *schema.Table, r Range) (Query, error) {
	relation, columns, err := source(now, t)
	if err != nil {
		return Query{}, err
	}
	q := Query{Text: "SELECT " + strings.Join(columns, ", ") + " FROM ONLY " + relation, ReadsRollups: t.StoresRollup()}
	if !t.Sliced() {
		if len(t.Key) > 0 {
			err = q.restrictKey(columns[t.Key[0]], t.Columns[t.Key[0]].Type, r)
		}
		return q, err
	}
	if r.Untimed {
		q.Text += " WHERE " + columns[t.Time] + " IS NULL"
		return q, nil
	}
	between := func(first, last int64) string {
		timeType := t.Columns[t.Time].Type.Plain()
		q.Types, q.Params = append(q.Types, timeType, timeType), append(q.Params, vector.IntDatum(first), vector.IntDatum(last))
		return fmt.Sprintf("%s BETWEEN $%d AND $%d", columns[t.Time], len(q.Params)-1, len(q.Params))
	}
	condition := between(rollup.TimesIn(t, r.Start, r.End))
	if t.StoresRollup() {
		frozen := []string{"false"}
		for _, times := range s.frozenIn(t, r) {
			frozen = append(frozen, between(times[0], times[1]))
		}
		condition += " AND (" + strings.Join(frozen, " OR ") + ")"
	}
	q.Text += " WHERE " + condition
	return q, nil
}
