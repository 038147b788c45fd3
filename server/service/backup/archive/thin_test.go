package archive

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func atHour(day, hour int) time.Time { return onDay(day).Add(time.Duration(hour) * time.Hour) }

// killed is a place whose client stops after some deletions.
type killed struct {
	memory
	deletions *atomic.Int64
}

func (k killed) Delete(ctx context.Context, name string) error {
	if k.deletions.Add(-1) < 0 {
		return errors.New("killed")
	}
	return k.memory.Delete(ctx, name)
}

// TestThinning thins the backups of several days with prunes that are killed after each deletion.
// The backups must stay intact throughout, and the last good one of each day must remain.
func TestThinning(t *testing.T) {
	b, p := newBackups(t), memory{files: &sync.Map{}}
	var want []string
	stays := func(m *Manifest) { want = append(want, m.ID) }
	b.writeAt(p, "a", atHour(1, 23), "older than keep")
	b.writeAt(p, "a", atHour(2, 0), "first")
	b.writeAt(p, "a", atHour(2, 9), "shared")
	stays(b.writeAt(p, "b", atHour(2, 10), "of another cluster"))
	stays(b.writeAt(p, "a", atHour(2, 23), "last"))
	b.writeAt(p, "a", atHour(3, 1), "thinned")
	stays(b.writeAt(p, "a", atHour(3, 2), "shared"))
	stays(b.writeAt(p, "a", atHour(3, 3), "skipped rows"))
	whole := b.catalog
	b.catalog = []byte("cannot be planned")
	stays(b.writeAt(p, "a", atHour(3, 4), "unusable"))
	b.catalog = whole
	b.writeAt(p, "a", atHour(4, 5), "too old")
	stays(b.writeAt(p, "a", atHour(4, 6), "young"))
	stays(b.writeAt(p, "a", atHour(4, 7), "youngest"))

	o := PruneOptions{Before: onDay(2), ThinBefore: atHour(4, 6), Clock: func() time.Time { return onDay(5) }}
	for deletions, err := int64(1), errors.New("not begun"); err != nil; {
		client := killed{p, new(atomic.Int64)}
		client.deletions.Store(deletions)
		if _, err = Prune(t.Context(), client, o); len(p.in(completeFolder)) == len(want) {
			deletions++ // a sweep makes progress only if it may delete all of its files and its list
		}
		require.Less(t, deletions, int64(20), err)
		b.checkIntact(p, true, 0)
	}
	left, err := listIDs(t.Context(), p, completeFolder)
	require.NoError(t, err)
	require.Equal(t, want, left)
}

// TestChooseAt chooses backups by times around their snapshots.
func TestChooseAt(t *testing.T) {
	b, p := newBackups(t), memory{files: &sync.Map{}}
	first, second := b.writeAt(p, "a", atHour(1, 1), "first"), b.writeAt(p, "a", atHour(1, 2), "second")
	b.writeAt(p, "b", atHour(1, 3), "of another cluster")
	for at, want := range map[time.Time]*Manifest{
		first.Time: first, second.Time.Add(-time.Microsecond): first, second.Time.In(time.FixedZone("", -5*3600)): second,
	} {
		got, err := Choose(t.Context(), p, Selection{At: at})
		require.NoError(t, err)
		require.NoError(t, got.Ambiguity())
		require.Equal(t, want.ID, got.ID, at)
	}
	got, err := Choose(t.Context(), p, Selection{At: onDay(2)})
	require.NoError(t, err)
	require.Error(t, got.Ambiguity())
	_, err = Choose(t.Context(), p, Selection{At: first.Time.Add(-time.Microsecond)})
	require.ErrorContains(t, err, "no such complete backup at or before 2026-01-01T00:59:59.999999Z")
}
