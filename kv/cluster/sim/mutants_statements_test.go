package sim

// statementMutants break the rules of statements that skip a timestamp, run on another node or lock a row by its key.
var statementMutants = []mutant{
	// The rules of provisional statements.
	{"a request does not note the oracle's term", relianceScenarios, []edit{
		{"kv/txn/reliance.go", "err != nil || !r.Rely(replica.GroupTerm{Group: schema.SystemGroup, Term: term})", "err != nil || term == 0"},
	}},
	{"a request does not note the term of a read barrier", relianceScenarios, []edit{
		{"kv/txn/reliance.go", "Rely: r.Rely}", "Rely: func(replica.GroupTerm) bool { return true }}"},
	}},
	{"a request that commits nothing is not confirmed", relianceScenarios, []edit{
		{"kv/txn/reliance.go", "len(c.taken) > 0\n\treturn r.Confirm()", "len(c.taken) > 0\n\treturn nil"},
	}},
	{"a request commits at the timestamp of another oracle", [2]string{"kv/replication/replica", "TestCommitNamesOracleTerm"}, []edit{
		{"kv/replication/replica/commit.go", "err == nil && c.oracleTerm != 0", "err == nil && c.oracleTerm != 0 && false"},
	}},
	{"a request commits in two phases at the timestamp of another oracle", [2]string{"kv/cluster/sim", "TestRelianceInTwoPhases"}, []edit{
		{"kv/txn/reliance.go", "system != nil && system.HasIssued(c.oracle.Term, commit)", "system != nil || commit > 0"},
	}},
	{"a prepare record stands for locks that it has not taken over", [2]string{"kv/replication/replica", "TestUnlockIfTakenOver"}, []edit{
		{"kv/replication/replica/lock.go", " || l.locks.StillKeeps(txn)", ""},
	}},
	{"a request commits in a later term of its group", relianceScenarios, []edit{
		{"kv/txn/reliance.go", "r.LockTerm, r.OracleTerm = c.own.Term, c.oracle.Term", "r.OracleTerm = c.oracle.Term"},
	}},
	{"a commit in one phase ignores advisory locks", relianceScenarios, []edit{
		{"kv/txn/commit.go", "local.isNeeded, onePhase = true,", "local.isNeeded, onePhase = false,"},
	}},
	{"a commit that fails counts as a confirmation", relianceScenarios, []edit{
		{"kv/txn/commit.go", "local.giveBack(t.Reliance)", "_ = local.giveBack"},
	}},
	{"a long request is confirmed only at its end", relianceScenarios, []edit{
		{"kv/txn/reliance.go", "confirmAfter = 100 * time.Millisecond", "confirmAfter = time.Hour"},
	}},
	{"a guest commits under a name that its origin does not know", forwardScenarios, []edit{
		{"kv/txn/guest.go", "err == nil && awaitsAnswer {\n\t\t_, err = g.pipe.Recv()", "true {\n\t\terr = nil"},
	}},
	{"an origin runs a lost job again without an abort", forwardScenarios, []edit{
		{"kv/txn/forward.go", "errors.Is(err, wire.ErrUnreachable) ||", "errors.Is(err, wire.ErrUnreachable) || job.MayWrite ||"},
	}},
	{"an origin witnesses a term that it has left", forwardScenarios, []edit{
		{"kv/txn/forward.go", "g.Witness() == witness", "g.Witness().Replica == witness.Replica"},
	}},
	{"a statement that commits nothing is not confirmed", provisionalScenarios, []edit{
		{"kv/txn/provisional.go", "case onePhase && (p.group", "case len(parts) == 0, onePhase && (p.group"},
	}},
	{"an error is reported unconfirmed", provisionalScenarios, []edit{
		{"kv/txn/provisional.go", "case p.isConfirmed:", "case p.isConfirmed, p.term != 0:"},
	}},
	{"a duplicate key is reported unconfirmed", provisionalScenarios, []edit{
		{"kv/txn/provisional.go", "case p == nil || errors.Is(err, ErrUnknown):", "case p == nil || errors.Is(err, ErrUnknown), err != nil && p.isBlind:"},
	}},
	{"a confirmation ignores the leader's term", provisionalScenarios, []edit{
		{"kv/txn/provisional.go", "!s.vouched.Has(p.group.ID(), p.term)", "!s.vouched.Has(p.group.ID(), p.term) && false"},
	}},
	{"a commit in a later term confirms a statement", provisionalScenarios, []edit{
		{"kv/txn/provisional.go", "r.LockTerm = p.term", "_ = p.term"},
	}},
	{"a statement reads below its group's highest commit", provisionalScenarios, []edit{
		{"kv/txn/provisional.go", "at = max(at, highest)", "_ = highest"},
	}},
	{"a statement ignores a prepare record", provisionalScenarios, []edit{
		{"kv/replication/replica/provisional.go", "return slices.Contains(storages, u.id.Table)", "return slices.Contains(storages[:0], u.id.Table)"},
	}},
	{"a leader takes no timestamp in its term", provisionalScenarios, []edit{
		{"kv/txn/provisional.go", " || stamp.term != in.Term", ""},
	}},
	{"no timestamp is taken after a change of the catalog", provisionalScenarios, []edit{
		{"kv/txn/provisional.go", "b.definitions != definitions || b.placement != placement || stamp", "b.placement != placement || stamp"},
	}},
	{"a confirmation ignores the catalog's revision", provisionalScenarios, []edit{
		{"kv/replication/liveness/liveness.go", "definitions == b.Definitions && ", ""},
	}},
	{"a confirmation ignores new shards", provisionalScenarios, []edit{
		{"kv/replication/liveness/liveness.go", "> b.ShardsAt", "> b.ShardsAt && false"},
	}},
	{"a commit does not check the statement's metadata", provisionalScenarios, []edit{
		{"kv/replication/replica/commit.go", "c.basis != nil {", "c.basis != nil && false {"},
	}},
	{"a timestamp confirms a leader whatever its witness says", provisionalScenarios, []edit{
		{"kv/replication/replica/provisional.go", "!l.majorityWith(w)", "!l.majorityWith(w) && false"},
	}},
	{"a barrier skips every commit that waits for the oracle", [2]string{"kv/replication/replica", "TestReadBarrierWaitsForDeciding"}, []edit{
		{"kv/replication/replica/barrier.go", "d.ts == 0 && d.above < ts || ", ""},
	}},
	{"a guest answers a query without confirming its term", provisionalScenarios, []edit{
		{"kv/txn/guest.go", "if !g.leaveTerm(p.groupTerm()) {", "if false {"},
	}},
	{"an origin does not confirm the metadata of a query", provisionalScenarios, []edit{
		{"kv/txn/forward.go", "err == nil && f.db.isCurrent(basis, f.stamp.view)", "err == nil && basis != nil"},
	}},
	{"a guest reads above the timestamp that has confirmed the metadata", provisionalScenarios, []edit{
		{"kv/txn/forward.go", "readTS > f.stamp.first", "readTS == 0"},
	}},
	{"a cancellation drops the reply of a forwarded write", [2]string{"kv/cluster/sim", "TestCancelledForwarding"}, []edit{
		{"kv/txn/forward.go", "f.cancel(streaming, hangUp, patience) })", "_ = patience; hangUp(nil) })"},
		{"kv/txn/forward.go", "case errors.Is(err, wire.ErrUnreachable) ||", "case ctx.Err() != nil || errors.Is(err, wire.ErrUnreachable) ||"},
	}},

	// The rules of lent transactions.
	{"an origin forgets the term of a borrowed lock", loanScenarios, []edit{
		{"kv/txn/loan_codec.go", "at.term, at.unwritten = term, unwritten", "at.term, at.unwritten = term&0, unwritten"},
	}},
	{"an origin keeps the statement of a deposed borrower", loanScenarios, []edit{
		{"kv/txn/loan.go", "err == nil && isKept && isConfirmed", "err == nil && isKept"},
	}},
	{"an origin keeps the locks of a statement that does not count", loanScenarios, []edit{
		{"kv/txn/loan.go", "err = t.RollbackTo(l.before)", "err = nil"},
	}},
	{"a transaction goes on under the name of a lost loan", loanScenarios, []edit{
		{"kv/txn/forward.go", "err = f.loan.abandon();", "err = ErrNotForwarded;"},
	}},
	{"a late query unlocks rows", loanScenarios, []edit{
		{"kv/txn/loan.go", "if !mayLock {", "if !mayLock && false {"},
	}},
	{"an origin ignores a table lock during the reply", loanScenarios, []edit{
		{"kv/txn/loan.go", "db.tables.Excluded.Since(storage, l.excluded)", "false"},
	}},
	{"an origin does not take table locks over", loanScenarios, []edit{
		{"kv/txn/loan.go", "err := db.lockHere(ctx, t.holder(), storage, m, level, t.lockWait(false))", "var err error"},
	}},
	{"a borrower asks for the table locks of its origin", loanScenarios, []edit{
		{"kv/txn/loan.go", "t.locks.Assume(storage, m, level)", "_ = t"},
	}},
	{"an origin forgets the term of a borrowed advisory lock", loanScenarios, []edit{
		{"kv/txn/loan.go", "a.term.Store(term)", "_ = term"},
	}},

	// The rules of statements that lock a row by its key.
	{"a site locks a key that has no row", provisionalScenarios, []edit{
		{"kv/txn/internal/remotescan/lock.go", "len(before.Value) == 0 || err != nil", "len(before.Value) < 0 || err != nil"},
	}},
	{"a commit does not name the term of a referenced row's lock", provisionalScenarios, []edit{
		{"kv/txn/keylock_share.go", "lockAnswer{term: row.Term}", "lockAnswer{}"},
	}},
	{"a reference ignores the lock of a transaction that may remove its row", referenceScenarios, []edit{
		{"kv/replication/replica/references.go", "return o.Strength.Excludes(KeyShare)", "return false"},
	}},
	{"a reference to a missing row is accepted", referenceScenarios, []edit{
		{"kv/replication/replica/references.go", "written != 0 && written < ts", "written < ts"},
	}},
	{"a reference to a row that is newer than the commit is accepted", referenceScenarios, []edit{
		{"kv/replication/replica/references.go", "written != 0 && written < ts", "written != 0"},
	}},
	{"a reference within the group is not checked", referenceScenarios, []edit{
		{"kv/replication/replica/references.go", "= safe && err == nil", "= safe || err == nil"},
	}},
	{"a reference to another group is not checked", referenceScenarios, []edit{
		{"kv/replication/replica/references.go", "isSafe[string(foreign[i])] = safe", "isSafe[string(foreign[i])] = safe || true"},
	}},
	{"a reference of a two-phase commit is not checked", referenceScenarios, []edit{
		{"kv/txn/commit.go", "request.Validate = cm.referenceCheck()", "_ = cm.referenceCheck()"},
	}},
	{"a reference is checked by a deposed leader", referenceScenarios, []edit{
		{"kv/replication/replica/references.go", "err = l.confirm(ctx)", "_ = l"},
	}},
	{"a reference is checked in a shard that has moved away", referenceScenarios, []edit{
		{"kv/replication/replica/references.go", " || g.Moves().readOnly(shard)", ""},
	}},
	{"a reference to an unavailable group delays every commit", referenceScenarios, []edit{
		{"kv/replication/route/references.go", "if !g.isSilent.Load() {", "if !g.isSilent.Load() || true {"},
	}},
	{"SKIP LOCKED gives back a lock that it has not taken", [2]string{"kv/replication/replica", "TestLock"}, []edit{
		{"kv/replication/replica/lock.go", "l.locks.GiveBack(o, h)", "l.locks.UnlockKey(o, h)"},
	}},
}
