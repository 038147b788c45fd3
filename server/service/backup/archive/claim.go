package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/dejaq/fasti/server/service/backup/place"
)

// This file is a backup's side of the protocol with Prune, which doc.go describes.

var errPruned = errors.New("a concurrent prune removed files of this backup, or the bucket archived them")

// survey finds out which files of the place a backup may use. No upload may be running.
func (u *uploader) survey(ctx context.Context) (err error) {
	// The order matters: if a list is gone before it is read, the listing shows all its deletions.
	if u.condemned, err = readCondemned(ctx, u.place); err != nil {
		return err
	}
	files, err := u.place.List(ctx, dataFolder)
	u.sizes = make(map[string]int64, len(files))
	u.archived = 0
	for name, info := range files {
		if info.IsArchived {
			u.archived++ // writing the file again makes it readable
		} else if !u.condemned[name] {
			u.sizes[name] = info.Size
		}
	}
	return err
}

// readCondemned returns the names of the data files that a prune may delete at any time.
func readCondemned(ctx context.Context, p place.Place) (map[string]bool, error) {
	lists, err := p.List(ctx, condemnedFolder)
	if err != nil {
		return nil, err
	}
	condemned := map[string]bool{}
	for id := range lists {
		if !validID.MatchString(id) {
			continue
		}
		data, err := readListed(ctx, p, condemnedFolder, id)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for name := range strings.FieldsSeq(string(data)) {
			condemned[name] = true
		}
	}
	return condemned, nil
}

// publish makes m a complete backup. It returns errPruned if m has lost files, or may lose some.
func (u *uploader) publish(ctx context.Context, m Manifest, note func(string)) error {
	if err := writeManifest(ctx, u.place, claimFolder, &m); err != nil {
		return err
	}
	// After other errors the claim stays, because a failed write of the manifest may still arrive.
	err := u.completeClaim(ctx, &m)
	if err == nil || errors.Is(err, errPruned) {
		if err := u.place.Delete(ctx, manifestName(claimFolder, m.ID)); err != nil {
			note(fmt.Sprintf("failed to delete a claim: %v", err))
		}
	}
	return err
}

func (u *uploader) completeClaim(ctx context.Context, m *Manifest) error {
	if err := u.survey(ctx); err != nil {
		return err
	}
	if !u.has(m.files()...) {
		return errPruned
	}
	m.Complete = true
	if err := writeManifest(ctx, u.place, completeFolder, m); err != nil {
		return err
	}
	claims, err := listIDs(ctx, u.place, claimFolder)
	if err != nil || slices.Contains(claims, m.ID) {
		return err
	}
	// The backup has stalled for so long that its claim has expired.
	if err := u.place.Delete(ctx, manifestName(completeFolder, m.ID)); err != nil {
		return err
	}
	return errPruned
}
