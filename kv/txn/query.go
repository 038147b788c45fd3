package txn

import (
	"context"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/route"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// A statement that neither writes nor locks rows may read from the followers on its own node. So each replica of a
// table adds capacity for reads. doc_barrier.go has the proof, under "Reading from a follower".

// Query describes such a statement. It is safe for concurrent use.
type Query struct {
	// Tables are those that it is expected to read. Any other only costs it a round trip.
	Tables []*schema.Table

	places atomic.Pointer[queryPlaces]
}

// queryPlaces has the groups that a Query probably reads, for one state of the shards.
type queryPlaces struct {
	shardsRev int64
	list      []queryPlace
}

type queryPlace struct {
	storage schema.TableID
	group   schema.GroupID
}

func (q *Query) placesIn(v *cluster.View) []queryPlace {
	var rev int64
	for _, t := range q.Tables {
		rev = max(rev, v.TableShardsRev(t.Storage()))
	}
	if p := q.places.Load(); p != nil && p.shardsRev == rev {
		return p.list
	}
	p := &queryPlaces{shardsRev: rev}
	for _, t := range q.Tables {
		for _, id := range likelyGroups(v, t) {
			p.list = append(p.list, queryPlace{t.Storage(), id})
		}
	}
	q.places.Store(p)
	return p.list
}

// likelyGroups returns the groups that a query of a table probably reads.
func likelyGroups(v *cluster.View, t *schema.Table) []schema.GroupID {
	if t.Sliced() && !v.KeepsTogether(t) {
		// The slices are spread over all groups, but most queries ask for the latest.
		pages := v.Pages(t.Storage(), math.MinInt64, math.MaxInt64)
		if page := pages.Next(true); len(page) > 0 {
			groups, _ := v.ShardGroups(t.Storage(), page[len(page)-1].ID.Start, math.MaxInt64, false)
			return groups
		}
	}
	return v.AllGroups(t.Storage())
}

// AllowsFollowers reports whether there are other nodes, and all of them can serve followers.
func (db *DB) AllowsFollowers() bool {
	return db.shared() && db.opts.Cluster.View().Level() >= cluster.LevelFollowerReads
}

// HasReplicas reports whether this node can probably run a query without the rows of any other.
func (db *DB) HasReplicas(q *Query) bool {
	for _, p := range q.placesIn(db.opts.Cluster.View()) {
		if g := db.leader(p.group); g.Local() == nil && g.Follower(p.storage) == nil {
			return false
		}
	}
	return true
}

// FollowerFor returns another node that has replicas of all that a query probably reads, and neither leads the first
// of those groups nor is the manager. It chooses among them at random, and returns 0 if there is none.
func (db *DB) FollowerFor(q *Query) (chosen schema.NodeID) {
	view, candidates := db.opts.Cluster.View(), 0
	places := q.placesIn(view)
	if len(places) == 0 || view.Group(places[0].group) == nil {
		return 0
	}
	for _, r := range view.Group(places[0].group).Replicas {
		lacks := func(p queryPlace) bool {
			g := view.Group(p.group)
			return g == nil || !slices.ContainsFunc(g.Replicas, func(x cluster.Replica) bool { return x.Node == r.Node && x.Voter() })
		}
		isBusy := r.Node == view.Leader(places[0].group) || r.Node == view.Leader(schema.SystemGroup)
		if r.Node == db.opts.Node || isBusy || !view.Up(r.Node) || slices.ContainsFunc(places, lacks) {
			continue
		}
		if candidates++; rand.N(candidates) == 0 {
			chosen = r.Node
		}
	}
	return chosen
}

// LacksReplicas reports whether the current statement is a query for which HasReplicas does not hold.
func (t *Txn) LacksReplicas() bool {
	return t.Snapshot.query != nil && !t.db.HasReplicas(t.Snapshot.query)
}

// IsOnManager reports whether the manager leads a group. Reading from its follower then takes only one round trip.
func (db *DB) IsOnManager(id schema.GroupID) bool {
	return db.leader(id).SharesLeader(db.leader(schema.SystemGroup))
}

// ExpectQuery says that the next statement is a query, if the DB AllowsFollowers.
func (sn *Snapshot) ExpectQuery(q *Query) { sn.nextQuery = q }

// UsesLeaders reports whether the transaction has written or locked rows. Its queries then read from the leaders too.
func (t *Txn) UsesLeaders() bool { return len(t.tables) > 0 }

// usesFollowers reports whether the current statement may read from followers.
func (sn *Snapshot) usesFollowers() bool {
	// Each replica decides by itself how much of the past it keeps below the group's horizon.
	return sn.query != nil && !sn.txn.UsesLeaders() && !sn.past && sn.scope == nil
}

// stampForStatement returns the statement's timestamps. The same round trip prepares the followers that it is going to read.
func (sn *Snapshot) stampForStatement(ctx context.Context, reliance *Reliance, n int, before *cluster.View) (readerStamp, error) {
	db := sn.txn.db
	oracle, isRouted := db.opts.Oracle.(*route.Oracle)
	if !isRouted || !sn.usesFollowers() {
		return reliance.stamp(ctx, db, n)
	}
	var followers []*replica.Group
	for _, p := range sn.query.placesIn(before) {
		if g := db.leader(p.group).Follower(p.storage); g != nil && db.IsOnManager(p.group) {
			followers = append(followers, g)
		}
	}
	if len(followers) == 0 {
		return reliance.stamp(ctx, db, n)
	}
	var s readerStamp
	var err error
	if s.first, s.rev, s.vouched, err = oracle.NowMarked(ctx, n, followers, before.PlacementRev()); err == nil {
		db.noteFresh(s.first)
	}
	return db.completeStamp(ctx, s, err)
}
