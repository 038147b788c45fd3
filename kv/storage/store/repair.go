package store

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/meta/schema"
)

// This file finds damaged files and the groups in them, so that a cluster can replace those groups.

// GroupRange is the groups from First to Last, inclusive.
type GroupRange struct{ First, Last schema.GroupID }

// Contains reports whether a group is in the range.
func (r GroupRange) Contains(id schema.GroupID) bool { return r.First <= id && id <= r.Last }

// tableFile is a file that the store uses.
type tableFile struct {
	groups GroupRange
	bytes  uint64
	number uint64
}

// tableFiles returns the store's tables and blob files by their paths.
func (s *Store) tableFiles() (map[string]tableFile, error) {
	levels, err := s.db.SSTables()
	blobs, blobErr := s.blobFiles()
	files := map[string]tableFile{}
	// A file has several users if an excision has split it into tables, or if it is a blob file.
	use := func(number uint64, extension string, groups GroupRange, bytes func(before uint64) uint64) {
		path := s.fs.PathJoin(s.opts.Dir, fmt.Sprintf("%06d%s", number, extension))
		f, seen := files[path]
		if seen {
			groups = GroupRange{min(groups.First, f.groups.First), max(groups.Last, f.groups.Last)}
		}
		files[path] = tableFile{groups, bytes(f.bytes), number}
	}
	for _, t := range slices.Concat(levels...) {
		groups := GroupRange{groupOfBound(t.Smallest.UserKey), groupOfBound(t.Largest.UserKey)}
		use(uint64(t.BackingSSTNum), ".sst", groups, func(before uint64) uint64 { return before + t.Size })
	}
	for _, f := range blobs {
		for _, u := range f.users {
			groups := GroupRange{groupOfBound(u.keys.first), groupOfBound(u.keys.last)}
			use(f.number, blobExtension, groups, func(uint64) uint64 { return f.bytes })
		}
	}
	return files, errors.Join(err, blobErr)
}

// groupOfBound returns the group of a file's bound, which may be shorter than a key.
func groupOfBound(key []byte) schema.GroupID {
	var id [4]byte
	copy(id[:], key)
	return schema.GroupID(binary.BigEndian.Uint32(id[:]))
}

// noteDamage records a damaged file, and logs it the first time.
func (s *Store) noteDamage(d *DamageError) {
	if _, known := s.damaged.LoadOrStore(d.Path, d); !known && s.opts.Logger != nil {
		s.opts.Logger.Error("found a corrupt file; unless other nodes have copies to repair it from, stop the node and run fasti recover",
			slog.String("store", "data"), slog.Any("error", d))
	}
}

// DamagedGroups returns the groups that each damaged file may have keys of. It also forgets the damaged
// files that the store no longer uses.
func (s *Store) DamagedGroups() (ranges []GroupRange) {
	damaged := s.Damaged()
	if len(damaged) == 0 {
		return nil
	}
	files, err := s.tableFiles()
	for _, d := range damaged {
		if f, used := files[d.Path]; used {
			ranges = append(ranges, f.groups)
		} else if err == nil {
			s.damaged.Delete(d.Path)
		}
	}
	return ranges
}

// Verify reads the files of some groups from the disk, whatever is cached, while the store is in use.
// Those with wrong checksums appear in Damaged.
func (s *Store) Verify(ctx context.Context, groups GroupRange) error {
	files, failed := s.tableFiles()
	for path, f := range files {
		if f.groups.Last < groups.First || f.groups.First > groups.Last || ctx.Err() != nil {
			continue
		}
		failed = cmp.Or(failed, s.verifyFile(ctx, path))
	}
	return cmp.Or(failed, ctx.Err())
}

// verifyFile records a file as damaged if its checksums are wrong. It returns only other failures.
func (s *Store) verifyFile(ctx context.Context, path string) error {
	switch err := s.validateFile(ctx, path, nil); {
	case pebble.IsCorruptionError(err):
		s.noteDamage(damageAt(path, err))
	case !errors.Is(err, os.ErrNotExist): // else a compaction has read and replaced it
		return err
	}
	return nil
}

// Scrub is Verify for all files. It begins after the file with the given number and wraps around, so
// that an interrupted pass can be resumed. It calls done after each file.
func (s *Store) Scrub(ctx context.Context, after uint64, done func(number, bytes uint64)) error {
	files, failed := s.tableFiles()
	// The unsigned difference wraps around too.
	byTurn := func(a, b string) int { return cmp.Compare(files[a].number-after-1, files[b].number-after-1) }
	for _, path := range slices.SortedFunc(maps.Keys(files), byTurn) {
		if failed = cmp.Or(failed, s.verifyFile(ctx, path)); admission.Pace(ctx) != nil {
			return ctx.Err()
		}
		done(files[path].number, files[path].bytes)
	}
	return failed
}

// ClearGroups is Clear for whole groups. It removes the files within the range without reading them,
// whereas clearing one group at a time would have to find that group's bounds in a damaged file.
func (s *Store) ClearGroups(groups GroupRange) error {
	if err := s.usable(); err != nil {
		return err
	}
	start := func(id schema.GroupID) []byte { return append(binary.BigEndian.AppendUint32(nil, uint32(id)), 0) }
	err := s.replaceGroups(groups, func() error {
		return s.excise(context.Background(), pebble.KeyRange{Start: start(groups.First), End: start(groups.Last + 1)})
	})
	if err != nil {
		return err
	}
	return s.Flush()
}
