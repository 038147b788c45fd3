package sim

var scanModel = [2]string{"kv/internal/reading/colscan", "TestScansAgainstModel"}

var listStates = [2]string{"kv/packedindex", "TestScannerInAllStates"}

// copyMutants break the rules of package copies. The readers' own tests must return wrong rows.
var copyMutants = []mutant{
	{"copies: a copy outlasts a commit", scanModel, []edit{
		{"kv/internal/storage/copies/rules.go", "case commit != s.newest:", "case false:"},
	}},
	{"copies: a reader uses a copy from its future", scanModel, []edit{
		{"kv/internal/storage/copies/rules.go", "case commit > s.at:", "case false:"},
	}},
	{"copies: a sorted run outlasts its watch", scanModel, []edit{
		{"kv/internal/storage/copies/rules.go", "case !w.IsIntact():", "case false:"},
	}},
	{"copies: a reader uses a sorted run from its future", scanModel, []edit{
		{"kv/internal/storage/copies/rules.go", "case since > s.at:", "case false:"},
	}},
	{"copies: a list is used with a later segment", listStates, []edit{
		{"kv/internal/storage/copies/rules.go", " && copied.LastTS == listed", ""},
	}},
	{"copies: a list ignores later changes", listStates, []edit{
		{"kv/internal/storage/copies/rules.go", "case s.Copy(exact) != Current:", "case false:"},
	}},
}
