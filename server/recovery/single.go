package recovery

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dejaq/fasti/kv/raftlog"
	"github.com/dejaq/fasti/kv/salvage"
	"github.com/dejaq/fasti/kv/store"
	"github.com/dejaq/fasti/kv/wal"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/server/datadir"
)

// This file finds the damage in the directory of a single node, and corrects flipped bits.

// single is the recovery of a node that runs alone.
type single struct {
	*plan
	target, staged *datadir.Dir
	self           *datadir.Identity
	view           *cluster.View
	// corrected has the files that were repaired without a loss, relative to the directory.
	corrected []string
	// needsRebuild says that some damage is wider than a bit.
	needsRebuild bool
	holes        salvage.Holes
}

func recoverSingle(ctx context.Context, o *Options, target *datadir.Dir, self *datadir.Identity) (err error) {
	var report bytes.Buffer
	o.Out = io.MultiWriter(o.Out, &report)
	s := &single{plan: newPlan(o), target: target, self: self}
	defer func() { err = errors.Join(err, s.close(), target.DiscardStaged()) }()
	if s.staged, err = target.Stage(); err != nil {
		return err
	}
	if err := errors.Join(s.prepare(ctx), s.close(), s.staged.Close()); err != nil {
		return fmt.Errorf("the recovery failed, and %s is unchanged: %w", o.Data, err)
	}
	switch {
	case s.needsRebuild:
	case len(s.corrected) == 0:
		o.say("There is nothing to recover: %s holds a node that runs alone, and its files are intact. Start it with fasti start.", o.Data)
		return nil
	default:
		o.say("All damage can be corrected. No row is lost.")
	}
	if goesOn, err := o.ask(); !goesOn {
		return err
	}
	kept, err := target.KeepFolder(func(path string) error {
		return errors.Join(s.keepOriginals(path), os.WriteFile(filepath.Join(path, "REPORT"), report.Bytes(), 0o600))
	})
	if err != nil {
		return err
	}
	if err := target.CommitStaged(); err != nil {
		return fmt.Errorf("the recovery was interrupted; run it again: %w", err)
	}
	o.say("%s is recovered. Start it with fasti start. The damaged files and this report are in %s.", o.Data, kept)
	return nil
}

// prepare builds the recovered directory in s.staged.
func (s *single) prepare(ctx context.Context) error {
	if s.target.NeedsUpgrade() {
		return errors.New("the directory has the format of an earlier release; start it once with this one")
	}
	for _, step := range []func(context.Context) error{s.readMetadata, s.mendLog, s.mendStore} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if s.needsRebuild {
		return s.rebuildNode(ctx)
	}
	return nil
}

// keepOriginals puts the corrected files into a folder. After a loss it keeps the whole old directory,
// which can then be examined or recovered again.
func (s *single) keepOriginals(folder string) (err error) {
	names := s.corrected
	if s.needsRebuild {
		names = []string{"FASTI", "NODE", "etcd", "raft", "data"}
	}
	for _, name := range names {
		err = errors.Join(err, filepath.WalkDir(s.target.Sub(name), func(path string, e os.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return err
			}
			kept := filepath.Join(folder, name, strings.TrimPrefix(path, s.target.Sub(name)))
			if err := os.MkdirAll(filepath.Dir(kept), 0o700); err != nil || os.Link(path, kept) == nil {
				return err
			}
			return copyFile(path, kept)
		}))
	}
	return err
}

// readMetadata reads the metadata from those of its files that are intact. Its log has checksums and its database
// has none, so the log decides if they differ.
func (s *single) readMetadata(ctx context.Context) error {
	read := func(source etcd.Source) (*etcd.Salvage, error) {
		found, err := etcd.ReadSalvageFrom(ctx, s.target.Sub("etcd"), source)
		if err == nil {
			err = s.useMetadata(found)
		}
		return found, err
	}
	usual, damage := read(etcd.DatabaseAndLog)
	// Only the first node of a cluster has logged its whole history.
	if logged, err := read(etcd.OnlyLog); err == nil && s.self.Node == 1 && (damage != nil || usual.Revision == logged.Revision) {
		isSame := func(a, b etcd.KV) bool { return a.Key == b.Key && bytes.Equal(a.Value, b.Value) }
		if damage != nil || !slices.EqualFunc(usual.KVs, logged.KVs, isSame) {
			s.say("DAMAGED: the database in etcd; it is rebuilt from its log")
			s.needsRebuild = true
		}
		logged.Voters = []uint64{logged.Member}
		return nil
	}
	if damage == nil {
		return s.useMetadata(usual)
	}
	if _, err := read(etcd.OnlyDatabase); err != nil {
		return fmt.Errorf("the metadata is damaged, without which the rows cannot be read; restore a backup: %w", damage)
	}
	s.say("DAMAGED: the log in etcd (%v)\nIf the node crashed, the definitions that changed in its last second may be lost.", damage)
	s.needsRebuild = true
	return nil
}

func (s *single) useMetadata(found *etcd.Salvage) (err error) {
	s.mended = found
	if s.view, err = cluster.SalvagedView(found); err == nil {
		s.catalog, err = catalog.SalvagedView(found)
	}
	return err
}

// mendLog stages the Raft log, or none if it is beyond repair.
func (s *single) mendLog(context.Context) error {
	dir := s.staged.Sub("raft")
	if err := cloneStore(s.target.Sub("raft"), dir); err != nil {
		return err
	}
	flips, err := wal.FindFlips(store.DiskFS(), dir)
	if err = cmp.Or(err, s.correct(flips)); err == nil {
		var log *raftlog.Store
		if log, err = raftlog.OpenStore(raftlog.Options{Dir: dir, Logger: s.Logger}); err == nil {
			return log.Close()
		}
	}
	if store.Damage(err) == nil {
		return err
	}
	s.reportBroken(store.Damage(err))
	return os.RemoveAll(dir)
}

// mendStore stages the data store. If a file is broken, that is a new store with all readable keys.
func (s *single) mendStore(ctx context.Context) error {
	dir, copied := s.staged.Sub("data"), s.staged.Sub("copied")
	if err := cloneStore(s.target.Sub("data"), dir); err != nil {
		return err
	}
	flips, err := store.ManifestFlips(store.DiskFS(), dir)
	if err != nil {
		return fmt.Errorf("cannot read the list of the store's files; restore a backup: %w", err)
	}
	if err := s.correct(flips); err != nil {
		return err
	}
	old, err := s.openDamaged(ctx, dir)
	if err != nil {
		return err
	}
	if err := s.correct(old.Flips); err != nil || len(old.Broken) == 0 {
		return errors.Join(err, old.Close())
	}
	for _, d := range old.Broken {
		s.reportBroken(d)
	}
	s.say("copying all that is readable")
	data, err := s.openStore(copied, nil)
	if err != nil {
		return errors.Join(err, old.Close())
	}
	s.holes, err = old.CopyTo(ctx, data)
	return errors.Join(err, old.Close(), data.Close(), os.RemoveAll(dir), os.Rename(copied, dir))
}

// openDamaged opens the staged store. Its options file has no checksum, but every start writes a new one,
// so a store that does not open is tried without it.
func (s *single) openDamaged(ctx context.Context, dir string) (*store.Damaged, error) {
	options := store.Options{Dir: dir, Cache: s.cache, OnFatal: s.OnFatal}
	old, failure := store.OpenDamaged(ctx, options)
	if failure == nil {
		return old, nil
	}
	names, err := fs.Glob(os.DirFS(s.staged.Path()), "data/OPTIONS-*")
	for _, name := range names {
		err = errors.Join(err, os.Remove(s.staged.Sub(name)))
	}
	if err != nil {
		return nil, err
	}
	if old, err = store.OpenDamaged(ctx, options); err == nil {
		s.say("DAMAGED: %s, which is written again", strings.Join(names, ", "))
		s.corrected = append(s.corrected, names...)
	}
	return old, err
}

// nameOf returns the name of a staged file within the data directory.
func nameOf(path string) string {
	return filepath.Join(filepath.Base(filepath.Dir(path)), filepath.Base(path))
}

func (s *single) reportBroken(d *store.DamageError) {
	shown := *d
	shown.Path, s.needsRebuild = nameOf(d.Path), true
	s.say("DAMAGED: %v", &shown)
}

// correct inverts bits in staged files. It replaces those files, because they may be links to the originals.
func (s *single) correct(flips []store.Flip) error {
	for _, f := range flips {
		content, err := os.ReadFile(f.Path)
		if err != nil {
			return err
		}
		store.FlipBit(content, int(f.Bit))
		if err := os.Remove(f.Path); err != nil {
			return err
		}
		if err := os.WriteFile(f.Path, content, 0o600); err != nil {
			return err
		}
		name := nameOf(f.Path)
		if s.say("DAMAGED: %s has a flipped bit in byte %d, which its checksum corrects", name, f.Bit/8); !slices.Contains(s.corrected, name) {
			s.corrected = append(s.corrected, name)
		}
	}
	return nil
}
