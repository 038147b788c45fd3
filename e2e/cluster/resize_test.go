package cluster

import (
	"testing"
	"time"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestGrowAndShrink adds nodes and decommissions the oldest ones, which takes the metadata, the
// manager and nearly every replica elsewhere. Clients on all nodes keep working and lose nothing.
func TestGrowAndShrink(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	w := startWorkload(t, fastitest.StartCluster(t), 50*time.Millisecond)
	defer w.stop()
	w.awaitProgress()
	for _, size := range []int{5, 3} {
		w.resize(size)
		w.awaitSettled()
		w.awaitProgress()
	}
	w.audit()
}
