package slicearchive

import (
	"context"
	"errors"
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/backup/place"
	"github.com/dejaq/fasti/server/service/slicearchive/shelf"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Claim lets t write to a folder of a place, and returns its path and the origin of t's files. view is the catalog of the caller's
// transaction, which goes on to store the place in t. Without takeOver, Claim refuses a folder that
// another table may still write.
func (s *Service) Claim(ctx context.Context, view *catalog.View, t *schema.Table, location string, takeOver bool) (folder, origin, warning string, _ error) {
	if v := s.Cluster.View(); v.Level() < cluster.LevelArchives {
		return "", "", "", sqlerr.New(sqlerr.FeatureNotSupported, "an archive is not supported %s", v.UntilLevelRises())
	}
	if err := s.DisownIfCopy(ctx); err != nil {
		return "", "", "", err
	}
	if err := s.CheckPlace(ctx, location); err != nil {
		return "", "", "", err
	}
	r, err := s.claim(ctx, view, t, location, takeOver)
	if _, isSQL := errors.AsType[*sqlerr.Error](err); err != nil && !isSQL && ctx.Err() == nil {
		err = errArchive(t, err)
	}
	if err != nil {
		return "", "", "", err
	}
	return r.path(), r.origin(t), s.WarnAboutPlace(location), nil
}

func (s *Service) claim(ctx context.Context, view *catalog.View, t *schema.Table, location string, takeOver bool) (*record, error) {
	p, err := place.Open(ctx, location, place.S3Options{})
	if err != nil {
		return nil, err
	}
	defer p.Close()
	fresh := &record{Token: newID(), Cluster: s.Cluster.View().ClusterID(), Table: t.ID, Place: location}
	names := labelOf(view, t, fresh)
	fresh.Folder = shelf.FolderOf(names.Database, names.Schema, names.Table)
	records, err := s.loadOwn(ctx)
	if err != nil {
		return nil, err
	}
	// A folder keeps its name when its table is renamed. A restored table has no record, but knows its folders.
	for _, known := range t.ArchiveFolders {
		if dir, name := path.Split(known); dir == strings.TrimRight(location, "/")+"/" && shelf.IsFolder(name) {
			fresh.Folder = name
		}
	}
	former := recordOf(records, t.ID, location)
	if former != nil {
		fresh.Folder = former.Folder
	}
	label, err := shelf.ReadLabel(ctx, p, fresh.Folder)
	hasLabel := err == nil
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	files, err := shelf.List(ctx, p, fresh.Folder)
	if err != nil {
		return nil, err
	}
	// holder is the record of the folder, if that is this cluster's.
	var holder *record
	if i := slices.IndexFunc(records, func(r *record) bool { return r.owns(label) }); i >= 0 {
		holder = records[i]
	}
	isFree := !hasLabel && len(files) == 0 || holder != nil && (holder.Table == t.ID || view.All().TableByID(holder.Table) == nil)
	if !isFree && !takeOver {
		return nil, sqlerr.New(sqlerr.ObjectInUse, "%s is the archive of another table or cluster", fresh.path()).
			WithHint("Choose another place. If this table replaces that one, pass take_over => true.")
	}
	if holder != nil {
		files = slices.DeleteFunc(files, func(f shelf.File) bool { return !holder.isFinal(f.Piece) })
	}
	if holder == nil || holder.Table != t.ID {
		if err := s.checkNotArchived(t, files); err != nil {
			return nil, err
		}
	}
	if former != nil && former != holder {
		if _, err := s.Store.Txn(ctx, etcd.Txn{Then: []etcd.Op{etcd.Delete(recordPrefix + former.Token)}}); err != nil {
			return nil, err
		}
	}
	if holder != nil {
		return holder, s.update(ctx, holder, func(r *record) error {
			r.Table, r.Place, r.Failure = t.ID, location, ""
			r.FinalFiles = len(slices.DeleteFunc(slices.Clone(files), func(f shelf.File) bool { return !r.isFinal(f.Piece) }))
			return nil
		})
	}
	fresh.FinalFiles = len(files)
	// The record comes first, because a label without one would need take_over at the next attempt.
	data, err := fresh.encode()
	if err == nil {
		_, err = s.Store.Txn(ctx, etcd.Txn{Then: []etcd.Op{etcd.Put(recordPrefix+fresh.Token, data)}})
	}
	if err != nil {
		return nil, err
	}
	return fresh, shelf.WriteLabel(ctx, p, fresh.Folder, names)
}

// checkNotArchived refuses a table with slices at times that the files of its predecessor have. A table from
// an older backup has such slices, and their rows would be archived twice.
func (s *Service) checkNotArchived(t *schema.Table, files []shelf.File) error {
	starts := s.liveStarts(t, s.Cluster.View().Slices(t, math.MinInt64, math.MaxInt64))
	for _, f := range slices.Backward(files) {
		i, _ := slices.BinarySearchFunc(starts, f.First, func(start, first int64) int {
			if unixMicros(t, t.SliceEnd(start)) <= first {
				return -1
			}
			return 1
		})
		if i < len(starts) && unixMicros(t, starts[i]) <= f.Last {
			return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "\"%s\" has slices at times that are archived already", t.Name).
				WithDetail("The archive has rows up to %s.", time.UnixMicro(min(f.Last, s.Clock().AddDate(1000, 0, 0).UnixMicro())).UTC().Format(time.RFC3339Nano)).
				WithHint("Choose another place, or drop those slices first: ALTER TABLE … RESET (archive), and then drop_chunks.")
		}
	}
	return nil
}

// unixMicros converts a time by which t counts its slices to µs since 1970.
func unixMicros(t *schema.Table, us int64) int64 {
	if t.TimeUnit != 0 {
		return us
	}
	return min(us, math.MaxInt64-vector.EpochUnixMicro) + vector.EpochUnixMicro
}

// Disown withdraws all claims, because they belong to the node of which this one is a copy.
func (s *Service) Disown(ctx context.Context) error {
	records, err := s.loadOwn(ctx)
	for _, r := range records {
		err = errors.Join(err, s.update(ctx, r, func(r *record) error {
			r.Cluster = ""
			return nil
		}))
	}
	return err
}
