package sim

var scheduledScenarios = [2]string{"kv/cluster/sim", "TestScheduledScenarios"}

var scheduledCommit = [2]string{"kv/replication/replica", "TestScheduledCommit"}

// scheduledMutants break the rules of scheduled commits.
var scheduledMutants = []mutant{
	{"scheduled: the anchor uses a booking that has ended (B1)", scheduledScenarios, []edit{
		{"kv/replication/replica/twophase.go", "err != nil || now < booked {", "err != nil || now > 0 {"},
	}},
	{"scheduled: a commit is published before its time (B2)", scheduledCommit, []edit{
		{"kv/replication/replica/scheduled.go", "if now > ts {", "if now > 0 {"},
	}},
	{"scheduled: a step raises the newest commit of its shards (B3)", scheduledCommit, []edit{
		{"kv/replication/replica/machine_withheld.go", "s.addAheadTS = 0, step.ts", "s.addAheadTS = step.ts, step.ts"},
	}},
	{"scheduled: a lookup returns an unpublished version (B3)", scheduledCommit, []edit{
		{"kv/storage/rowstore/withheld.go", "v.Found && slices.Contains(*commits, v.TS)", "false"},
	}},
	{"scheduled: the coordinator does not wait for the oracle (B4)", scheduledScenarios, []edit{
		{"kv/txn/scheduled.go", "hasEnded, err := c.update(tso.Release, 0)", "hasEnded, err := true, error(nil)"},
	}},
	{"scheduled: a new leader grants locks below a booking (B5)", scheduledScenarios, []edit{
		{"kv/replication/liveness/booking.go", "Action: tso.EndInGroup", "Action: tso.Renew"},
	}},
	{"scheduled: the booking of a fenced coordinator goes on (B5)", scheduledScenarios, []edit{
		{"kv/replication/liveness/booking.go", "!v.Dead(coordinatorOf(txn))", "v != nil"},
	}},
	{"scheduled: a new oracle starts below a booking (B5)", [2]string{"kv/replication/tso", "TestBookedTimestampsAreUnique"}, []edit{
		{"kv/replication/tso/booking.go", "if b.last >= l.bound.Load() {", "if false {"},
	}},
	{"scheduled: a shard with unpublished versions is packed (B6)", scheduledCommit, []edit{
		{"kv/replication/replica/repack.go", "found := p.staged > 0", "found := false"},
	}},
	{"scheduled: a restart forgets that a shard has unpublished versions (B6)", scheduledCommit, []edit{
		{"kv/replication/replica/machine.go", "s.aheadTS = m.newestWithheld(s.id)", "s.aheadTS = 0"},
	}},
}
