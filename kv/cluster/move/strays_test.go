package move

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// groupsByStorage is a layoutView in which only tables with partitions are not kept together.
type groupsByStorage map[schema.TableID][]schema.GroupID

func (groupsByStorage) KeepsTogether(t *schema.Table) bool                  { return len(t.PartitionBy) == 0 }
func (g groupsByStorage) AllGroups(storage schema.TableID) []schema.GroupID { return g[storage] }

// A table follows those with which it often commits, if they are all in one group.
func TestFindStraysByTies(t *testing.T) {
	const jobs, topics, audit, spread = 1, 2, 3, 4
	tables := []*schema.Table{{ID: jobs}, {ID: topics}, {ID: audit}, {ID: spread, PartitionBy: []int{0}}}
	apart := groupsByStorage{jobs: {7}, topics: {8}, audit: {9}, spread: {7, 8}}
	busy := func(a, b schema.TableID) tie { return tie{pair: replica.TablePair{a, b}, isBusy: true} }
	type targets map[schema.TableID]schema.GroupID
	for name, c := range map[string]struct {
		groups groupsByStorage
		ties   []tie
		want   targets
	}{
		"a pair":              {apart, []tie{busy(jobs, topics)}, targets{jobs: 8, topics: 7}},
		"three tables":        {apart, []tie{busy(jobs, topics), busy(jobs, audit)}, targets{topics: 7, audit: 7}},
		"a rare pair":         {apart, []tie{{pair: replica.TablePair{jobs, topics}}}, targets{}},
		"a loose tie":         {apart, []tie{{pair: replica.TablePair{jobs, topics}, isBusy: true, isLoose: true}}, targets{}},
		"a spread partner":    {apart, []tie{busy(topics, spread)}, targets{}},
		"together":            {groupsByStorage{jobs: {7}, topics: {7}}, []tie{busy(jobs, topics)}, targets{}},
		"one partner at home": {groupsByStorage{jobs: {7}, topics: {8}, audit: {7}}, []tie{busy(jobs, topics), busy(jobs, audit)}, targets{topics: 7}},
	} {
		got := targets{}
		for _, s := range findStrays(c.groups, tables, c.ties) {
			got[s.table.ID] = s.to
		}
		require.Equal(t, c.want, got, name)
	}
}

// A referenced table follows the tables that refer to it, unless that would separate it from another.
func TestFindStrays(t *testing.T) {
	const parent, child, other = 1, 2, 3
	table := func(id schema.TableID, refersTo ...schema.TableID) *schema.Table {
		made := &schema.Table{ID: id}
		for _, to := range refersTo {
			made.ForeignKeys = append(made.ForeignKeys, schema.ForeignKey{Table: to})
		}
		return made
	}
	spread := table(parent)
	spread.PartitionBy = []int{0}
	pair := []*schema.Table{table(parent), table(child, parent)}
	twoChildren := []*schema.Table{table(parent), table(child, parent), table(other, parent)}
	apart := groupsByStorage{parent: {7}, child: {8}, other: {7}}
	for name, c := range map[string]struct {
		tables []*schema.Table
		groups groupsByStorage
		tied   replica.TablePair
		moves  bool
	}{
		"apart":                         {tables: pair, groups: apart, moves: true},
		"together":                      {tables: pair, groups: groupsByStorage{parent: {8}, child: {8}}},
		"a child without rows":          {tables: pair, groups: groupsByStorage{parent: {7}}},
		"a child that is moving":        {tables: pair, groups: groupsByStorage{parent: {7}, child: {8, 9}}},
		"children in one group":         {tables: twoChildren, groups: groupsByStorage{parent: {7}, child: {8}, other: {8}}, moves: true},
		"a second child without shards": {tables: twoChildren, groups: groupsByStorage{parent: {7}, child: {8}}},
		"children in two groups":        {tables: twoChildren, groups: apart},
		"a parent with a parent":        {tables: []*schema.Table{table(parent, other), table(child, parent), table(other)}, groups: apart},
		"a parent with partitions":      {tables: []*schema.Table{spread, table(child, parent)}, groups: apart},
		"commits with its child":        {tables: pair, groups: apart, tied: replica.TablePair{parent, child}, moves: true},
		"commits with a third table":    {tables: pair, groups: apart, tied: replica.TablePair{parent, other}},
	} {
		for _, to := range c.tables {
			to.Referrers = nil
			for _, from := range c.tables {
				if len(from.ForeignKeys) > 0 && from.ForeignKeys[0].Table == to.ID {
					to.Referrers = append(to.Referrers, from.ID)
				}
			}
		}
		withShards := slices.DeleteFunc(slices.Clone(c.tables), func(t *schema.Table) bool { return c.groups[t.ID] == nil })
		var want []stray
		if c.moves {
			want = []stray{{c.tables[0], c.tables[1:], 8}}
		}
		require.Equal(t, want, findStrays(c.groups, withShards, []tie{{pair: c.tied}}), name)
	}
}
