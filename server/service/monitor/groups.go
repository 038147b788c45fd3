package monitor

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	methodUsage = "monitor.usage"
	methodInfo  = "monitor.group"
	// maxGroupCalls bounds how many groups are asked at once.
	maxGroupCalls = 64
	// usageTimeout ends the wait for a leader that is frozen and cannot be replaced.
	usageTimeout = 30 * time.Second
	// reportTimeout bounds how long ANALYZE waits for a node to publish its row counts.
	reportTimeout = 10 * time.Second
)

// Query says what Usage should find out.
type Query struct {
	// Storage selects one table. 0 selects all.
	Storage schema.TableID
	// After, unless 0, is a timestamp from the oracle. All commits up to it are then counted.
	After schema.Timestamp
	// Shards asks for Usage.Shards, and Disk for the sizes on disk.
	Shards, Disk bool
	// Partial lists unavailable groups in Usage.Missing, instead of failing. It is not sent to leaders.
	Partial bool
}

// Totals are the figures of a table, or of all tables. Replicas do not count.
type Totals struct {
	Rows int64
	// Written is the size of the rows before compression. Disk estimates their size in files, and counts
	// the rows that are in no file yet as written.
	Written, Disk int64
}

func (t Totals) plus(o Totals) Totals {
	return Totals{t.Rows + o.Rows, t.Written + o.Written, t.Disk + o.Disk}
}

// Size returns the bytes to report. The estimate of the files is too high for a small table, which
// shares blocks with others.
func (t Totals) Size() int64 {
	if t.Disk > 0 {
		return min(t.Disk, t.Written)
	}
	return t.Written
}

// Shard has the figures of one shard.
type Shard struct {
	State       schema.ShardState
	Rows, Bytes int64
}

// Usage is the answer to a Query.
type Usage struct {
	// Tables is keyed by storage. The key 0 has the sum of what the query selects.
	Tables map[schema.TableID]Totals
	Shards map[schema.ShardID]Shard
	// Missing are the groups that a partial query could not count.
	Missing []schema.GroupID
}

func newUsage() Usage {
	return Usage{Tables: map[schema.TableID]Totals{}, Shards: map[schema.ShardID]Shard{}}
}

// askGroups calls ask for each group concurrently, and returns all answers or the first error.
func askGroups[A any](ctx context.Context, groups []schema.GroupID, ask func(context.Context, schema.GroupID) (A, error)) ([]A, error) {
	ctx, cancel := context.WithTimeout(ctx, usageTimeout)
	defer cancel()
	answers := make([]A, len(groups))
	calls, ctx := errgroup.WithContext(ctx)
	calls.SetLimit(maxGroupCalls)
	for i, id := range groups {
		calls.Go(func() (err error) {
			answers[i], err = ask(ctx, id)
			return err
		})
	}
	if err := calls.Wait(); err != nil {
		return nil, err
	}
	return answers, nil
}

// Usage asks the leaders of the groups that store the selected tables.
func (m *Monitor) Usage(ctx context.Context, q Query) (Usage, error) {
	parts, err := askGroups(ctx, m.groupsOf(q.Storage), func(ctx context.Context, id schema.GroupID) (Usage, error) {
		u, err := m.groupUsage(ctx, id, q)
		if q.Partial && errors.Is(err, replica.ErrNotLeader) {
			return Usage{Missing: []schema.GroupID{id}}, nil
		}
		return u, err
	})
	all := newUsage()
	for _, part := range parts {
		for id, t := range part.Tables {
			all.Tables[id] = all.Tables[id].plus(t)
		}
		maps.Copy(all.Shards, part.Shards)
		all.Missing = append(all.Missing, part.Missing...)
	}
	return all, err
}

// groupsOf returns the groups that have shards of a storage, or of any storage for 0. Groups without
// shards are not asked, because a new group may not have a leader yet.
func (m *Monitor) groupsOf(storage schema.TableID) (groups []schema.GroupID) {
	view := m.opts.Cluster.View()
	storages := []schema.TableID{storage}
	if storage == 0 {
		storages = view.Tables()
	}
	seen := map[schema.GroupID]bool{}
	for _, id := range storages {
		ofTable, _ := view.ShardGroups(id, math.MinInt64, math.MaxInt64, true)
		for _, g := range ofTable {
			if !seen[g] {
				seen[g] = true
				groups = append(groups, g)
			}
		}
	}
	return groups
}

func (m *Monitor) groupUsage(ctx context.Context, id schema.GroupID, q Query) (u Usage, err error) {
	g := m.opts.Router.Group(id)
	if local := g.Local(); local != nil {
		if u, err = localUsage(ctx, local, q); !g.Moved(err) {
			return u, err
		}
	}
	err = g.Call(ctx, route.Reading(methodUsage), q.write, func(r *wire.Reader) { u = readUsage(r) })
	return u, err
}

func serveUsage(ctx context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	q := readQuery(in)
	if err := in.Done(); err != nil {
		return err
	}
	u, err := localUsage(ctx, g, q)
	u.write(out)
	return err
}

func localUsage(ctx context.Context, g *replica.Group, q Query) (u Usage, err error) {
	if q.After != 0 {
		_, err = g.TableBarrier(ctx, q.After, q.Storage)
	} else {
		_, err = g.Lead(ctx)
	}
	if err != nil {
		return u, err
	}
	u = newUsage()
	var sum Totals
	var unflushed int64
	for _, t := range g.OwnTables(q.Storage) {
		totals := Totals{Rows: t.Rows, Written: t.Bytes}
		if q.Disk {
			if totals.Disk, err = g.Size(t.ID.Table); err != nil {
				return u, err
			}
			totals.Disk, unflushed = totals.Disk+t.Unflushed, unflushed+t.Unflushed
		}
		u.Tables[t.ID.Table], sum = totals, sum.plus(totals)
	}
	if q.Shards {
		for _, s := range g.OwnShards(q.Storage) {
			u.Shards[s.ID] = Shard{s.State, s.Rows, s.Bytes}
		}
	}
	if q.Disk && q.Storage == 0 { // a block that tables share must count only once
		sum.Disk, err = g.Size(0)
		sum.Disk += unflushed
	}
	u.Tables[0] = sum
	return u, err
}

// Groups describes every group as its leader sees it, in the order of the groups' ids. A group
// whose leader cannot be found has only its ID set.
func (m *Monitor) Groups(ctx context.Context) []replica.GroupInfo {
	ctx, cancel := context.WithTimeout(ctx, route.RetryFor)
	defer cancel()
	ids := []schema.GroupID{schema.SystemGroup}
	for _, g := range m.opts.Cluster.View().Groups() {
		ids = append(ids, g.ID)
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	infos := make([]replica.GroupInfo, len(ids))
	// There is no limit, so that groups without a leader cannot use up the time of the others.
	var calls errgroup.Group
	for i, id := range ids {
		calls.Go(func() error {
			infos[i] = m.groupInfo(ctx, id)
			return nil
		})
	}
	_ = calls.Wait()
	return infos
}

func (m *Monitor) groupInfo(ctx context.Context, id schema.GroupID) (info replica.GroupInfo) {
	g := m.opts.Router.Group(id)
	if local := g.Local(); local != nil {
		if info = local.Info(); info.Leading {
			return info
		}
	}
	var message []byte
	err := g.Call(ctx, route.Reading(methodInfo), nil, func(r *wire.Reader) { message = r.Rest() })
	if err != nil || json.Unmarshal(message, &info) != nil {
		return replica.GroupInfo{ID: id}
	}
	return info
}

func serveInfo(_ context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) (err error) {
	if err := in.Done(); err != nil {
		return err
	}
	info := g.Info()
	if !info.Leading {
		return replica.ErrNotLeader
	}
	out.B, err = json.Marshal(info)
	return err
}

// Report makes all nodes publish the row counts from which the planner estimates. When it returns,
// this node's view has the counts of every node that is not named in the error.
func (m *Monitor) Report(ctx context.Context) error {
	revs, failed := m.report.askAll(ctx, reportTimeout, struct{}{})
	_, err := m.opts.Cluster.WaitRev(ctx, slices.Max(append(revs, 0)))
	for _, f := range failed {
		err = errors.Join(err, f)
	}
	return err
}

// localReport returns a revision of the metadata that has this node's counts.
func (m *Monitor) localReport(ctx context.Context, _ struct{}) (rev int64, err error) {
	if err := m.opts.Report(ctx); err != nil {
		return 0, fmt.Errorf("publish row counts: %w", err)
	}
	return m.opts.Cluster.View().Rev(), nil
}
