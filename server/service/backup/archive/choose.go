package archive

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/server/service/backup/place"
)

// Selection says which backup of a place the user means. Its zero value is the latest one.
type Selection struct {
	// ID and Cluster are the beginnings of the IDs of the backup and of its cluster.
	ID, Cluster string
	// At, unless zero, excludes the backups whose snapshots are later.
	At time.Time
}

// Choice is the result of Choose.
type Choice struct {
	*Manifest
	// rivals describes the latest backup of each cluster that fits the Selection, newest first.
	rivals []string
}

// Ambiguity returns an error if backups of several clusters fit the Selection. The latest one may
// then be that of a test cluster, or that of the empty node which is to replace the lost one.
func (c Choice) Ambiguity() error {
	if len(c.rivals) < 2 {
		return nil
	}
	return fmt.Errorf("the place has backups of %d clusters; choose with --cluster or --backup. Their latest ones are:\n  %s",
		len(c.rivals), strings.Join(c.rivals, "\n  "))
}

// Choose returns the latest complete backup that fits a Selection. It never falls back to an earlier
// backup if a later one is damaged, because the user would not expect old data.
func Choose(ctx context.Context, p place.Place, s Selection) (Choice, error) {
	ids, err := s.matchingIDs(ctx, p, completeFolder)
	if err != nil {
		return Choice{}, err
	}
	if len(ids) > 1 && s.ID != "" {
		return Choice{}, fmt.Errorf("the IDs of %d backups begin with %q; --list shows them", len(ids), s.ID)
	}
	var choice Choice
	seen := map[string]bool{}
	for _, id := range slices.Backward(ids) {
		m, err := readManifest(ctx, p, completeFolder, id)
		switch isLater := !s.At.IsZero() && id[:len(idTimeLayout)] > s.At.UTC().Format(idTimeLayout); {
		case isLater && (isUnusable(err) || err == nil && m.Time.After(s.At)):
			continue // an ID is later than the time of its backup if the clock has been set back
		case err == nil:
		case choice.Manifest != nil && isUnusable(err):
			continue // an older backup that nobody can restore is no rival
		default:
			return Choice{}, err
		}
		if seen[m.Cluster] || !strings.HasPrefix(m.Cluster, s.Cluster) {
			continue
		}
		if seen[m.Cluster] = true; choice.Manifest == nil {
			choice.Manifest = m
		}
		choice.rivals = append(choice.rivals, fmt.Sprintf("cluster %.8s: backup %s (tables: %d, rows: %d)", m.Cluster, m.ID, len(m.Tables), m.Rows()))
		if m.Cluster == s.Cluster {
			break
		}
	}
	if choice.Manifest == nil {
		return Choice{}, s.explainAbsence(ctx, p)
	}
	return choice, nil
}

func (s Selection) matchingIDs(ctx context.Context, p place.Place, folder string) ([]string, error) {
	ids, err := listIDs(ctx, p, folder)
	return slices.DeleteFunc(ids, func(id string) bool { return !strings.HasPrefix(id, s.ID) }), err
}

// isUnusable reports whether readManifest has failed because of that one manifest.
func isUnusable(err error) bool {
	return errors.Is(err, errBadManifest) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, place.ErrArchived)
}

func (s Selection) explainAbsence(ctx context.Context, p place.Place) error {
	switch ids, err := s.matchingIDs(ctx, p, partialFolder); {
	case err != nil:
		return err
	case !s.At.IsZero():
		return fmt.Errorf("there is no such complete backup at or before %s; --list shows the backups", s.At.UTC().Format(time.RFC3339Nano))
	case s.Cluster != "":
		return fmt.Errorf("there is no such complete backup of a cluster %q; --list shows the backups", s.Cluster)
	case len(ids) > 0:
		return fmt.Errorf("backup %s is incomplete; run fasti backup again to resume it", ids[len(ids)-1])
	case s.ID != "":
		return fmt.Errorf("there is no backup %q; --list shows the backups", s.ID)
	}
	return errors.New("there is no backup in this place")
}

// HasBackups reports whether a place has a complete backup.
func HasBackups(ctx context.Context, p place.Place) (bool, error) {
	ids, err := listIDs(ctx, p, completeFolder)
	return len(ids) > 0, err
}
