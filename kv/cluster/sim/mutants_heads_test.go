package sim

const headDir = "kv/scan/head"

var followTest = [2]string{"kv/storage/rowstore", "TestFollow"}

// headMutants break the invariants of package head.
var headMutants = []mutant{
	{"heads: a write that the load has seen counts twice (H1)", [2]string{headDir, "TestWriteDuringLoad"}, []edit{
		{headDir + "/head.go", " || hasKey && w.TS <= h.loaded", ""},
	}},
	{"heads: the load misses a stored commit (H1)", followTest, []edit{
		{"kv/storage/rowstore/follow.go", "max(info.Newest, at)", "at"},
	}},
	{"heads: a scan reads below the floor (H2)", scanModel, []edit{
		{"kv/storage/copies/rules.go", "case floor > s.at:", "case false:"},
	}},
	{"heads: freezing keeps the floor (H2)", scanModel, []edit{
		{headDir + "/freeze.go", "max(h.floor, r.newest), 0", "h.floor, 0"},
	}},
	{"heads: a head lies over a later segment (H2)", scanModel, []edit{
		{"kv/storage/copies/rules.go", " && copied.LastTS > base:", " && false:"},
		{"kv/storage/copies/rules.go", "case base != 0 && !ListFits(copied, base):", "case false:"},
	}},
	{"heads: a scan leaves the tail alone (H2)", [2]string{headDir, "TestCredit"}, []edit{
		{headDir + "/cache.go", "hasGrown := h.catchUp()", "hasGrown := false"},
	}},
	{"heads: a scan sees later commits (H2)", scanModel, []edit{
		{headDir + "/recent.go", "r.from[row] <= at && ", ""},
	}},
	{"heads: a head outlasts its tail (H3)", [2]string{headDir, "TestCredit"}, []edit{
		{"kv/storage/copies/rules.go", "case tail.IsBroken(), ", "case "},
	}},
	{"heads: a tail outlasts its shard (H3)", followTest, []edit{
		{"kv/storage/rowstore/replace.go", "g.breakTail(id)", "_ = id"},
	}},
	{"heads: a tail outlasts an import (H3)", followTest, []edit{
		{"kv/storage/rowstore/replace.go", "if kind == keys.KindRow || kind == keys.KindPart {", "if false {"},
	}},
	{"heads: a tail outlasts a Raft snapshot (H3)", followTest, []edit{
		{"kv/storage/rowstore/replace.go", "g.breakAllTails()", ""},
	}},
	{"heads: a head outlasts its codec (H3)", [2]string{headDir, "TestShapeFollowsScans"}, []edit{
		{headDir + "/shape.go", "s.codec == q.Codec && ", ""},
	}},
	{"heads: a tail outgrows the budget (H4)", [2]string{headDir, "TestBudget"}, []edit{
		{"kv/storage/copies/tail.go", "; !fits {", "; !fits && false {"},
	}},
	{"heads: a changed row stays visible below (H5)", scanModel, []edit{
		{headDir + "/view.go", "return layer < v.topHiding", "return false"},
	}},
	{"heads: a row is hidden before its change (H5)", scanModel, []edit{
		{headDir + "/hidden.go", "ok && since <= x.at", "ok && since != 1<<60"},
	}},
	{"heads: a run forgets what its layers have hidden (H5)", scanModel, []edit{
		{headDir + "/freeze.go", "if hasRowsBelow {", "if false {"},
	}},
	{"heads: a run keeps replaced versions (H5)", scanModel, []edit{
		{headDir + "/freeze.go", "if r.until[row] == 0 {", "if true {"},
	}},
	{"heads: a late deletion hides the next row of its key (H5)", [2]string{headDir, "TestOvertakenWrite"}, []edit{
		{headDir + "/head.go", "if hasKey && w.IsUnlocked {", "if false {"},
	}},
	{"heads: a scan by key returns other series", scanModel, []edit{
		{"kv/scan/colscan/source.go", "c.searchRows = 0", "c.searchRows += 0"},
		// A scan of one lead value searches small shards too, for speed. That alone would keep the result right.
		{"kv/scan/colscan/window.go", " || c.seeker.wantsOne() && sh.Sorted && c.ordered(h)", ""},
	}},
}
