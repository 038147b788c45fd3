package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/schema"
	protocol "github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/backup/place"
)

func onDay(n int) time.Time { return time.Date(2026, 1, n, 0, 0, 0, 0, time.UTC) }

// memory is one client's view of a place, all of whose files were written on day 1.
type memory struct {
	place.Place
	files *sync.Map
	// turns, unless nil, lets one request proceed for each value.
	turns chan struct{}
}

func (m memory) wait() {
	if m.turns != nil {
		<-m.turns
	}
}

func (m memory) Put(_ context.Context, name string, data []byte) error {
	m.wait()
	m.files.Store(name, data)
	return nil
}

func (m memory) Get(_ context.Context, name string, _ int64) ([]byte, error) {
	m.wait()
	found, _ := m.files.Load(name)
	if data, ok := found.([]byte); ok {
		return data, nil
	}
	return nil, fs.ErrNotExist
}

func (m memory) List(_ context.Context, folder string) (map[string]place.Info, error) {
	m.wait()
	return m.in(folder), nil
}

func (m memory) in(folder string) map[string]place.Info {
	files := map[string]place.Info{}
	for k, v := range m.files.Range {
		name, _ := k.(string)
		if data, _ := v.([]byte); path.Dir(name) == folder {
			files[path.Base(name)] = place.Info{Size: int64(len(data)), Modified: onDay(1)}
		}
	}
	return files
}

func (m memory) Delete(_ context.Context, name string) error {
	m.wait()
	m.files.Delete(name)
	return nil
}

func (memory) KeepsVersions(context.Context) bool { return false }

func (memory) Tidy(context.Context, string, time.Time) error { return nil }

// backups writes backups whose only table has one file.
type backups struct {
	*testing.T
	encoder *zstd.Encoder
	catalog []byte
}

func newBackups(t *testing.T) backups {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	require.NoError(t, err)
	catalog, err := json.Marshal(protocol.Catalog{Descriptors: schema.AppendChange(nil, &schema.Change{})})
	require.NoError(t, err)
	return backups{t, encoder, catalog}
}

func (b backups) try(p place.Place, cluster string, at time.Time, content string) (*Manifest, error) {
	u := &uploader{place: p, encoder: b.encoder}
	err := u.survey(b.Context())
	rows, rowsErr := u.store(b.Context(), []byte(content))
	catalog, catalogErr := u.store(b.Context(), b.catalog)
	m := Manifest{
		ID: newID(at), Cluster: cluster, Time: at, Catalog: []File{catalog},
		Tables: []Table{{Chunks: []Chunk{{Files: []File{rows}}}, RowsSkipped: strings.HasPrefix(content, "skipped")}},
	}
	m.Tables[0].ID = schema.TableID(len(content))
	return &m, errors.Join(err, rowsErr, catalogErr, u.publish(b.Context(), m, func(string) {}))
}

func (b backups) write(p place.Place, cluster string, at int, content string) *Manifest {
	return b.writeAt(p, cluster, onDay(at), content)
}

func (b backups) writeAt(p place.Place, cluster string, at time.Time, content string) *Manifest {
	m, err := b.try(p, cluster, at, content)
	require.NoError(b, err)
	return m
}

func pruneBefore(n int) PruneOptions {
	return PruneOptions{Before: onDay(n), Clock: func() time.Time { return onDay(n) }}
}

// A later backup whose rows have the right size and the wrong content replaces none.
func TestPruneKeepsLastUndamaged(t *testing.T) {
	b, p := newBackups(t), memory{files: &sync.Map{}}
	b.write(p, "a", 1, "whole")
	name := b.write(p, "a", 2, "rotten").Tables[0].files()[0].name()
	data, err := p.Get(t.Context(), name, 0)
	require.NoError(t, err)
	data[len(data)-1]++
	pruned, err := Prune(t.Context(), p, pruneBefore(20))
	require.ErrorContains(t, err, "cannot be read")
	require.Empty(t, pruned.Removed)
	b.write(p, "a", 3, "new")
	pruned, err = Prune(t.Context(), p, pruneBefore(20))
	require.NoError(t, err)
	require.Len(t, pruned.Removed, 2)
}

// TestPruneChooses prunes a place with backups of two clusters, some of which cannot replace others.
func TestPruneChooses(t *testing.T) {
	b, p := newBackups(t), memory{files: &sync.Map{}}
	_, err := Prune(t.Context(), p, pruneBefore(20))
	require.ErrorContains(t, err, "no complete backup")
	first, second, foreign := b.write(p, "a", 1, "shared"), b.write(p, "a", 2, "second"), b.write(p, "b", 1, "foreign")
	b.write(p, "b", 2, "shared")
	b.write(p, "a", 3, "whole")
	b.write(p, "a", 4, "skipped in another table")
	skipping := b.write(p, "a", 4, "skipped")
	b.write(p, "a", 5, "skipped")
	p.files.Delete(b.write(p, "a", 6, "damaged").Tables[0].files()[0].name())
	b.catalog = []byte("cannot be planned")
	b.write(p, "a", 7, "whole")

	unreadable := manifestName(completeFolder, newID(onDay(0)))
	p.files.Store(unreadable, withChecksum(2, "{}"))
	_, err = Prune(t.Context(), p, pruneBefore(20))
	require.ErrorContains(t, err, unreadable)
	p.files.Delete(unreadable)

	check := func(o PruneOptions, deletedFiles int, removed ...string) {
		t.Helper()
		before := len(p.in(dataFolder))
		o.DryRun = true
		announced, err := Prune(t.Context(), p, o)
		require.NoError(t, err)
		o.DryRun = false
		pruned, err := Prune(t.Context(), p, o)
		require.NoError(t, err)
		require.Equal(t, announced, pruned)
		require.Equal(t, removed, pruned.Removed)
		require.Len(t, p.in(dataFolder), before-deletedFiles)
	}
	own := pruneBefore(2)
	own.Cluster = "a"
	check(own, 0, first.ID)
	check(pruneBefore(20), 2, foreign.ID, second.ID, skipping.ID)
	check(pruneBefore(20), 0)
}

// TestPruneLeftovers lets time pass over the remains of killed backups and prunes.
func TestPruneLeftovers(t *testing.T) {
	b, p := newBackups(t), memory{files: &sync.Map{}}
	for _, folder := range []string{partialFolder, claimFolder, "orphan"} {
		m := b.write(p, "a", 4, folder)
		p.files.Delete(manifestName(completeFolder, m.ID))
		require.NoError(t, writeManifest(t.Context(), p, folder, m))
	}
	b.write(p, "a", 5, "last")
	p.files.Store("data/notes.txt", []byte("not ours"))
	p.files.Store(condemnedFolder+"/"+newID(onDay(1)), []byte{})
	want := map[int][]int{1: {6, 1, 1, 1}, 3: {5, 1, 1, 1}, 5: {4, 0, 1, 1}, 12: {3, 0, 0, 1}, 32: {3, 0, 0, 0}}
	for _, now := range slices.Sorted(maps.Keys(want)) {
		_, err := Prune(t.Context(), p, pruneBefore(now))
		require.NoError(t, err)
		left := []int{len(p.in(dataFolder)), len(p.in(claimFolder)), len(p.in(partialFolder)), len(p.in(condemnedFolder))}
		require.Equal(t, want[now], left, "day %d", now)
	}
}

// TestCondemnedNameIsAvoided writes a file again that a stalled prune then deletes.
func TestCondemnedNameIsAvoided(t *testing.T) {
	b, p := newBackups(t), memory{files: &sync.Map{}}
	old := b.write(p, "a", 1, "rows").Tables[0].files()[0]
	p.files.Store(condemnedFolder+"/"+newID(onDay(1)), []byte(old.baseName()))
	m := b.write(p, "a", 2, "rows")
	p.files.Delete(old.name())
	d, err := newDownloader(p)
	require.NoError(t, err)
	defer d.close()
	var content bytes.Buffer
	require.NoError(t, d.copy(t.Context(), &content, m.Tables[0].files(), func(int64) {}))
	require.Equal(t, "rows", content.String())
}

// TestPruneInterleavings interleaves the requests of two backups and two prunes by a seed. It checks
// the place after every burst of requests, which is the state that killing them all would leave.
func TestPruneInterleavings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, refused := newBackups(t), 0
		for seed := range uint64(1000) {
			refused += b.interleave(seed)
		}
		require.Positive(t, refused)
	})
}

// interleave returns how many backups have given way.
func (b backups) interleave(seed uint64) (refused int) {
	random, p := rand.New(rand.NewPCG(seed, 0)), memory{files: &sync.Map{}}
	b.write(p, "a", 1, "x")
	b.write(p, "a", 2, "y")
	var running []chan struct{}
	var errs [4]error
	for i := range errs {
		client, content := memory{files: p.files, turns: make(chan struct{})}, []string{"x", "x", "y"}[random.IntN(3)]
		defer close(client.turns)
		running = append(running, client.turns)
		go func() {
			if i < 2 {
				_, errs[i] = b.try(client, "a", onDay(3+i), content)
			} else {
				_, errs[i] = Prune(b.Context(), client, pruneBefore(10))
			}
		}()
	}
	for synctest.Wait(); len(running) > 0; {
		if i := random.IntN(len(running)); !grant(running[i], 1+random.IntN(12)) {
			running = slices.Delete(running, i, i+1)
		}
		b.checkIntact(p, len(running) == 0, seed)
	}
	for _, err := range errs {
		if errors.Is(err, errPruned) {
			refused++
		} else {
			require.NoError(b, err, "seed %d", seed)
		}
	}
	return refused
}

// grant lets a client send n requests, and returns false if it has ended.
func grant(turns chan struct{}, n int) bool {
	for range n {
		select {
		case turns <- struct{}{}:
			synctest.Wait()
		default:
			return false
		}
	}
	return true
}

func (b backups) checkIntact(p memory, isOver bool, seed uint64) {
	ids, err := listIDs(b.Context(), p, completeFolder)
	require.NoError(b, err)
	require.NotEmpty(b, ids, "seed %d", seed)
	for i, id := range ids {
		// The claim of day 3 can expire, and its backup then deletes its manifest again.
		if !isOver && i < len(ids)-1 && strings.HasPrefix(id, "20260103") {
			continue
		}
		m, err := readManifest(b.Context(), p, completeFolder, id)
		require.NoError(b, err)
		for _, f := range m.files() {
			_, exists := p.files.Load(f.name())
			require.True(b, exists, "seed %d: backup %s", seed, id)
		}
	}
}

// proxied lists all files, but answers that those in one folder do not exist.
type proxied struct {
	memory
	hidden string
}

func (p proxied) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	if path.Dir(name) == p.hidden {
		return nil, fs.ErrNotExist
	}
	return p.memory.Get(ctx, name, limit)
}

// TestListedFilesAreNotGone hides each kind of announcement from those who must respect it.
func TestListedFilesAreNotGone(t *testing.T) {
	for _, folder := range []string{completeFolder, claimFolder, partialFolder} {
		b, p := newBackups(t), memory{files: &sync.Map{}}
		b.write(p, "a", 18, "first")
		m := b.write(p, "a", 19, "second")
		require.NoError(t, p.Delete(t.Context(), manifestName(completeFolder, m.ID)))
		m.Complete = folder == completeFolder
		require.NoError(t, writeManifest(t.Context(), p, folder, m))
		before := p.in(dataFolder)
		_, err := Prune(t.Context(), proxied{p, folder}, pruneBefore(20))
		require.ErrorContains(t, err, "the place lists it", folder)
		require.Equal(t, before, p.in(dataFolder), folder)
	}
	p := memory{files: &sync.Map{}}
	require.NoError(t, p.Put(t.Context(), condemnedFolder+"/"+newID(onDay(1)), []byte("a.zst")))
	_, err := readCondemned(t.Context(), proxied{p, condemnedFolder})
	require.ErrorContains(t, err, "the place lists it")
}

// unlisted stores files where its listings do not look.
type unlisted struct{ memory }

func (unlisted) List(context.Context, string) (map[string]place.Info, error) { return nil, nil }

// TestAccessNeedsListings checks a place that lists nothing, like a service that shortens // in the names of objects.
func TestAccessNeedsListings(t *testing.T) {
	p := memory{files: &sync.Map{}}
	require.NoError(t, CheckAccess(t.Context(), p))
	require.ErrorContains(t, CheckAccess(t.Context(), unlisted{p}), "prefix")
	require.Empty(t, p.in(condemnedFolder))
}
