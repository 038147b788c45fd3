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
	"time"

	"github.com/dejaq/fasti/kv/cluster/salvage"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/replication/wal"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/node/datadir"
)

// This file finds the damage in the directory of a single node, and corrects flipped bits. Only the
// checksum that was wrong confirms such a correction, so the report calls all that depends on one doubtful.

// single is the recovery of a node that runs alone.
type single struct {
	*plan
	target, staged *datadir.Dir
	self           *datadir.Identity
	view           *cluster.View
	// corrected has the files that were repaired in place, relative to the directory.
	corrected []string
	// hasGuessed says that a bit has been corrected.
	hasGuessed bool
	// needsRebuild says that rows or metadata are damaged, or that the log is beyond repair.
	needsRebuild bool
	holes        salvage.Holes
	// doubts are the holes that the store would have without its corrected bits, and doubtful the gaps, by table.
	doubts   salvage.Holes
	doubtful map[schema.TableID][]salvage.Gap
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
	case s.needsRebuild, s.hasGuessed:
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
	// The oracle's bound may be lost.
	s.lastTimestamp = schema.Timestamp(time.Now().UnixMilli()) << schema.LogicalBits
	for _, step := range []func(context.Context) error{s.readMetadata, s.mendLog, s.mendStore, s.compareStores} {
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
	read := func(source etcdserver.Source) (*etcd.Salvage, error) {
		found, err := etcdserver.ReadSalvageFrom(ctx, s.target.Sub("etcd"), source)
		if err == nil {
			err = s.useMetadata(found)
		}
		return found, err
	}
	usual, damage := read(etcdserver.DatabaseAndLog)
	// Only the first node of a cluster has logged its whole history.
	if logged, err := read(etcdserver.OnlyLog); err == nil && s.self.Node == 1 && (damage != nil || usual.Revision == logged.Revision) {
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
	if _, err := read(etcdserver.OnlyDatabase); err != nil {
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
	if err = cmp.Or(err, s.correct(flips, "the last writes of any table are doubtful")); err == nil {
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
	if err := s.correct(flips, "the list of the store's files is doubtful; run fasti check afterwards"); err != nil {
		return err
	}
	old, err := s.openDamaged(ctx, dir)
	if err != nil {
		return err
	}
	if len(old.Broken) == 0 {
		return old.Close()
	}
	// Even a corrected store is copied and rebuilt, so that no filter, index or columnar copy rests on a guess.
	s.needsRebuild = true
	if len(old.Flips) > 0 {
		if err := errors.Join(s.findDoubts(ctx, old, copied), s.correct(old.Flips, "the rows that depend on it are doubtful")); err != nil {
			return err
		}
		if old, err = s.openDamaged(ctx, dir); err != nil {
			return err
		}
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

// findDoubts finds the rows that depend on corrected bits, by recovering a scratch copy without those. It closes old.
func (s *single) findDoubts(ctx context.Context, old *store.Damaged, scratch string) error {
	data, err := s.openStore(scratch, nil)
	if err != nil {
		return errors.Join(err, old.Close())
	}
	if s.doubts, err = old.CopyTo(ctx, data); err == nil {
		s.doubtful, err = s.salvageTables(ctx, data, s.doubts, s.doubts)
	}
	return errors.Join(err, old.Close(), data.Close(), os.RemoveAll(scratch))
}

// compareStores finds the damage that no checksum shows: a store whose state does not fit the log.
func (s *single) compareStores(context.Context) (err error) {
	if s.needsRebuild {
		return nil // the rebuild makes them fit, and reports what that costs
	}
	overlay := store.Overlay(store.DiskFS())
	log, err := raftlog.OpenStore(raftlog.Options{Dir: s.staged.Sub("raft"), FS: overlay, Logger: s.Logger, OnFatal: s.OnFatal})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, log.Close()) }()
	data, err := s.openStore(s.staged.Sub("data"), overlay)
	if err != nil {
		return err
	}
	var misfits []error
	_, _, err = replica.Check(log, data, func(misfit error) { misfits = append(misfits, misfit) })
	for _, misfit := range misfits {
		// A rebuild would drop the files that the manifest has forgotten, and they may hold most of the rows.
		if errors.Is(misfit, replica.ErrDataBehindLog) {
			err = errors.Join(err, fmt.Errorf("cannot find all of the store's files: %w", misfit))
			break
		}
		s.say("DAMAGED: %v", misfit)
		s.needsRebuild = true
	}
	return errors.Join(err, data.Close())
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
// consequence tells the operator what a wrong guess would affect.
func (s *single) correct(flips []store.Flip, consequence string) error {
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
		s.say("DAMAGED: %s seems to have a flipped bit in byte %d. Its correction is a guess, so %s", name, f.Bit/8, consequence)
		if s.hasGuessed = true; !slices.Contains(s.corrected, name) {
			s.corrected = append(s.corrected, name)
		}
	}
	return nil
}
