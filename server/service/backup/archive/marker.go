package archive

import (
	"context"
	"errors"
	"io/fs"

	"github.com/dejaq/fasti/server/service/backup/place"
)

// markerFolder has an empty file for each cluster that has scheduled backups into the place. A path without it is
// not that place, but for example a mount point whose storage is missing.
const markerFolder = "scheduled"

// Mark records that a cluster backs up into a place.
func Mark(ctx context.Context, p place.Place, cluster string) error {
	return p.Put(ctx, markerFolder+"/"+cluster, []byte("\n"))
}

func tokenName(cluster string) string { return markerFolder + "/" + cluster + ".token" }

// LeaveToken stores a text by which a cluster tells its own runs from those of a copy with the same ID.
func LeaveToken(ctx context.Context, p place.Place, cluster, token string) error {
	return p.Put(ctx, tokenName(cluster), []byte(token))
}

// LastToken returns the text that LeaveToken has stored, or "".
func LastToken(ctx context.Context, p place.Place, cluster string) (string, error) {
	const maxTokenBytes = 1024
	token, err := p.Get(ctx, tokenName(cluster), maxTokenBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	return string(token), err
}

// CheckMarked fails unless Mark was called for the place. An earlier release has left only its backups.
func CheckMarked(ctx context.Context, p place.Place, cluster string) error {
	markers, err := p.List(ctx, markerFolder)
	if _, isMarked := markers[cluster]; isMarked || err != nil {
		return err
	}
	if ids, err := listIDs(ctx, p, completeFolder); len(ids) > 0 || err != nil {
		return err
	}
	return errors.New("the directory is not the one that was scheduled; mount its storage on this node, or call fasti.schedule_backups again")
}
