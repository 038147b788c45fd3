package sim

// listMutants break the rules of package packedindex.
var listMutants = []mutant{
	{"lists: entries are deleted without a mark (L1)", [2]string{"kv/txn", "TestPackedIndexes"}, []edit{
		{"kv/storage/rowstore/replace.go", "errors.Join(err, g.batch.Set(mark, keys.MarkValue(), nil))", "err"},
	}},
	{"lists: the marks of a new index bypass the log (L1)", [2]string{"kv/txn", "TestCreatePackedIndex"}, []edit{
		{"kv/replication/replica/packindex.go", "w.mustBeLogged = true", "w.mustBeLogged = false"},
	}},
	{"lists: a new index gets a list in a changed shard (L1)", [2]string{"kv/txn", "TestCreatePackedIndex"}, []edit{
		{"kv/scan/packedindex/build.go", "purpose == CreateIndex && !isExact", "false"},
	}},
	{"lists: entries are deleted after a newer commit (L2)", [2]string{"kv/txn", "TestListOvertakenByCommit"}, []edit{
		{"kv/replication/replica/packindex.go", "m.rests(x.Shard, x.Last)", "true, nil"},
	}},
	{"lists: entries are deleted under an old snapshot (L2)", [2]string{"kv/txn", "TestListsWaitForOldSnapshots"}, []edit{
		{"kv/replication/seal/lists.go", "!state.IsMarked && d.last > horizon", "horizon == 1"},
		{"kv/replication/seal/lists.go", "d.last > b.packer.horizon", "false"},
	}},
	{"lists: replicas serve the states whose entries are gone (L2)", [2]string{"kv/txn", "TestIndexesShrinkInBackground"}, []edit{
		{"kv/replication/replica/packindex.go", "if newest == 0 {", "if newest != 1 {"},
	}},
	{"lists: a list is not compared with the entries (L3)", [2]string{"kv/txn", "TestListMustMatchEntries"}, []edit{
		{"kv/scan/packedindex/build.go", "if !p.isComplete {", "if true {"},
	}},
	{"lists: the entries of changed rows are deleted too (L3)", [2]string{"kv/txn", "TestIndexesShrinkInBackground"}, []edit{
		{"kv/scan/packedindex/build.go", "true, proof.kept", "true, nil"},
	}},
	{"lists: a list outlives the order of its segment (L4)", [2]string{"kv/txn", "TestListsOfResortedSegment"}, []edit{
		{"kv/replication/seal/write.go", "p.deleteLists(resorted...)", "p.deleteLists(resorted[:0]...)"},
	}},
	{"lists: a list outlives its sealed parts (L4)", [2]string{"kv/txn", "TestPackedIndexes"}, []edit{
		{"kv/replication/seal/pack.go", "p.deleteLists(x.ID)", "p.deleteLists()"},
	}},
	{"lists: a changed row keeps its listed entry (L4)", [2]string{"kv/txn", "TestPackedIndexes"}, []edit{
		{"kv/scan/packedindex/changes.go", "f.current.len() == 1 && bytes.Equal(f.current.entry(0), entry)", "f.current.len() == 1 && !bytes.Equal(nil, entry)"},
	}},
	{"lists: a move leaves the marks behind (L5)", [2]string{"kv/cluster/sim", "TestListScenarios"}, []edit{
		{"kv/replication/replica/export.go", " && !keys.IsMark(key)", ""},
	}},
	{"lists: a merge leaves the marks behind (L5)", [2]string{"kv/cluster/sim", "TestListScenarios"}, []edit{
		{"kv/cluster/move/merge_copy.go", "for _, m := range marks {", "for _, m := range marks[:0] {"},
	}},
	{"lists: a shard is marked while it is copied (L5)", [2]string{"kv/cluster/sim", "TestListScenarios"}, []edit{
		{"kv/replication/replica/packindex.go", "v != nil && v.Phase != MoveActive", "v != nil && false"},
	}},
	{"lists: a marked shard enters the directory (L6)", [2]string{"kv/txn", "TestBusyMarkedShard"}, []edit{
		{"kv/storage/directory/policy.go", "keys.KindPart, keys.KindList", "keys.KindPart"},
	}},
	{"lists: a serializable read is validated by stored entries alone (L7)", [2]string{"kv/txn", "TestSerializableReadOfList"}, []edit{
		{"kv/txn/internal/readset/leader.go", "return state.IsMarked, err", "return state.IsMarked && false, err"},
	}},
	{"lists: a summary is made of stored entries alone (L7)", [2]string{"kv/txn", "TestCreatePackedIndex"}, []edit{
		{"kv/replication/seal/summarize.go", "Index: x, View", "Index: nil, View"},
	}},
	{"lists: a list ignores the transaction's own writes", [2]string{"kv/txn", "TestPackedIndexes"}, []edit{
		{"kv/scan/packedindex/scanner.go", "!isWritten {", "!isWritten || true {"},
	}},
	{"lists: a list is built without its column", [2]string{"kv/txn", "TestIndexOnAddedColumn"}, []edit{
		{"kv/scan/packedindex/copy.go", "err == nil && c.hasColumns(h)", "err == nil"},
	}},
}
