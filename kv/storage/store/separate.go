package store

import (
	"context"
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/blob"
	"github.com/cockroachdb/pebble/v2/sstable/block"
	"github.com/cockroachdb/pebble/v2/sstable/colblk"
)

// Compactions rewrite a row about ten times if the keys are scattered, and for wide rows that dominates the
// cost of writing. So the tables that are busy with wide rows have those values in blob files, which compactions only
// refer to. Other values stay with their keys: pages die soon, and parts and segments are seldom rewritten.

const (
	// wideRow is the size from which a row's value is separated.
	wideRow = 1 << 10
	// blobDepth is how many blob files may have the values of one range of keys before a compaction merges them.
	// A scan of that range reads from all of them in turn.
	blobDepth     = 64
	blobExtension = ".blob"
)

// AllowBlobFiles lets the store separate values. Releases below level 13 neither check nor repair such files,
// so call it only once none of them can open the store again.
func (s *Store) AllowBlobFiles() { s.maySeparate.Store(true) }

// valueStorage says whether the file that begins with a key may have its values separated.
func (s *Store) valueStorage(start []byte) pebble.ValueStoragePolicy {
	if isRowKey(start) && s.long.has(tablePrefix(start)) && s.maySeparate.Load() {
		return pebble.ValueStorageDefault
	}
	return pebble.ValueStorageLowReadLatency
}

func isRowKey(key []byte) bool { return len(key) > tablePrefixLen && key[kindOffset] == kindRow }

// blobFile describes a blob file.
type blobFile struct {
	number, bytes uint64
	// garbage is the share of its values that no table refers to.
	garbage float64
	users   []blobUser
}

// blobUser is a table that refers to a blob file.
type blobUser struct {
	number uint64
	keys   fileRange
}

// blobFiles returns the blob files by their IDs.
func (s *Store) blobFiles() (map[uint64]*blobFile, error) {
	for {
		// Only Pebble's list of files has them. An iterator keeps that list from being freed while it is read.
		version := s.db.DebugCurrentVersion()
		it, err := s.db.NewIter(nil)
		if err != nil {
			return nil, err
		}
		var files map[uint64]*blobFile
		if version == s.db.DebugCurrentVersion() {
			files = map[uint64]*blobFile{}
			valueBytes := map[uint64]float64{}
			for f := range version.BlobFiles.All() {
				files[uint64(f.FileID)] = &blobFile{number: uint64(f.Physical.FileNum), bytes: f.Physical.Size, garbage: 1}
				valueBytes[uint64(f.FileID)] = float64(f.Physical.ValueSize)
			}
			for level := range version.Levels {
				for t := range version.Levels[level].All() {
					for _, ref := range t.BlobReferences {
						f := files[uint64(ref.FileID)]
						f.garbage -= float64(ref.ValueSize) / valueBytes[uint64(ref.FileID)]
						f.users = append(f.users, blobUser{uint64(t.TableNum), fileRange{t.Smallest().UserKey, t.Largest().UserKey}})
					}
				}
			}
		}
		if err := it.Close(); files != nil || err != nil {
			return files, err
		}
	}
}

// openBlobFile returns a reader that bypasses the cache. It has checked the file's footer.
func (s *Store) openBlobFile(ctx context.Context, path string, fix corrector) (*blob.FileReader, error) {
	f, err := openTable(s.fs, path, fix)
	if err != nil {
		return nil, err
	}
	readable, err := sstable.NewSimpleReadable(f)
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	r, err := blob.NewFileReader(ctx, readable, blob.FileReaderOptions{})
	if err != nil {
		return nil, errors.Join(err, readable.Close())
	}
	return r, nil
}

// validateBlobFile reads all blocks of a blob file from the disk, which checks their checksums.
func (s *Store) validateBlobFile(ctx context.Context, path string, fix corrector) (err error) {
	r, err := s.openBlobFile(ctx, path, fix)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	index, err := r.ReadIndexBlock(ctx, block.NoReadEnv, nil)
	if err != nil {
		return err
	}
	defer index.Release()
	// Pebble exports no way to list the blocks. Its index has a count of 4 bytes, a column that does not
	// matter here, and a column with the offsets at which the blocks begin and the last one ends.
	const headerLen, offsetColumn = 4, 1
	var columns colblk.BlockDecoder
	columns.Init(index.BlockData(), headerLen)
	offsets := colblk.DecodeColumn(&columns, offsetColumn, columns.Rows()+1, colblk.DataTypeUint, colblk.DecodeUnsafeUints)
	for i := range columns.Rows() {
		values, err := r.ReadValueBlock(ctx, block.NoReadEnv, nil, block.Handle{Offset: offsets.At(i), Length: offsets.At(i+1) - offsets.At(i) - trailerLen})
		if err != nil {
			return err
		}
		values.Release()
	}
	return nil
}
