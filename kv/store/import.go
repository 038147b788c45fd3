package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// importDir holds the files of imports inside a store's directory. What is there when
// the store opens was given up.
const importDir = "import"

// Import is the new content of a key range of a Data store on its way: it lies in files
// of its own until Install puts it in the place of the old. One goroutine uses it.
type Import struct {
	s     *Store
	w     *sstable.Writer // of the last path; nil: it is finished
	paths []string
}

// NewImport begins an import, which ends with Install or Drop.
func (s *Store) NewImport() *Import { return &Import{s: s} }

// Set adds a pair; keys come in ascending order.
func (i *Import) Set(key, value []byte) error {
	if i.w != nil && i.w.Raw().EstimatedSize() >= tableSizeMax {
		if err := i.finish(); err != nil {
			return err
		}
	}
	if i.w == nil {
		if err := i.begin(); err != nil {
			return err
		}
	}
	return i.w.Set(key, value)
}

func (i *Import) begin() error {
	fs := i.s.fs
	dir := fs.PathJoin(i.s.opts.Dir, importDir)
	if err := fs.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	path := fs.PathJoin(dir, fmt.Sprintf("%06d.sst", i.s.imports.Add(1)))
	f, err := fs.Create(path, "import")
	if err != nil {
		return err
	}
	i.paths = append(i.paths, path)
	i.w = sstable.NewWriter(objstorageprovider.NewFileWritable(f), i.s.tables)
	return nil
}

// finish closes the last file, which syncs it.
func (i *Import) finish() error {
	if i.w == nil {
		return nil
	}
	err := i.w.Close()
	i.w = nil
	return err
}

// Install replaces the keys in [from, to) of one group by what was set, at once and durably,
// together with what was applied to the store before.
func (i *Import) Install(ctx context.Context, from, to []byte) error {
	if err := errors.Join(i.s.usable(), i.finish()); err != nil {
		return err
	}
	err := i.s.replace(from, to, func() error {
		_, err := i.s.db.IngestAndExcise(ctx, i.paths, nil, nil, pebble.KeyRange{Start: from, End: to})
		return err
	})
	if err != nil {
		return err
	}
	// Files that overlap a memtable wait behind it for its flush, in memory.
	return i.s.Flush()
}

// Drop gives the import up.
func (i *Import) Drop() error {
	err := i.finish()
	for _, p := range i.paths {
		err = errors.Join(err, i.s.fs.Remove(p))
	}
	return err
}
