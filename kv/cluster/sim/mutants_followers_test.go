package sim

var followerScenarios = [2]string{"kv/cluster/sim", "TestFollowerScenarios"}

// followerMutants break the rules of reads from followers.
var followerMutants = []mutant{
	{"a leader gives a mark without a read barrier", followerScenarios, []edit{
		{"kv/replication/replica/follower.go", "if !g.Settled(ctx, ts) {", "if false && !g.Settled(ctx, ts) {"},
	}},
	{"a follower accepts the mark of a term that it has left", followerScenarios, []edit{
		{"kv/replication/replica/follower.go", " || g.term.Load() != m.Term", ""},
	}},
	{"a follower reads before it has applied its mark", followerScenarios, []edit{
		{"kv/replication/replica/follower.go", "case applied < e.index && (", "case false && applied < e.index && ("},
	}},
	{"a mark serves later timestamps", followerScenarios, []edit{
		{"kv/replication/replica/follower.go", "uint64(at) <= c.at.Load()", "c.at.Load() != 0"},
	}},
	{"a mark serves shards that have moved since", followerScenarios, []edit{
		{"kv/replication/replica/follower.go", " && uint64(placement) <= c.placement.Load()", ""},
	}},
	{"a leader does not tell a reading follower of its commits", followerScenarios, []edit{
		{"kv/replication/replica/follower.go", "if f.Committed < index {", "if false {"},
	}},
	{"a follower trusts its catalog after a drop", followerScenarios, []edit{
		{"kv/txn/site.go", "drops != db.peers.knownDrops.Load()", "false"},
	}},
}
