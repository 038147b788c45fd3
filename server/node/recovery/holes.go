package recovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/cluster/salvage"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/value"
)

// This file rebuilds a single node that has lost a part of its files, and reports which rows that affects.

// losses is what a single node may have lost.
type losses struct {
	// gaps are by table. behind has the groups that may lack their last commits.
	gaps   map[schema.TableID][]salvage.Gap
	behind map[schema.GroupID]bool
}

// rebuildNode makes the staged stores consistent, and recovers them as the only survivor of a cluster.
func (s *single) rebuildNode(ctx context.Context) error {
	lost, err := s.patchStores(ctx)
	if err != nil {
		return err
	}
	if err := s.self.Update(s.staged, func() {}); err != nil {
		return err
	}
	if err := s.survey(ctx, s.staged); err != nil {
		return err
	}
	for _, g := range s.groups {
		// A prepared transaction is rolled back if the record of its commit is gone.
		for txn, anchor := range g.state.Prepared {
			if _, isKnown := s.outcomes[txn]; !isKnown && (lost.behind[anchor] || s.holes.Touch(keys.KindBounds(anchor, keys.KindTxn))) {
				lost.behind[g.id] = true
			}
		}
		if lost.behind[g.id] {
			g.condition = doubtful
		}
	}
	if err := s.build(ctx, s.staged); err != nil {
		return err
	}
	return errors.Join(s.reportLosses(lost), s.close(), s.staged.CommitStaged())
}

// patchStores makes the state of each group loadable, and the rows of each table readable.
func (s *single) patchStores(ctx context.Context) (l losses, err error) {
	data, err := s.openStore(s.staged.Sub("data"), nil)
	if err != nil {
		return l, err
	}
	defer func() { err = errors.Join(err, data.Close()) }()
	log, err := raftlog.OpenStore(raftlog.Options{Dir: s.staged.Sub("raft"), Logger: s.Logger, OnFatal: s.OnFatal})
	if err != nil {
		return l, err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	l.behind, s.damaged = map[schema.GroupID]bool{}, map[schema.TableID]bool{}
	for _, g := range s.view.Groups() {
		if l.behind[g.ID], err = replica.PatchState(log, data, g.ID, g.Replicas[0].ID, s.holes.Touch); err != nil {
			return l, fmt.Errorf("group %d: %w", g.ID, err)
		}
	}
	l.gaps, err = s.salvageTables(ctx, data, s.holes, slices.Concat(s.holes, s.doubts))
	for id := range l.gaps {
		s.damaged[id] = true
	}
	return l, err
}

// salvageTables makes the tables readable that have keys in the ranges of suspect, and returns an entry for each, with
// the gaps that the holes leave in it.
func (s *single) salvageTables(ctx context.Context, data *store.Store, holes, suspect salvage.Holes) (gaps map[schema.TableID][]salvage.Gap, err error) {
	gaps = map[schema.TableID][]salvage.Gap{}
	isHit := func(storage schema.TableID) bool {
		return slices.ContainsFunc(s.view.AllGroups(storage), func(g schema.GroupID) bool { return suspect.TouchStorage(g, storage) })
	}
	for _, t := range s.catalog.TablesWithKept() {
		isDamaged := isHit(t.Storage())
		for former := range t.FormerStorages() { // a rebuild ends the history that these have
			isDamaged = isDamaged || isHit(former)
		}
		if !isDamaged || t.Temporary != 0 {
			continue
		}
		var shards []salvage.Place
		for _, x := range s.view.AllShards(t.Storage()) {
			if x.State.Live() {
				shards = append(shards, salvage.Place{Group: x.Group, Shard: x.ID})
			}
		}
		if gaps[t.ID], err = salvage.Table(ctx, data, t, shards, holes, s.lastTimestamp); err != nil {
			return nil, fmt.Errorf("%s: %w", describeTable(s.catalog, t), err)
		}
	}
	return gaps, nil
}

func (s *single) reportLosses(l losses) error {
	intact := 0
	for _, t := range s.catalog.TablesWithKept() {
		if t.Temporary != 0 {
			continue
		}
		lines, err := s.describeLosses(t, l)
		if err != nil {
			return err
		}
		if len(lines) == 0 {
			intact++
		} else {
			s.say("\n%s\n  %s", describeTable(s.catalog, t), strings.Join(lines, "\n  "))
		}
	}
	s.say("\nTables that have lost nothing: %d.\nThe node becomes a new cluster with a new token, and its change feeds must start again.", intact)
	return nil
}

// describeLosses returns the lines of the report about one table.
func (s *single) describeLosses(t *schema.Table, l losses) (lines []string, err error) {
	lostRanges, err := describeGaps(t, l.gaps[t.ID])
	if err != nil {
		return nil, err
	}
	for _, r := range lostRanges {
		lines = append(lines, "may be lost or outdated: "+r)
	}
	doubtfulRanges, err := describeGaps(t, s.doubtful[t.ID])
	for _, r := range doubtfulRanges {
		if !slices.Contains(lostRanges, r) {
			lines = append(lines, "doubtful, may have wrong values: "+r)
		}
	}
	switch groups := s.view.AllGroups(t.Storage()); {
	case slices.ContainsFunc(groups, func(g schema.GroupID) bool { return l.behind[g] }):
		lines = append(lines, "may lack its last writes, above all if the node crashed")
	case slices.ContainsFunc(groups, func(g schema.GroupID) bool { return replica.HasHoleInState(g, s.doubts.Touch) }):
		lines = append(lines, "doubtful: its last writes, if the node crashed")
	}
	return lines, err
}

// describeGaps returns a line for each range of keys, and for each range of slices whose keys are not known.
func describeGaps(t *schema.Table, gaps []salvage.Gap) (lines []string, err error) {
	codec, err := mvcc.NewCodec(t)
	if err != nil {
		return nil, err
	}
	slices.SortStableFunc(gaps, func(a, b salvage.Gap) int { return bytes.Compare(a.First, b.First) })
	var whole []timeRange
	for _, g := range gaps {
		times := rangeOf(t, g.Shard, lost, 0)
		conditions := slices.Concat(describeBound(codec, ">=", g.First), describeBound(codec, "<=", g.Last))
		if bytes.Equal(g.First, g.Last) {
			conditions = describeBound(codec, "=", g.First)
		}
		switch {
		case len(conditions) == 0:
			whole = append(whole, times)
		case t.Sliced():
			lines = append(lines, strings.Join(conditions, " AND ")+", with "+times.describe(t))
		default:
			lines = append(lines, strings.Join(conditions, " AND "))
		}
	}
	for _, times := range mergeRanges(whole) {
		lines = append(lines, times.describe(t))
	}
	return slices.Compact(lines), nil
}

// describeBound returns a condition such as (id) >= ('7'), or none if the bound is no value of a primary key.
func describeBound(codec *mvcc.Codec, operator string, rowKey []byte) []string {
	key, err := codec.DecodeKey(rowKey)
	if err != nil || codec.RowID() {
		return nil
	}
	var names, values []string
	for i, ordinal := range codec.KeyColumns() {
		c := codec.Table().Columns[ordinal]
		names, values = append(names, format.Ident(c.Name)), append(values, format.String(value.Text(c.Type, key[i], value.Default())))
	}
	return []string{printable(fmt.Sprintf("(%s) %s (%s)", strings.Join(names, ", "), operator, strings.Join(values, ", ")))}
}
