package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/backup/place"
)

const (
	day = 24 * time.Hour
	// orphanLifetime is how long a file stays that no manifest lists. It may belong to a running
	// backup, which would have to copy it again.
	orphanLifetime = day
	// partialLifetime is how long an interrupted backup can be resumed.
	partialLifetime = 7 * day
	// A prune acts on its list of condemned files for at most sweepTimeout. Other prunes remove the
	// list after condemnedLifetime. The difference is the tolerance for wrong clocks.
	sweepTimeout      = day
	condemnedLifetime = 30 * day
	// maxCondemned bounds the files in one list.
	maxCondemned = 100_000
)

// PruneOptions say which backups to remove.
type PruneOptions struct {
	// Before is the time of the oldest snapshot that must stay.
	Before time.Time
	// ThinBefore, unless zero, is the time before which only the last good backup of each day in UTC
	// must stay.
	ThinBefore time.Time
	// Cluster, unless "", is the only cluster whose backups are removed.
	Cluster string
	// DryRun only reports what would be removed.
	DryRun bool
	Clock  func() time.Time
}

// Pruned describes what a prune has removed. After an error, it may have removed more.
type Pruned struct {
	// Removed has the IDs of complete backups, oldest first. Kept counts the others.
	Removed []string
	Kept    int
	Bytes   int64
	// KeepsVersions says that Bytes are not free yet, because the bucket keeps what is deleted.
	KeepsVersions bool
}

// VersionsWarning explains Pruned.KeepsVersions to the user.
const VersionsWarning = "the bucket keeps versions of deleted files, so a prune frees no space by itself; " +
	"add a lifecycle rule that expires noncurrent versions"

// pruner is the state of one prune.
type pruner struct {
	PruneOptions
	*downloader
	result Pruned
	files  map[string]place.Info
	// needed has the data files of the manifests that stay, and released those of expired backups.
	needed, released map[string]bool
	// kept has the names of the manifests whose files are in needed.
	kept    map[string]bool
	expired []manifestRef
	// good has the backups that are known to be good, among them all that no other supersedes.
	good []goodBackup
	// newest has the first of those for each cluster, and nearest the oldest complete backup that stays so far.
	newest, nearest map[string]*Manifest
	// intact has the files whose checksums have been verified.
	intact map[File]bool
	// damage says why the first expired backup stays.
	damage error
	// unexamined has the IDs of the complete backups that stay and are not known to be good, newest
	// first. Examining one plans its restore, so that waits until it could replace another.
	unexamined map[clusterDay][]string
}

// clusterDay identifies the backups that thinning reduces to one.
type clusterDay struct{ cluster, day string }

// dayOf returns the day of a backup in UTC.
func dayOf(m *Manifest) string { return m.Time.UTC().Format(time.DateOnly) }

type goodBackup struct {
	cluster, id, day string
	skipped          []schema.TableID
}

type manifestRef struct{ folder, id string }

// Prune removes old backups and the files that only they need. It never removes a cluster's latest
// good backup. It may run concurrently with backups and other prunes, and may be killed at any time.
func Prune(ctx context.Context, from place.Place, o PruneOptions) (Pruned, error) {
	d, err := newDownloader(from)
	if err != nil {
		return Pruned{}, err
	}
	defer d.close()
	p := &pruner{
		PruneOptions: o, downloader: d, needed: map[string]bool{}, released: map[string]bool{}, kept: map[string]bool{},
		unexamined: map[clusterDay][]string{}, newest: map[string]*Manifest{}, nearest: map[string]*Manifest{}, intact: map[File]bool{},
	}
	if err := p.plan(ctx); err != nil {
		return Pruned{}, fmt.Errorf("nothing was pruned: %w", err)
	}
	if o.DryRun {
		p.place = unchangedPlace{from}
	}
	err = p.remove(ctx)
	p.result.KeepsVersions = err == nil && p.result.Bytes > 0 && from.KeepsVersions(ctx)
	return p.result, cmp.Or(err, p.damage)
}

// unchangedPlace ignores all changes.
type unchangedPlace struct{ place.Place }

func (unchangedPlace) Put(context.Context, string, []byte) error     { return nil }
func (unchangedPlace) Delete(context.Context, string) error          { return nil }
func (unchangedPlace) Tidy(context.Context, string, time.Time) error { return nil }

// plan decides for each manifest whether it stays.
func (p *pruner) plan(ctx context.Context) error {
	// A mistyped path or a half-copied place must not lose its files as orphans.
	ids, err := listIDs(ctx, p.place, completeFolder)
	if len(ids) == 0 {
		return cmp.Or(err, errors.New("there is no complete backup in this place"))
	}
	if p.files, err = p.place.List(ctx, dataFolder); err != nil {
		return err
	}
	return p.visit(ctx, func(folder string, m *Manifest) {
		if p.hasExpired(ctx, folder, m) && (folder != completeFolder || p.isReplaced(ctx, m)) {
			p.expire(folder, m)
			return
		}
		p.keep(folder, m)
		if folder == completeFolder {
			p.result.Kept++
			p.nearest[m.Cluster] = m
			if key := (clusterDay{m.Cluster, dayOf(m)}); p.isSuperseded(m, "") {
				p.unexamined[key] = append(p.unexamined[key], m.ID)
			} else {
				p.recordIfGood(ctx, m)
			}
		}
	}, completeFolder, claimFolder, partialFolder)
}

// visit calls f for the manifests that are not kept yet, folder by folder and newest first.
func (p *pruner) visit(ctx context.Context, f func(folder string, m *Manifest), folders ...string) error {
	for _, folder := range folders {
		ids, err := listIDs(ctx, p.place, folder)
		if err != nil {
			return err
		}
		for _, id := range slices.Backward(ids) {
			if p.kept[manifestName(folder, id)] {
				continue
			}
			// An unreadable manifest stops the prune, because it may need any file.
			if m, err := readManifest(ctx, p.place, folder, id); err == nil {
				f(folder, m)
			} else if !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

func (p *pruner) hasExpired(ctx context.Context, folder string, m *Manifest) bool {
	switch {
	case p.Cluster != "" && m.Cluster != p.Cluster:
		return false
	case folder == partialFolder:
		return p.Clock().Sub(m.Time) > partialLifetime
	}
	return m.Time.Before(p.Before) && p.isSuperseded(m, "") || m.Time.Before(p.ThinBefore) && p.isSupersededOnItsDay(ctx, m)
}

// isReplaced reports whether a later backup that stays has no damage that m lacks, so that m cannot be the last
// undamaged one. Only the files that m does not share need to be read, and the next backup has the fewest of those.
func (p *pruner) isReplaced(ctx context.Context, m *Manifest) bool {
	shared := map[File]bool{}
	for _, f := range m.files() {
		shared[f] = true
	}
	candidates := []*Manifest{p.newest[m.Cluster]}
	if next := p.nearest[m.Cluster]; next != nil && next != candidates[0] && len(next.skipped()) == 0 {
		candidates = slices.Insert(candidates, 0, next)
	}
	var failure error
	for _, later := range candidates {
		files := slices.DeleteFunc(later.files(), func(f File) bool { return shared[f] || p.intact[f] })
		if err := p.check(ctx, files, func(int64) {}); err != nil {
			if _, gone := readManifest(ctx, p.place, completeFolder, later.ID); errors.Is(gone, fs.ErrNotExist) {
				continue // another prune has removed it
			}
			failure = fmt.Errorf("backup %s stays, because the later backup %s cannot be read; take one with --full: %w", m.ID, later.ID, err)
			continue
		}
		for _, f := range files {
			p.intact[f] = true
		}
		return true
	}
	p.damage = cmp.Or(p.damage, failure)
	return false
}

// isSupersededOnItsDay reports whether a later good backup of the same day can take the place of m.
func (p *pruner) isSupersededOnItsDay(ctx context.Context, m *Manifest) bool {
	key := clusterDay{m.Cluster, dayOf(m)}
	for !p.isSuperseded(m, key.day) {
		ids := p.unexamined[key]
		if len(ids) == 0 {
			return false
		}
		p.unexamined[key] = ids[1:]
		// A backup whose manifest cannot be read again replaces no other.
		if later, err := readManifest(ctx, p.place, completeFolder, ids[0]); err == nil {
			p.recordIfGood(ctx, later)
		}
	}
	return true
}

// isSuperseded reports whether a later good backup, of some day unless that is "", can take the place of m.
func (p *pruner) isSuperseded(m *Manifest, day string) bool {
	skipped := m.skipped()
	hasRows := func(id schema.TableID) bool { return !slices.Contains(skipped, id) }
	return slices.ContainsFunc(p.good, func(g goodBackup) bool {
		return g.cluster == m.Cluster && g.id > m.ID && (day == "" || g.day == day) && !slices.ContainsFunc(g.skipped, hasRows)
	})
}

// recordIfGood lets m supersede earlier backups if it has all its files and its restore can be planned.
func (p *pruner) recordIfGood(ctx context.Context, m *Manifest) {
	isUnreadable := func(f File) bool {
		info := p.files[f.baseName()]
		return info.Size != f.Size || info.IsArchived
	}
	if slices.ContainsFunc(m.files(), isUnreadable) {
		return
	}
	var catalog limitedBuffer
	if p.copy(ctx, &catalog, m.Catalog, func(int64) {}) != nil || rehearse(m, catalog.data, func(string) {}) != nil {
		return
	}
	p.good = append(p.good, goodBackup{m.Cluster, m.ID, dayOf(m), m.skipped()})
	p.newest[m.Cluster] = cmp.Or(p.newest[m.Cluster], m)
}

func (p *pruner) keep(folder string, m *Manifest) {
	p.kept[manifestName(folder, m.ID)] = true
	for _, f := range m.files() {
		p.needed[f.baseName()] = true
	}
}

func (p *pruner) expire(folder string, m *Manifest) {
	p.expired = append(p.expired, manifestRef{folder, m.ID})
	for _, f := range m.files() {
		p.released[f.baseName()] = true
	}
}

// remove deletes the manifests before their files, so that an interruption leaves no damaged backup.
func (p *pruner) remove(ctx context.Context) error {
	for _, m := range slices.Backward(p.expired) {
		if err := p.place.Delete(ctx, manifestName(m.folder, m.id)); err != nil {
			return err
		}
		if m.folder == completeFolder {
			p.result.Removed = append(p.result.Removed, m.id)
		}
	}
	var unused []string
	for name, info := range p.files {
		sum, isData := strings.CutSuffix(name, dataSuffix)
		if isData && validChecksum.MatchString(sum) && !p.needed[name] && (p.released[name] || p.Clock().Sub(info.Modified) > orphanLifetime) {
			unused = append(unused, name)
		}
	}
	for names := range slices.Chunk(unused, maxCondemned) {
		if err := p.sweep(ctx, names); err != nil {
			return err
		}
	}
	return p.removeLeftovers(ctx)
}

// sweep deletes data files, except for those that a backup has claimed since the plan.
func (p *pruner) sweep(ctx context.Context, names []string) error {
	began := p.Clock().Round(0) // the monotonic clock stands still while a machine is suspended
	list := condemnedFolder + "/" + newID(began)
	if err := p.place.Put(ctx, list, []byte(strings.Join(names, "\n"))); err != nil {
		return err
	}
	// The order matters: a backup deletes its claim after it has written its manifest.
	if !p.DryRun {
		if err := p.visit(ctx, p.keep, claimFolder, completeFolder); err != nil {
			return err
		}
	}
	group, deleting := errgroup.WithContext(ctx)
	group.SetLimit(transfers)
	var size int64
	for _, name := range names {
		if p.needed[name] {
			continue
		}
		size += p.files[name].Size
		group.Go(func() error {
			if p.Clock().Sub(began) > sweepTimeout {
				return errors.New("the prune has taken more than a day; run it again")
			}
			return p.place.Delete(deleting, dataFolder+"/"+name)
		})
	}
	if err := group.Wait(); err != nil {
		return err // the list stays, because a failed deletion may still arrive
	}
	p.result.Bytes += size
	return p.place.Delete(ctx, list)
}

// removeLeftovers deletes the lists and the temporary files of processes that were killed long ago.
func (p *pruner) removeLeftovers(ctx context.Context) error {
	lists, err := p.place.List(ctx, condemnedFolder)
	for id, info := range lists {
		if err == nil && validID.MatchString(id) && p.Clock().Sub(info.Modified) > condemnedLifetime {
			err = p.place.Delete(ctx, condemnedFolder+"/"+id)
		}
	}
	for _, folder := range []string{dataFolder, completeFolder, partialFolder, claimFolder, condemnedFolder} {
		if err == nil {
			err = p.place.Tidy(ctx, folder, p.Clock().Add(-orphanLifetime))
		}
	}
	return err
}

// CheckAccess checks that a place allows everything that backups and prunes do.
func CheckAccess(ctx context.Context, p place.Place) error {
	// An empty list has no effect, and is pruned if it stays behind.
	id := newID(time.Now())
	name := condemnedFolder + "/" + id
	if err := p.Put(ctx, name, []byte("\n")); err != nil {
		return err
	}
	lists, err := p.List(ctx, condemnedFolder)
	if _, isListed := lists[id]; err == nil && !isListed {
		err = errors.New("the place does not list a file that was just written to it; " +
			"if its prefix contains //, /./ or /../, write it without those, because some S3 services store such a file under another name")
	}
	if err == nil {
		_, err = readCondemned(ctx, p)
	}
	return errors.Join(err, p.Delete(ctx, name))
}
