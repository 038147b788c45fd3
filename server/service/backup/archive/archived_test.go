package archive

import (
	"context"
	"path"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/service/backup/place"
)

// archiving is a place in which some data files are archived until they are written again.
type archiving struct {
	memory
	archived map[string]bool
}

func (a archiving) Put(ctx context.Context, name string, data []byte) error {
	delete(a.archived, path.Base(name))
	return a.memory.Put(ctx, name, data)
}

func (a archiving) List(_ context.Context, folder string) (map[string]place.Info, error) {
	files := a.in(folder)
	for name, info := range files {
		info.IsArchived = a.archived[name]
		files[name] = info
	}
	return files, nil
}

// TestArchivedFiles checks that a backup with an archived file replaces no other, and that the next
// backup writes the file again.
func TestArchivedFiles(t *testing.T) {
	b, p := newBackups(t), archiving{memory{files: &sync.Map{}}, map[string]bool{}}
	b.write(p, "a", 1, "first")
	second := b.write(p, "a", 2, "second")
	p.archived[second.Tables[0].files()[0].baseName()] = true
	pruned, err := Prune(t.Context(), p, PruneOptions{Before: onDay(9), Clock: func() time.Time { return onDay(9) }})
	require.NoError(t, err)
	require.Empty(t, pruned.Removed)
	b.write(p, "a", 3, "second")
	require.Empty(t, p.archived)
}
