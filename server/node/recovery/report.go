package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// report tells the operator what the recovery keeps, and what is or may be missing.
func (p *plan) report() {
	p.say("Cluster %s", p.metadata.cluster.ClusterID())
	p.reportNodes()
	var counts [lost + 1]int
	for _, g := range p.groups {
		if g.id != schema.SystemGroup {
			counts[g.condition]++
		}
	}
	p.say("\nGroups with data: %d complete, %d may lack writes, %d without a replica.", counts[complete], counts[doubtful], counts[lost])
	if p.lacksNothing() {
		p.say("The directories have every acknowledged write.")
	} else {
		p.reportLosses()
	}
	p.say("\n%s becomes the only node of a new cluster, with a new token. The old nodes cannot join it with their data.", p.Data)
	p.say("This cannot be undone. If the missing nodes can be started again, do that instead.")
}

func (p *plan) reportNodes() {
	for _, s := range p.survivors {
		used := 0
		for _, g := range p.groups {
			if g.source == s {
				used++
			}
		}
		metadata := "no metadata"
		switch {
		case s == p.metadata:
			metadata = "its metadata is used"
		case s.metadata != nil:
			metadata = "its metadata is not needed"
		case s.metadataErr != nil:
			metadata = fmt.Sprintf("its metadata is unusable (%v)", s.metadataErr)
		}
		p.say("  node %d in %s: %d of its %d replicas are used, %s", s.identity.Node, s.path, used, len(s.replicas), metadata)
	}
	for _, n := range p.metadata.cluster.Nodes() {
		if slices.ContainsFunc(p.survivors, func(s *survivor) bool { return s.identity.Node == n.ID }) {
			continue
		}
		var needed []string
		for _, g := range p.metadata.cluster.Groups() {
			if _, has := g.ReplicaOn(n.ID); has && g.ID != schema.SystemGroup && p.groups[g.ID].condition != complete {
				needed = append(needed, strconv.Itoa(int(g.ID)))
			}
		}
		if len(needed) > 0 {
			p.say("  node %d (%s) is missing. If its directory exists, add it with --from: it had the groups %s",
				n.ID, printable(n.RPC), strings.Join(needed, ", "))
		}
	}
}

func (p *plan) reportLosses() {
	shards, unowned, behind := p.assessShards()
	switch {
	case behind:
		p.say("The metadata is OLDER than the rows. The last changes of the schema, roles and sequences are lost.")
	case !p.metadataComplete:
		p.say("The metadata may lack the last changes of the schema, roles and sequences.")
	}
	if !p.metadataComplete {
		p.say("Sequences will skip up to %d values, so that none is returned twice.", sequenceGap)
	}
	if unowned > 0 {
		p.say("%d rows are DISCARDED, because their tables are newer than the metadata.", unowned)
	}
	if p.inDoubt > 0 {
		p.say("Transactions that were committing, whose outcome is lost and which are rolled back: %d.", p.inDoubt)
	}
	p.reportTables(func(t *schema.Table) []timeRange {
		return mergeRanges(slices.Collect(maps.Values(shards[t.Storage()])))
	})
}

// reportTables lists the ranges of each table that are not complete.
func (p *plan) reportTables(rangesOf func(*schema.Table) []timeRange) {
	p.say("A transaction that wrote to several groups may have survived only in part.")
	intact := 0
	for _, t := range p.catalog.TablesWithKept() {
		if t.Temporary != 0 {
			continue
		}
		ranges := rangesOf(t)
		if len(ranges) == 0 {
			intact++
			continue
		}
		p.say("\n%s", describeTable(p.catalog, t))
		for _, r := range ranges {
			p.say("  %s: %s", r.describe(t), r.verdict())
		}
	}
	p.say("\nOther tables, which are complete or have no known rows: %d.", intact)
}

// timeRange is one or more shards of a table that follow each other in time.
type timeRange struct {
	start, end int64
	// noTime is set for the rows whose time is NULL.
	noTime bool
	// best and worst are the conditions of its shards.
	best, worst condition
	// newest is the last surviving commit in the shards that are doubtful.
	newest schema.Timestamp
}

// rangeOf returns the range of one shard.
func rangeOf(t *schema.Table, id schema.ShardID, c condition, newest schema.Timestamp) timeRange {
	r := timeRange{noTime: id.Partition == schema.NullPartition, best: c, worst: c}
	if t.Sliced() && !r.noTime {
		r.start, r.end = id.Start, t.ShardEnd(id)
	}
	if c == doubtful {
		r.newest = newest
	}
	return r
}

// assessShards returns the condition of each table's shards of rows. It also counts the rows that
// belong to no known table, and reports whether a group has seen newer metadata than has survived.
func (p *plan) assessShards() (tables map[schema.TableID]map[schema.ShardID]timeRange, unowned int64, behind bool) {
	tables = map[schema.TableID]map[schema.ShardID]timeRange{}
	set := func(id schema.ShardID, c condition, newest schema.Timestamp) {
		t := p.catalog.Stored(id.Table)
		if t == nil || id.Index() {
			return
		}
		if tables[id.Table] == nil {
			tables[id.Table] = map[schema.ShardID]timeRange{}
		}
		tables[id.Table][id] = rangeOf(t, id, c, newest)
	}
	// A shard is lost unless a replica has it. Only a complete group proves that it never had rows.
	view := p.metadata.cluster
	var surviving []replica.ShardStat
	for _, g := range p.groups {
		surviving = append(surviving, g.state.Shards...)
	}
	verdicts := p.judgeMerges(surviving)
	for _, table := range view.Tables() {
		for _, s := range view.AllShards(table) {
			if verdicts.drops(s.ID) { // another form of its rows takes its place
				set(s.ID, doubtful, 0)
			} else if g := p.groups[s.Group]; s.State.Live() && (g == nil || g.condition != complete || s.State != schema.ShardPre) {
				set(s.ID, lost, 0)
			}
		}
	}
	best := bestCopies{}
	for _, g := range p.groups {
		best.consider(p, g.id, g.state.Shards)
	}
	for _, g := range p.groups {
		for i := range g.state.Shards {
			s := &g.state.Shards[i]
			known, ok := view.Shard(s.ID)
			isNew := p.isNewerThanMetadata(s)
			behind = behind || isNew
			switch {
			case isNew && !p.catalog.Stores(s.ID.Table):
				unowned += s.Rows
			case best[s.ID].group != g.id || verdicts.drops(s.ID):
			case ok && known.State.Live() && (known.Group != g.id || !p.metadataComplete && view.IsCopied(s.ID)):
				// The other group of a move may have had later commits.
				set(s.ID, doubtful, s.LastTS)
			case ok && known.State.Live(), !ok && isNew:
				set(s.ID, g.condition, s.LastTS)
			}
		}
	}
	return tables, unowned, behind
}

// mergeRanges joins the shards of each slice, and then the consecutive slices that are in the same
// condition. It leaves out what is complete.
func mergeRanges(shards []timeRange) []timeRange {
	slices.SortFunc(shards, func(a, b timeRange) int {
		if a.noTime != b.noTime {
			return map[bool]int{true: 1, false: -1}[a.noTime]
		}
		return cmp.Compare(a.start, b.start)
	})
	merge := func(list []timeRange, belongTogether func(a, b timeRange) bool) (merged []timeRange) {
		for _, r := range list {
			n := len(merged) - 1
			if n < 0 || merged[n].noTime != r.noTime || !belongTogether(merged[n], r) {
				merged = append(merged, r)
				continue
			}
			last := &merged[n]
			last.end, last.best, last.worst, last.newest = r.end, min(last.best, r.best), max(last.worst, r.worst), max(last.newest, r.newest)
		}
		return merged
	}
	bySlice := merge(shards, func(a, b timeRange) bool { return a.start == b.start })
	ranges := merge(bySlice, func(a, b timeRange) bool { return a.worst == b.worst && (a.best == lost) == (b.best == lost) })
	return slices.DeleteFunc(ranges, func(r timeRange) bool { return r.worst == complete })
}

func (r *timeRange) verdict() string {
	switch {
	case r.best == lost:
		return "NO REPLICA, the rows are lost"
	case r.worst == lost:
		return "NO REPLICA of some shards, their rows are lost"
	case r.newest == 0:
		return "may lack writes"
	}
	newest := time.UnixMilli(int64(r.newest >> schema.LogicalBits))
	return "may lack writes; the last surviving one was at " + newest.UTC().Format(time.RFC3339)
}

func (r *timeRange) describe(t *schema.Table) string {
	if !t.Sliced() {
		return "all rows"
	}
	column := printable(t.Columns[t.Time].Name)
	if r.noTime {
		return column + " IS NULL"
	}
	return fmt.Sprintf("%s from %s to %s", column, formatTime(t, r.start), formatTime(t, r.end))
}

// formatTime formats the bound of a slice as a value of the table's time column.
func formatTime(t *schema.Table, us int64) string {
	const postgresEpoch = 946684800 // 2000-01-01 in seconds since 1970
	switch id := t.Columns[t.Time].Type.ID; {
	case us <= math.MinInt64+1:
		return "-infinity"
	case us == math.MaxInt64:
		return "infinity"
	case id == types.Date || id == types.Timestamp || id == types.Timestamptz:
		return time.Unix(postgresEpoch+us/1e6, us%1e6*1e3).UTC().Format(time.RFC3339Nano)
	case t.TimeUnit < 0:
		return strconv.FormatInt(us*-t.TimeUnit, 10)
	}
	return strconv.FormatInt(us/t.TimeUnit, 10)
}

// describeTable names a table as its users know it.
func describeTable(view *catalog.View, t *schema.Table) string {
	o, where := view.ObjectByID(t.RollupID()), ""
	if database := view.ObjectByID(t.DatabaseID()); database != nil && database.Name != catalog.DefaultDatabase {
		where = " in database " + printable(database.Name)
	}
	switch {
	case o == nil:
		return "table " + printable(t.Namespace+"."+t.Name) + where
	case t.StoresRollup():
		return "continuous aggregate " + printable(o.Namespace+"."+o.Name) + where + " (computed again, except where its source was dropped)"
	}
	return "state of continuous aggregate " + printable(o.Namespace+"."+o.Name) + where + " (says where its source was dropped)"
}

// printable quotes a name that has control characters, which a terminal would interpret.
func printable(name string) string {
	if strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(name)
	}
	return name
}

func quoteTable(t *schema.Table) string {
	return lex.QuoteIdent(t.Namespace) + "." + lex.QuoteIdent(t.Name)
}
