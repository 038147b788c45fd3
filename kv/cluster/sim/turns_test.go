package sim

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// edit replaces a piece of a source file, which is there once. Files are the project's, or
// below GOROOT/src.
type edit struct{ file, old, new string }

// turnsOf is the release of Go that turnEdits are for.
const turnsOf = "go1.27"

// turnEdits leave to a seed all that Go leaves to chance in a bubble; see testdata/turns.go.
var turnEdits = []edit{
	// Who runs.
	{"runtime/synctest.go", "gp.bubble = bubble\n", "gp.bubble = bubble\nbeginTurns()\n"},
	{"runtime/synctest.go", "runqput(pp, bubble.main, true)", "_ = pp\nawaitTurn(bubble.main, true, true)"},
	{"runtime/proc.go", "runqput(pp, newg, true)", "_ = pp\nawaitTurn(newg, newg.bubble != nil, true)"},
	{"runtime/proc.go", "runqput(mp.p.ptr(), gp, next)", "awaitTurn(gp, endsTurn(gp), next)"},
	{"runtime/proc.go", "func park_m(gp *g) {", "func park_m(gp *g) {\nends := endsTurn(gp)"},
	{"runtime/proc.go", "schedule()\n}\n\nfunc goschedImpl(", "if ends {\npassTurn()\n}\nschedule()\n}\n\nfunc goschedImpl("},
	{"runtime/proc.go", "func gosched_m(gp *g) {", "func gosched_m(gp *g) {\nif gp.bubble != nil {\nyieldTurn(gp)\n}"},
	{"runtime/proc.go", "gdestroy(gp)\n\tschedule()", "ends := gp.bubble != nil\ngdestroy(gp)\nif ends {\npassTurn()\n}\nschedule()"},
	{"sync/mutex.go", "func (m *Mutex) Lock() {", "func beforeLock()\n\nfunc (m *Mutex) Lock() {\nbeforeLock()"},
	// Which case of a select, which timer of an instant, who of those that wait for a mutex.
	{"runtime/select.go", "cheaprandn(uint32(norder + 1))", "draw(getg().bubble != nil) % uint32(norder+1)"},
	{"runtime/time.go", "t.rand = cheaprand()", "t.rand = draw(true)"},
	{"runtime/time.go", "if gp.preemptStop {", "if gp.preemptStop && gp.bubble == nil {"}, // which stopped timers stay in the heap
	{"runtime/sema.go", "func internal_sync_nanotime() int64 {", "func internal_sync_nanotime() int64 {\nif b := getg().bubble; b != nil {\nreturn b.now\n}"},
	// What math/rand gives. The order of maps goes by the time instead, since how many are made depends on what pools have kept.
	{"runtime/rand.go", "func rand() uint64 {", "func rand() uint64 {\nif getg().bubble != nil {\nreturn nextOf(&turns.rand)\n}"},
	{"runtime/rand.go", "func maps_rand() uint64 {", "func maps_rand() uint64 {\nif b := getg().bubble; b != nil {\nreturn scramble(turns.seed + uint64(b.now))\n}"},
	{"internal/runtime/maps/runtime_alg.go", "uintptr(bootstrapRand())", "uintptr(uint64(i+1) * 0x9e3779b97f4a7c15)"},
	{"internal/runtime/maps/runtime_alg.go", "key[i] = bootstrapRand()", "key[i] = uint64(i+1) * 0x9e3779b97f4a7c15"},
}

// The edits fit the release of Go that they are for.
func TestTurnEdits(t *testing.T) {
	gotest.Slow(t)
	if strings.HasPrefix(runtime.Version(), turnsOf) {
		apply(t, goSource(t), turnEdits)
	}
}

// goSource returns GOROOT/src.
func goSource(t *testing.T) string {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	require.NoError(t, err)
	return filepath.Join(strings.TrimSpace(string(root)), "src")
}

// apply returns the files below root as edits leave them, by their paths.
func apply(t *testing.T, root string, edits []edit) map[string]string {
	changed := map[string]string{}
	for _, e := range edits {
		path, err := filepath.Abs(filepath.Join(root, e.file))
		require.NoError(t, err)
		src, ok := changed[path]
		if !ok {
			b, err := os.ReadFile(path)
			require.NoError(t, err)
			src = string(b)
		}
		require.Equal(t, 1, strings.Count(src, e.old), "%s: %q", e.file, e.old)
		changed[path] = strings.Replace(src, e.old, e.new, 1)
	}
	return changed
}

// withTurns adds to changed files those of a runtime whose goroutines take turns.
func withTurns(t *testing.T, changed map[string]string) map[string]string {
	src := goSource(t)
	for path, text := range apply(t, src, turnEdits) {
		changed[path] = text
	}
	turns, err := os.ReadFile("testdata/turns.go")
	require.NoError(t, err)
	changed[filepath.Join(src, "runtime/turns.go")] = string(turns)
	return changed
}

// build returns the program of the tests of a package, compiled with changed files in the place of theirs.
func build(t *testing.T, pkg string, changed map[string]string) string {
	require.NoError(t, gotest.DependOnSources())
	dir := t.TempDir()
	replace := map[string]string{}
	for path, src := range changed {
		replace[path] = filepath.Join(dir, fmt.Sprint(len(replace), ".go"))
		require.NoError(t, os.WriteFile(replace[path], []byte(src), 0o600))
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	require.NoError(t, err)
	file, program := filepath.Join(dir, "overlay.json"), filepath.Join(dir, "test")
	require.NoError(t, os.WriteFile(file, overlay, 0o600))
	out, err := exec.Command("go", "test", "-c", "-vet=off", "-overlay", file, "-o", program, pkg).CombinedOutput()
	require.NoError(t, err, "%s", out)
	return program
}
