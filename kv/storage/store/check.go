package store

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/dejaq/fasti/kv/base/admission"
)

// Check reads all tables of the store from its disk, whatever is cached, and calls report
// with each that is damaged. If none is, it verifies that the levels agree with each other.
// progress hears of each table that is read, and of the bytes of all.
func (s *Store) Check(ctx context.Context, progress func(read, all uint64), report func(error)) error {
	files, err := s.tableFiles()
	if err != nil {
		return err
	}
	var all, read uint64
	for _, f := range files {
		all += f.bytes
	}
	sound := true
	for path, f := range files {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := s.validateFile(ctx, path, nil); err != nil {
			sound = false
			report(damageAt(path, err))
		}
		read += f.bytes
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

// validateFile reads all blocks of a table or a blob file from the disk.
func (s *Store) validateFile(ctx context.Context, path string, fix corrector) error {
	if strings.HasSuffix(path, blobExtension) {
		return s.validateBlobFile(ctx, path, fix)
	}
	return s.readTable(ctx, path, fix, (*sstable.Reader).ValidateBlockChecksums)
}

// readTable calls read with a reader of a file that bypasses the cache.
func (s *Store) readTable(ctx context.Context, path string, fix corrector, read func(*sstable.Reader) error) error {
	f, err := openTable(s.fs, path, fix)
	if err != nil {
		return err
	}
	readable, err := sstable.NewSimpleReadable(pacedFile{f, func() { admission.TaskOf(ctx).Pace(ctx) }})
	if err != nil {
		return errors.Join(err, f.Close())
	}
	r, err := sstable.NewReader(ctx, readable, s.reading)
	if err != nil {
		return errors.Join(err, readable.Close())
	}
	return errors.Join(read(r), r.Close())
}

// pacedFile lets a job take turns while Pebble reads a whole file for it in one call.
type pacedFile struct {
	sstable.ReadableFile
	pace func()
}

// ReadAt implements io.ReaderAt.
func (f pacedFile) ReadAt(p []byte, offset int64) (int, error) {
	f.pace()
	return f.ReadableFile.ReadAt(p, offset)
}
