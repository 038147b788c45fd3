package store

import (
	"context"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// Check reads all tables of the store from its disk, whatever is cached, and calls report
// with each that is damaged. If none is, it verifies that the levels agree with each other.
// progress hears of each table that is read, and of the bytes of all.
func (s *Store) Check(ctx context.Context, progress func(read, all uint64), report func(error)) error {
	levels, err := s.db.SSTables()
	if err != nil {
		return err
	}
	var all, read uint64
	files := map[string]uint64{} // name to bytes; several tables may be parts of one file
	for _, tables := range levels {
		for _, t := range tables {
			name := fmt.Sprintf("%s.sst", t.BackingSSTNum)
			if _, ok := files[name]; !ok {
				files[name] = t.Size
				all += t.Size
			}
		}
	}
	sound := true
	for name, size := range files {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		path := s.fs.PathJoin(s.opts.Dir, name)
		if err := s.readTable(ctx, path, (*sstable.Reader).ValidateBlockChecksums); err != nil {
			sound = false
			report(damageAt(path, err))
		}
		read += size
		progress(read, all)
	}
	if !sound {
		return nil
	}
	if err := s.db.CheckLevels(&pebble.CheckLevelsStats{}); err != nil {
		report(fmt.Errorf("%s: levels do not agree: %w", s.opts.Dir, err))
	}
	return nil
}

// readTable calls read with a reader of a file that bypasses the cache.
func (s *Store) readTable(ctx context.Context, path string, read func(*sstable.Reader) error) error {
	f, err := openTable(s.fs, path)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	r, err := sstable.NewReader(ctx, readable, s.reading)
	if err != nil {
		return errors.Join(err, readable.Close())
	}
	return errors.Join(read(r), r.Close())
}
