package bench

import (
	"cmp"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var footprint = flag.Bool("footprint", false, "measure the disk space of idle nodes that hold the flights")

// space is the size of a data directory in bytes.
type space struct {
	// allocated is what du shows and apparent is the files' length, both without the reserve.
	allocated, apparent int64
	reserve             int64
}

func measureSpace(t *testing.T, dir string) (s space) {
	t.Helper()
	require.NoError(t, filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		var stat syscall.Stat_t
		switch {
		case syscall.Stat(path, &stat) != nil: // the node has just deleted the file
		case filepath.Base(path) == "BALLAST":
			s.reserve = stat.Blocks * 512
		default:
			s.allocated += stat.Blocks * 512
			s.apparent += stat.Size
		}
		return nil
	}))
	return s
}

func (s space) largest() int64 { return max(s.allocated, s.apparent) }

func (s space) log(t *testing.T, what string) {
	t.Helper()
	t.Logf("%s: %d MB allocated, %d MB apparent, and %d MB of reserve", what, s.allocated/1e6, s.apparent/1e6, s.reserve/1e6)
}

// An empty store takes at most 100 MB with its reserve, and --reserve sets the reserve.
func TestEmptyFootprint(t *testing.T) {
	dir := t.TempDir()
	server := fastitest.Start(t, "--data", dir)
	s := measureSpace(t, dir)
	s.log(t, "empty")
	require.LessOrEqual(t, s.largest()+s.reserve, int64(100e6))
	server.Stop(t)

	fastitest.Start(t, "--data", dir, "--reserve", "8MiB")
	require.InDelta(t, 8<<20, measureSpace(t, dir).reserve, 1<<20)
}

// An idle node that holds the flights takes at most 150 MB beside its reserve, alone or in a cluster.
func TestFootprint(t *testing.T) {
	gotest.Slow(t)
	if !*footprint {
		t.Skip("run make bench NAME=footprint")
	}
	file := unpack(t, cmp.Or(os.Getenv("FLIGHTS"), "../testdata/flights-100k.csv.gz"))
	check := func(t *testing.T, dsn string, dirs ...string) {
		newSystem(t, "fasti", dsn).load(t, "flights", flights, file)
		measureSpace(t, dirs[0]).log(t, "after the load")
		time.Sleep(90 * time.Second) // the rows are sealed, and the nodes notice that they are idle
		for _, dir := range dirs {
			s := measureSpace(t, dir)
			s.log(t, "idle")
			require.LessOrEqual(t, s.largest(), int64(150e6))
		}
	}
	t.Run("one node", func(t *testing.T) {
		t.Parallel()
		dir := t.TempDir()
		check(t, fastitest.Start(t, "--data", dir).DSN(), dir)
	})
	t.Run("three nodes", func(t *testing.T) {
		t.Parallel()
		spec := fastitest.NodeSpec{Args: []string{"--cache", "1GiB"}} // enough for the largest memtables
		c := fastitest.StartNodes(t, spec, spec, spec)
		check(t, c.Nodes[0].DSN(), c.Nodes[0].Dir, c.Nodes[1].Dir, c.Nodes[2].Dir)
	})
}
