package move

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

// This file asks the leaders how large and how busy their shards are.

const (
	methodSurvey = "move.survey"
	// surveyCalls bounds the concurrent calls of a survey.
	surveyCalls = 16
	// surveyedShards is about how many shards a detailed survey lists. The manager needs 300 bytes for each.
	surveyedShards = 200_000
	// minJointCommits is from how many common transactions on two tables belong together.
	minJointCommits = 8
)

// usage describes shards. writes is a running count, as in replica.ShardLoad.
type usage struct{ bytes, rows, writes int64 }

func (u usage) plus(o usage) usage {
	return usage{u.bytes + o.bytes, u.rows + o.rows, u.writes + o.writes}
}

func (u usage) write(w *wire.Writer) {
	w.Int(u.bytes)
	w.Int(u.rows)
	w.Int(u.writes)
}

func readUsage(r *wire.Reader) usage { return usage{r.Int(), r.Int(), r.Int()} }

// groupReport is the answer of one leader.
type groupReport struct {
	term   uint64
	leader schema.NodeID
	total  usage
	joint  map[replica.TablePair]int64
	// shards is empty unless the survey is detailed.
	shards map[schema.ShardID]usage
	// clients has, by storage, the replica.TableLoad.Client of the tables that have one.
	clients map[schema.TableID]schema.NodeID
	// listed has the storages of shards.
	listed map[schema.TableID]bool
}

// survey has a report of each data group.
type survey struct {
	at       time.Time
	detailed bool
	groups   map[schema.GroupID]*groupReport
	// cores has the leaders' answers to askLoad.
	cores map[schema.NodeID]coreTimes
}

func (s *survey) listedShards() (count int) {
	for _, g := range s.groups {
		count += len(g.shards)
	}
	return count
}

func (m *Mover) survey(ctx context.Context, view *cluster.View, detailed bool) (_ *survey, err error) {
	ctx, cancel := context.WithTimeout(ctx, route.RetryFor)
	defer cancel()
	s := &survey{at: time.Now(), detailed: detailed, groups: map[schema.GroupID]*groupReport{}}
	var all errgroup.Group
	all.SetLimit(surveyCalls)
	for _, g := range view.Groups()[1:] {
		report := new(groupReport)
		s.groups[g.ID] = report
		all.Go(func() error {
			return m.opts.Router.Group(g.ID).Call(ctx, route.Reading(methodSurvey), func(w *wire.Writer) { w.Bool(detailed) }, report.read)
		})
	}
	if err := all.Wait(); err != nil || view.Level() < cluster.LevelNodeLoads {
		return s, err
	}
	s.cores = map[schema.NodeID]coreTimes{}
	for _, g := range s.groups {
		if _, isKnown := s.cores[g.leader]; !isKnown {
			if s.cores[g.leader], err = m.askLoad(ctx, g.leader); err != nil {
				return s, err
			}
		}
	}
	return s, nil
}

func (g *groupReport) read(r *wire.Reader) {
	g.term, g.leader, g.total = r.Uint(), schema.NodeID(r.Uint()), readUsage(r)
	r.Int() // unused since level 16
	g.joint, g.shards, g.listed = map[replica.TablePair]int64{}, map[schema.ShardID]usage{}, map[schema.TableID]bool{}
	for range r.Len() {
		pair := replica.TablePair{route.ReadTableID(r), route.ReadTableID(r)}
		g.joint[pair] = r.Int()
	}
	for range r.Len() {
		id := route.ReadShardID(r)
		g.shards[id], g.listed[id.Table] = readUsage(r), true
	}
	g.clients = map[schema.TableID]schema.NodeID{}
	for r.HasMore() && r.Err() == nil {
		id := route.ReadTableID(r)
		g.clients[id] = schema.NodeID(r.Uint())
	}
}

func (m *Mover) serveSurvey(_ context.Context, g *replica.Group, in *wire.Reader, out *wire.Writer) error {
	detailed := in.Bool()
	if err := in.Done(); err != nil {
		return err
	}
	view, loads, joint := m.opts.Cluster.View(), g.OwnTables(0), g.JointCommits()
	isTogether := func(storage schema.TableID) bool {
		t := m.opts.Table(storage)
		return t != nil && t.Temporary == 0 && view.KeepsTogether(t)
	}
	var total usage
	for _, t := range loads {
		total = total.plus(usage{t.Bytes, t.Rows, t.Writes})
	}
	out.Uint(g.Serving())
	out.Uint(uint64(m.opts.Cluster.Node()))
	total.write(out)
	out.Int(0) // a manager below level 16 reads a count of tables here
	out.Len(len(joint))
	for pair, count := range joint {
		out.Uint(uint64(pair[0]))
		out.Uint(uint64(pair[1]))
		out.Int(count)
	}
	var shards []replica.ShardLoad
	if detailed {
		listed, rest := heaviest(loads, total, surveyedShards/len(view.Groups()))
		for _, t := range listed {
			shards = append(shards, g.Loads(t.ID.Table)...)
		}
		// A table that is kept together must be in the plan, or its relatives would move without it.
		for _, t := range rest {
			if isTogether(t.ID.Table) {
				shards = append(shards, t.ShardLoad)
			}
		}
	}
	wire.WriteList(out, shards, func(s replica.ShardLoad) {
		route.WriteShardID(out, s.ID)
		usage{s.Bytes, s.Rows, s.Writes}.write(out)
	})
	for _, t := range loads {
		if t.Client != 0 && detailed && view.Level() >= cluster.LevelClientLoads {
			out.Uint(uint64(t.ID.Table))
			out.Uint(uint64(t.Client))
		}
	}
	return nil
}

// heaviest splits the tables of a group. It lists those with the largest share of the total, until they
// have limit shards. Later surveys come to the rest, when these have moved in part.
func heaviest(tables []replica.TableLoad, total usage, limit int) (listed, rest []replica.TableLoad) {
	share := func(t replica.TableLoad) float64 {
		return max(float64(t.Bytes)/float64(total.bytes+1), float64(t.Rows)/float64(total.rows+1), float64(t.Writes)/float64(total.writes+1))
	}
	slices.SortStableFunc(tables, func(a, b replica.TableLoad) int { return cmp.Compare(share(b), share(a)) })
	n := 0
	for ; n < len(tables) && limit >= 0; n++ {
		limit -= tables[n].Shards
	}
	return tables[:n], tables[n:]
}

// surveys is a series of surveys with the same groups and leaders, oldest first.
type surveys []*survey

// keptSurveys is the length of a full series.
const keptSurveys = 3

// with returns the series with a new survey. After a change of leader it starts again.
func (l surveys) with(s *survey) surveys {
	for id, g := range s.groups {
		if len(l) > 0 && (l[0].groups[id] == nil || l[0].groups[id].term != g.term) {
			l = nil
		}
	}
	return append(slices.Clone(l[max(0, len(l)+1-keptSurveys):]), s)
}

// weigh returns the weight of what pick selects from a group's reports. The rate of writes is the mean of the series,
// so that the rates of the parts add up to that of the whole. A short burst still moves nothing, because a node sheds
// tables only if it has been short of room in every interval.
func (l surveys) weigh(group schema.GroupID, pick func(*groupReport) usage) (w placement.Weight) {
	first, last := l[0], l[len(l)-1]
	now := pick(last.groups[group])
	if w[placement.Bytes], w[placement.Rows] = float64(now.bytes), float64(now.rows); len(l) > 1 {
		w[placement.Writes] = float64(max(0, now.writes-pick(first.groups[group]).writes)) / last.at.Sub(first.at).Seconds()
	}
	return w
}

func (l surveys) weighUnit(u cluster.Unit) placement.Weight {
	return l.weigh(u.Group, func(g *groupReport) (sum usage) {
		for _, id := range u.Shards {
			sum = sum.plus(g.shards[id])
		}
		return sum
	})
}

func (l surveys) bytesOf(units []cluster.Unit) (bytes float64) {
	for _, u := range units {
		bytes += l.weighUnit(u)[placement.Bytes]
	}
	return bytes
}

// clientOf returns the node that sends most of the writes to some units, or 0 if none does.
func (l surveys) clientOf(units []cluster.Unit) schema.NodeID {
	writes, all := map[schema.NodeID]float64{}, 0.0
	for _, u := range units {
		rate := l.weighUnit(u)[placement.Writes]
		writes[l[len(l)-1].groups[u.Group].clients[u.Shards[0].Table]] += rate
		all += rate
	}
	for node, count := range writes {
		if 2*count > all {
			return node
		}
	}
	return 0
}

// weighGroups returns the data groups of the view with which the last survey was taken.
func (l surveys) weighGroups(view *cluster.View) (groups []placement.WeighedGroup) {
	for _, g := range view.Groups()[1:] {
		last := l[len(l)-1].groups[g.ID]
		w := l.weigh(g.ID, func(g *groupReport) usage { return g.total })
		load, _ := l.load(last.leader)
		groups = append(groups, placement.WeighedGroup{
			ID: g.ID, Leader: last.leader, Weight: w, TakesShards: g.State == cluster.GroupOpen && view.FullNode(g.ID) == 0,
			Load: load,
		})
	}
	return groups
}
