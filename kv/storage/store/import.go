package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// importDir holds the files of imports inside a store's directory. What is there when
// the store opens was given up.
const importDir = "import"

// Import is the new content of a key range of the store on its way: it lies in files
// of its own until Install puts it in the place of the old. One goroutine uses it.
type Import struct {
	s     *Store
	w     *sstable.Writer // of the last path; nil: it is finished
	paths []string
	// unmeasured counts the bytes that were set since isFileFull last asked for the size.
	unmeasured int
	// long is the table of the last path if that has a long value, and otherwise nil (long_values.go).
	long []byte
}

// NewImport begins an import, which ends with Install, Ingest or Drop.
func (s *Store) NewImport() *Import { return &Import{s: s} }

// Set adds a pair; keys come in ascending order.
func (i *Import) Set(key, value []byte) error {
	isLong := i.s.long.note(key, value)
	if i.isFileFull(len(key)+len(value)) || isLong && i.long == nil || !bytes.HasPrefix(key, i.long) {
		if err := i.finish(); err != nil {
			return err
		}
		i.long = nil
	}
	if isLong {
		i.long = bytes.Clone(key[:tablePrefixLen])
	}
	if i.w == nil {
		if err := i.begin(); err != nil {
			return err
		}
	}
	return i.w.Set(key, value)
}

// isFileFull is called before some bytes are added. It asks for the file's size only now and then,
// because that costs a third as much as adding a short key.
func (i *Import) isFileFull(adding int) bool {
	if i.unmeasured += adding; i.w == nil || i.unmeasured < tableSizeMax/1024 {
		return false
	}
	i.unmeasured = 0
	return i.w.Raw().EstimatedSize() >= uint64(i.s.opts.largestTable())
}

// createScratchFile creates a file that the next Open removes.
func (s *Store) createScratchFile(extension string) (f File, path string, err error) {
	dir := s.fs.PathJoin(s.opts.Dir, importDir)
	if err := s.fs.MkdirAll(dir, 0o755); err != nil {
		return nil, "", err
	}
	path = s.fs.PathJoin(dir, fmt.Sprintf("%06d.%s", s.imports.Add(1), extension))
	f, err = s.fs.Create(path, "import")
	return f, path, err
}

// NewTempFile creates a file without a name on the store's disk. Its space is freed when it is closed
// or garbage-collected.
func (s *Store) NewTempFile() (File, error) {
	f, path, err := s.createScratchFile("tmp")
	if err != nil {
		return nil, err
	}
	if err := s.fs.Remove(path); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func (i *Import) begin() error {
	f, path, err := i.s.createScratchFile("sst")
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
		if err := i.s.checkCuts(ctx, from, to); err != nil {
			return err
		}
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

// Ingest adds what was set in some imports to the store, whose other keys stay. The key ranges of the
// imports must not overlap each other. After an error the caller drops them.
//
// The pairs are durable no later than the next batch. Unlike a batch (S2), they may survive a crash
// that earlier batches do not.
func (s *Store) Ingest(imports []*Import) error {
	var paths []string
	for _, i := range imports {
		if err := i.finish(); err != nil {
			return err
		}
		paths = append(paths, i.paths...)
	}
	if err := s.usable(); err != nil {
		return err
	}
	s.writes.RLock()
	defer s.writes.RUnlock()
	return errors.Join(s.headers.count(func() error { return s.db.Ingest(context.Background(), paths) }), s.Failed())
}

// ClearWay prepares for ingesting the keys from first to last. If their range is empty, it splits the files that
// span it. Those would keep the new file from the last level, and their compactions would rewrite it.
func (s *Store) ClearWay(ctx context.Context, first, last []byte) {
	r := wholePrefixes(first, last)
	if CompareKeys(r.Start, r.End) >= 0 || s.isCompacting(r) {
		return
	}
	// After an error the files only stay as they are. The event listener hears of serious ones.
	levels, err := s.db.SSTables(pebble.WithKeyRangeFilter(r.Start, r.End))
	if err != nil || len(slices.Concat(levels...)) == 0 {
		return
	}
	if empty, err := s.emptyStart(r); err == nil && bytes.Equal(empty.End, r.End) { // this holds up no writer
		_ = s.exciseIfEmpty(ctx, r)
	}
}

// MemTableBytes returns the size of a full memtable.
func (s *Store) MemTableBytes() int { return int(s.opts.MemTableSize) }
