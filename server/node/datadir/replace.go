package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"
)

// This file replaces the content of a data directory atomically, for a recovery. The new content is
// built as a data directory of its own inside the old one. Renaming that folder is the commit
// point: before it the old content is intact, and after it the replacement can be repeated.
const (
	stagedFolder    = "recover.tmp"
	committedFolder = "recover.ready"
)

// StatisticsFolder has the statistics of the planner.
const StatisticsFolder = "statistics"

// KeepFolder creates a folder for files that a recovery replaces, and lets fill put them there. When it
// returns, they are durable.
func (d *Dir) KeepFolder(fill func(path string) error) (path string, err error) {
	if path, err = os.MkdirTemp(d.path, "damaged-"+time.Now().UTC().Format("20060102-")); err != nil {
		return "", err
	}
	return path, errors.Join(fill(path), syncTree(path), syncPath(d.path))
}

// Stage creates an empty data directory for the new content, and returns it locked. It discards
// what an interrupted recovery has staged.
func (d *Dir) Stage() (*Dir, error) {
	if err := d.DiscardStaged(); err != nil {
		return nil, err
	}
	return Open(d.Sub(stagedFolder))
}

// DiscardStaged deletes the directory of Stage, if there is one.
func (d *Dir) DiscardStaged() error { return os.RemoveAll(d.Sub(stagedFolder)) }

// CommitStaged makes the staged directory, which must be closed, the content of d.
func (d *Dir) CommitStaged() error {
	if err := errors.Join(syncTree(d.Sub(stagedFolder)), d.Upgrade()); err != nil {
		return err
	}
	if err := os.Rename(d.Sub(stagedFolder), d.Sub(committedFolder)); err != nil {
		return err
	}
	return d.FinishReplacement()
}

// IsBeingReplaced reports whether CommitStaged was interrupted. The directory then has a mixture of
// old and new content, which no node may use.
func (d *Dir) IsBeingReplaced() bool {
	_, err := os.Stat(d.Sub(committedFolder))
	return err == nil
}

// FinishReplacement completes an interrupted CommitStaged.
func (d *Dir) FinishReplacement() error {
	if err := syncPath(d.path); err != nil {
		return err
	}
	for _, name := range []string{"etcd", "raft", "data", identityFile} {
		replacement := filepath.Join(d.Sub(committedFolder), name)
		if _, err := os.Stat(replacement); errors.Is(err, os.ErrNotExist) {
			continue // it was moved before the interruption
		} else if err != nil {
			return err
		}
		// The identity is replaced by the rename alone, so that the directory always has one.
		if name != identityFile {
			if err := os.RemoveAll(d.Sub(name)); err != nil {
				return err
			}
		}
		if err := os.Rename(replacement, d.Sub(name)); err != nil {
			return err
		}
		if err := errors.Join(syncPath(d.path), syncPath(d.Sub(committedFolder))); err != nil {
			return err
		}
	}
	// The statistics describe the old content, whose table IDs may be given out again.
	if err := os.RemoveAll(d.Sub(StatisticsFolder)); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(d.Sub(committedFolder)), syncPath(d.path))
}

// syncTree makes all files and folders below root durable.
func syncTree(root string) error {
	return filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return syncPath(path)
	})
}

func syncPath(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
