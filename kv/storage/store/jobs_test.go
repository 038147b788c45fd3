package store

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/base/background"
)

// Held compactions leave level 0 alone. A requested run, a manual compaction, a release and a debt of 1 each merge it.
func TestCompactionsAreAJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, jobs := t.Context(), background.New(nil, nil)
		require.NoError(t, jobs.Hold(ctx, "compactions", background.Forever))
		s, err := Open(Options{Dir: "data", FS: MemFS(), Background: jobs})
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		runs := func() int { return int(s.Metrics().Levels[0].Sublevels) }
		pileUp := func(files int) {
			for range files {
				b := s.NewBatch()
				require.NoError(t, errors.Join(b.Set(tableKey(0, 0), nil, nil), b.Set(tableKey(9, 0), nil, nil), s.Apply(b), b.Close(), s.Flush()))
			}
			time.Sleep(time.Minute / 2)
		}
		for _, merge := range []func(){
			func() { require.NoError(t, jobs.Run(ctx, "compactions")) },
			func() { require.NoError(t, s.Compact(ctx, tableKey(0, 0), tableKey(10, 0))) },
			func() {
				pileUp(sufferingRuns - overlappingFiles)
				s.Metrics() // measures the debt
				time.Sleep(time.Minute)
			},
			func() {
				require.NoError(t, jobs.Hold(ctx, "compactions", 0))
				require.Empty(t, jobs.AwaitIdle(ctx))
			},
		} {
			pileUp(overlappingFiles)
			require.Equal(t, overlappingFiles, runs())
			merge()
			require.Zero(t, runs())
		}
	})
}

// A store that opens with a backlog compacts nothing until its owner has started, and then does so by itself.
func TestOpenLeavesBacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files, jobs := MemFS(), background.New(nil, nil)
		require.NoError(t, jobs.Hold(t.Context(), "compactions", background.Forever))
		s, err := Open(Options{Dir: "data", FS: files, Background: jobs})
		require.NoError(t, err)
		for range overlappingFiles {
			b := s.NewBatch()
			require.NoError(t, errors.Join(b.Set(tableKey(0, 0), nil, nil), b.Set(tableKey(9, 0), nil, nil), s.Apply(b), b.Close(), s.Flush()))
		}
		require.NoError(t, s.Close())

		s, err = Open(Options{Dir: "data", FS: files, KeepsFiles: true})
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		time.Sleep(time.Minute)
		require.EqualValues(t, overlappingFiles, s.Metrics().Levels[0].Sublevels)
		require.NoError(t, s.ReleaseFiles())
		time.Sleep(time.Minute)
		require.Zero(t, s.Metrics().Levels[0].Sublevels)
	})
}
