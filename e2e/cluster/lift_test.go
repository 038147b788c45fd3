package cluster

import (
	"context"
	"flag"
	"fmt"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/meta/cluster"
)

var releaseBelowFloor = flag.String("below-floor", "", "run TestStartBesideOldNodes with this binary of level 13")

var lowestLevel = fmt.Sprint(cluster.MinLevel, " false")

// Two nodes of each old cluster serve all its data without the third. The level stays at the floor until that is back.
func TestUpgradeWithNodeMissing(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	for fixture, addressFormat := range map[string]string{
		format1: "127.83.1.%d:7433", level6: "127.83.6.%d:21099", level8: "127.83.8.%d:22999",
		release10: level10.addressFormat, release11: level11.addressFormat, release12: level12.addressFormat,
		release13: level13.addressFormat, release14: level14.addressFormat, release15: level15.addressFormat,
	} {
		t.Run(filepath.Base(fixture), func(t *testing.T) {
			fastitest.Parallel(t)
			flags := unpackCluster(t, fixture, addressFormat)
			for _, n := range []*fastitest.Server{fastitest.Launch(t, flags(2)...), fastitest.Launch(t, flags(3)...)} {
				require.NoError(t, n.AwaitReady())
				fastitest.AwaitValue(t, n.DSN(), levelQuery, lowestLevel)
				requireOldAnswers(t, fixture, n)
			}
			late := fastitest.Start(t, flags(1)...)
			fastitest.AwaitValue(t, late.DSN(), levelQuery, finalLevel)
			requireOldAnswers(t, fixture, late)
		})
	}
}

// A node of this release waits beside the running nodes of a cluster of level 13, says why, and leaves the level alone.
func TestStartBesideOldNodes(t *testing.T) {
	gotest.Slow(t)
	if *releaseBelowFloor == "" {
		t.Skip("needs a release of level 13; run by make lift")
	}
	flags := unpackCluster(t, release13, level13.addressFormat)
	launchOld := func(id int) *fastitest.Server { return fastitest.LaunchProgram(t, *releaseBelowFloor, flags(id)...) }
	first, second := launchOld(1), launchOld(2)
	require.NoError(t, first.AwaitReady())
	require.NoError(t, second.AwaitReady())
	fastitest.AwaitValue(t, first.DSN(), levelQuery, "13 false")
	third := fastitest.Launch(t, flags(3)...)
	awaitLog(t, third, "waiting for the nodes of an earlier release to stop")
	awaitLog(t, third, `nodes="[1 2]"`)

	second.Stop(t)
	second = fastitest.Launch(t, flags(2)...)
	awaitLog(t, second, "nodes=[1]")
	awaitLog(t, third, "nodes=[1]")
	require.NotContains(t, second.Log()+third.Log(), "raised the cluster's level")

	// A frozen node loses its lease. When it wakes up, it finds itself shut out.
	require.NoError(t, first.Signal(syscall.SIGSTOP))
	require.NoError(t, second.AwaitReady())
	require.NoError(t, third.AwaitReady())
	fastitest.AwaitValue(t, third.DSN(), levelQuery, lowestLevel)
	require.NoError(t, first.Signal(syscall.SIGCONT))
	requireOldAnswers(t, release13, third)
	level13.requireWorks(t, third)
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	if c, err := pgx.Connect(ctx, first.DSN()); err == nil {
		_, err = c.Exec(ctx, "INSERT INTO published VALUES (99, 'old')")
		require.Error(t, err)
	}
	first.Kill()
	require.ErrorContains(t, launchOld(1).AwaitReady(), "upgrade the node")

	first = fastitest.Start(t, flags(1)...)
	fastitest.AwaitValue(t, first.DSN(), levelQuery, finalLevel)
	level13.requireUnreadChanges(t, first)
}
