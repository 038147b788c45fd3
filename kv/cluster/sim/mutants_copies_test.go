package sim

var scanModel = [2]string{"kv/scan/colscan", "TestScansAgainstModel"}

var listStates = [2]string{"kv/scan/packedindex", "TestScannerInAllStates"}

var consumedLists = [2]string{"kv/scan/packedindex", "TestScannerSkipsConsumed"}

// copyMutants break the rules of package copies. The readers' own tests must return wrong rows.
var copyMutants = []mutant{
	{"copies: a copy outlasts a commit", scanModel, []edit{
		{"kv/storage/copies/rules.go", "case commit != s.newest:", "case false:"},
	}},
	{"copies: a reader uses a copy from its future", scanModel, []edit{
		{"kv/storage/copies/rules.go", "case commit > s.at:", "case false:"},
	}},
	{"copies: a list is used with a later segment", listStates, []edit{
		{"kv/storage/copies/rules.go", " && copied.LastTS == listed", ""},
	}},
	{"copies: a list ignores later changes", listStates, []edit{
		{"kv/storage/copies/rules.go", "case s.Copy(exact) != Current:", "case false:"},
	}},
	{"copies: a reader skips entries that were consumed after its snapshot", consumedLists, []edit{
		{"kv/scan/packedindex/consumed.go", "if f.at <= at {", "if true {"},
	}},
	{"copies: consumed entries are remembered across a new list", consumedLists, []edit{
		{"kv/scan/packedindex/scanner.go", " || listed.exact == 0", ""},
	}},
}
