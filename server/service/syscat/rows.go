package syscat

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/monitor"
)

// fastiOID is the OID of fasti.tables; the others follow. PostgreSQL gives none of
// its own built-in objects the OIDs from 14000 to 16383.
const fastiOID = 16000

// fastiTables are the relations of namespace fasti.
func fastiTables() []fastiTable {
	return []fastiTable{
		{name{catalog.Fasti, "tables"}, (*Reader).tableRows, tableColumnList()},
		{
			name{catalog.Fasti, "shards"}, (*Reader).shardRows, "table_schema text, table_name text, range_start timestamp, range_end timestamp, " +
				"partition int4, sequence int4, group_id int4, state text, rows int8, bytes int8, leader int4, replicas text",
		},
		{
			name{catalog.Fasti, "groups"}, withoutCounts((*Reader).groupRows), "group_id int4, state text, leader int4, term int8, last_index int8, committed_index int8, " +
				"applied_index int8, durable_index int8, log_bytes int8, shards int4, prepared int4, replicas text, " +
				"live_replicas int4, under_replicated bool",
		},
		{name{catalog.Fasti, "nodes"}, withoutCounts((*Reader).nodeRows), nodeColumns},
		{name{catalog.Fasti, "jobs"}, withoutCounts((*Reader).jobRows), jobColumns},
		{name{catalog.Fasti, "moves"}, withoutCounts((*Reader).moveRows), moveColumns},
	}
}

// fastiTable is a relation that PostgreSQL does not have; rows computes all of its rows.
type fastiTable struct {
	name
	rows    rowsFunc
	columns string
}

// rowsFunc computes the rows of a view. Its counts include every commit up to ts.
type rowsFunc func(r *Reader, ts schema.Timestamp) ([][]vector.Datum, error)

// withoutCounts adapts a view that shows no counts of rows, and so works while a group is unavailable.
func withoutCounts(rows func(*Reader) [][]vector.Datum) rowsFunc {
	return func(r *Reader, _ schema.Timestamp) ([][]vector.Datum, error) { return rows(r), nil }
}

// source reads the rows after every commit that was acknowledged earlier, like any read.
func (f fastiTable) source() source {
	return source{live: true, rows: func(r *Reader, e *emitter) error {
		ts, err := r.catchUp(r.q.Go)
		if err != nil {
			return err
		}
		rows, err := f.rows(r, ts)
		if err != nil {
			return err
		}
		for _, row := range rows {
			values := make([]any, len(row))
			for i, d := range row {
				values[i] = d
			}
			e.add(values...)
		}
		return nil
	}}
}

func text(s string) vector.Datum { return vector.StringDatum(s) }

func number[T ~int | ~int32 | ~int64 | ~uint16 | ~uint32 | ~uint64](n T) vector.Datum {
	return vector.IntDatum(int64(n))
}

// orNull is NULL for the zero that means "none".
func orNull(none bool, d vector.Datum) vector.Datum {
	if none {
		return vector.NullDatum
	}
	return d
}

func micros(us int64) vector.Datum { return vector.WordDatum(vector.Interval{Micros: us}.Word()) }

// The range of every time there is.
const (
	minTime = vector.TimeNegInfinity
	maxTime = vector.TimeInfinity
)

func (r *Reader) shardRows(ts schema.Timestamp) ([][]vector.Datum, error) {
	usage, err := r.monitor.Usage(r.q.Go, monitor.Query{After: ts, Shards: true, Partial: true})
	if err != nil {
		return nil, err
	}
	groups := map[schema.GroupID]group{}
	for _, info := range r.monitor.Groups(r.q.Go) {
		groups[info.ID] = describeGroup(info, r.cluster.View())
	}
	var rows [][]vector.Datum
	view := r.cluster.View()
	for _, d := range r.Tables.catalog.View().In(r.view.DatabaseID()).Tables() {
		if r.view.TableByID(d.ID) == nil || !r.maySeeShards(d) {
			continue
		}
		for _, s := range view.Shards(d.Storage(), minTime, maxTime, true) {
			state := s.State
			stat, live := usage.Shards[s.ID]
			if live && state.Live() {
				state = stat.State
			}
			unbounded := !d.Sliced() || s.ID.Partition == schema.NullPartition
			g, unknown := groups[s.Group], slices.Contains(usage.Missing, s.Group)
			rows = append(rows, []vector.Datum{
				text(d.Namespace), text(d.Name),
				orNull(unbounded, number(s.ID.Start)), orNull(unbounded, number(s.End)),
				orNull(s.ID.Partition == schema.NullPartition, number(s.ID.Partition)), number(s.ID.Sequence),
				number(s.Group), text(state.String()), orNull(unknown, number(stat.Rows)), orNull(unknown, number(stat.Bytes)),
				g.leader, g.replicas,
			})
		}
	}
	return rows, nil
}

// group is what the replicas of a group look like now.
type group struct{ leader, replicas vector.Datum }

// describeGroup describes the replicas of a group: "node 1: leader at 42; node 2: insync, 3 behind".
func describeGroup(info replica.GroupInfo, view *cluster.View) group {
	var parts []string
	if g := view.Group(info.ID); g != nil && len(info.Replicas) == 0 {
		// The group has no leader to ask, but the metadata tells which nodes it is waiting for.
		for _, r := range g.Replicas {
			state := cluster.ReplicaDead.String()
			if view.Up(r.Node) {
				state = "unknown"
			}
			parts = append(parts, fmt.Sprintf("node %d: %s", r.Node, state))
		}
	}
	for _, r := range info.Replicas {
		part := fmt.Sprintf("node %d: ", schema.ReplicaNode(r.ID))
		switch behind := int64(info.Last) - int64(r.Match); {
		case r.ID == info.Leader:
			part += fmt.Sprintf("leader at %d", info.Last)
		case !r.Active:
			part += cluster.ReplicaDead.String()
		case behind <= 0:
			part += cluster.ReplicaInSync.String()
		default:
			part += fmt.Sprintf("%v, %d behind", cluster.ReplicaLagging, behind)
		}
		if r.Learner {
			part += " (learner)"
		}
		parts = append(parts, part)
	}
	leader := schema.ReplicaNode(info.Leader)
	return group{orNull(leader == 0, number(leader)), text(strings.Join(parts, "; "))}
}

// groupRows shows only what the metadata says of a group that has no leader: its id, its state and
// whether it is under-replicated.
func (r *Reader) groupRows() [][]vector.Datum {
	view := r.cluster.View()
	var rows [][]vector.Datum
	for _, info := range r.monitor.Groups(r.q.Go) {
		state, live, short := cluster.GroupSystem, vector.NullDatum, vector.NullDatum
		if g := view.Group(info.ID); g != nil {
			have, want := placement.LiveVoters(view.Nodes(), g, view.Replicas())
			have -= votersCatchingUp(view, &info)
			state, live, short = g.State, number(have), vector.BoolDatum(have < want)
		}
		g := describeGroup(info, r.cluster.View())
		row := []vector.Datum{
			number(info.ID), text(state.String()), g.leader, number(info.Term), number(info.Last), number(info.Committed),
			number(info.Applied), number(info.Durable), number(info.LogBytes), number(info.Shards), number(info.Prepared), g.replicas,
		}
		for i := 2; !info.Leading && i < len(row)-1; i++ {
			row[i] = vector.NullDatum
		}
		rows = append(rows, append(row, live, short))
	}
	return rows
}
