package gotest

import "testing"

// Slow skips a test under -short, and so moves it from make test to make test-slow. The call must be the
// first line of a top-level test, because that is where the Makefile looks for it.
func Slow(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("slow; make test-slow runs it")
	}
}
