package slicearchive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/service/slicearchive/shelf"
)

const (
	// Files are kept in memory. Those of all workers together get this fraction of the memory for statements.
	fileShare = 16
	// A file ends at maxFileBytes. There are only so many workers that each has room for minFileBytes.
	minFileBytes, maxFileBytes = 8 << 20, 32 << 20
	maxWorkers                 = 8
	// A Prepare gets a further worker for each rowsPerWorker that it has read. A small piece thus has one file.
	rowsPerWorker = 128 << 10
	// pieceTime is how long a piece takes further slices. It bounds the work that a crash or a late
	// row wastes, and how long a snapshot holds up garbage collection.
	pieceTime = 30 * time.Second
)

// writePiece archives the first of some slices, and perhaps further ones. It returns the rest. outdated has
// the pieces that Prepare has just given up.
func (s *Service) writePiece(ctx context.Context, f *folder, t *schema.Table, starts []int64, outdated []piece) (rest []int64, _ error) {
	p := piece{ID: newID(), Storage: t.Storage(), Begun: s.Clock()}
	if err := s.update(ctx, f.record, func(r *record) error {
		if r.Writer != f.writer {
			return errReplaced
		}
		if r.position(p.ID) < 0 && !r.isAbandoned(p.ID) {
			r.Pending = append(r.Pending, p)
		}
		return nil
	}); err != nil {
		return nil, err
	}
	w := &pieceWriter{service: s, folder: f, piece: &p}
	if err := s.atSnapshot(ctx, func(tx *txn.Txn) (err error) {
		if t, err = s.renew(t); err != nil {
			return err
		}
		p.Snapshot = tx.Snapshot.ReadTS()
		rest, err = w.copySlices(ctx, tx, t, starts)
		return err
	}); err != nil {
		return nil, err
	}
	// The files count only if the place is still the one that has the label.
	if _, err := f.readLabel(ctx, f.Place); err != nil {
		// If another node's pass has renewed the label, the archive has not failed.
		if r := *f.record; s.reload(ctx, &r) == nil && r.Writer != f.writer {
			return nil, errReplaced
		}
		return nil, err
	}
	done := starts[:len(starts)-len(rest)]
	p.From, p.Before, p.Digest, p.Files, p.Bytes = done[0], endOf(t, done), digestOf(done), int(w.files.Load()), w.bytes.Load()
	for _, former := range outdated {
		if former.overlaps(p.From, p.Before) {
			p.Rewrites = max(p.Rewrites, former.Rewrites+1)
		}
	}
	s.Logger.Info("archived slices", slog.String("table", t.Name), slog.String("piece", p.ID), slog.Int("slices", len(done)), slog.Int("files", p.Files))
	return rest, s.update(ctx, f.record, func(r *record) error {
		i := r.position(p.ID)
		if i < 0 {
			return errReplaced
		}
		if r.Pending[i].Snapshot == 0 { // a repeated attempt must not take a flag back
			r.Pending[i] = p
		}
		return nil
	})
}

// pieceWriter is what the workers of one piece share. Each of them has a fileWriter.
type pieceWriter struct {
	service *Service
	folder  *folder
	// piece has its Snapshot, and its Begun is the instant by which rows with a ttl_column are judged.
	piece     *piece
	fileBytes int64
	// files and bytes count what has been stored.
	files, bytes atomic.Int64
}

// copySlices writes the rows of the first of some slices, and of further ones for pieceTime. It returns the rest.
// It reads the storage itself, so row security hides no rows.
func (w *pieceWriter) copySlices(ctx context.Context, tx *txn.Txn, t *schema.Table, starts []int64) (rest []int64, _ error) {
	s := w.service
	budget := s.Memory.Limit() / fileShare
	workers := int(max(1, min(budget/minFileBytes, maxWorkers, int64(runtime.GOMAXPROCS(0)))))
	w.fileBytes = min(maxFileBytes, budget/int64(workers))
	queue := &scanQueue{from: tx, table: t, cluster: s.Cluster, rest: starts, end: time.Now().Add(pieceTime)}

	group, ctx := errgroup.WithContext(ctx)
	finishing := make(chan struct{})
	var start func(number int)
	work := func(number int) (err error) {
		defer s.recoverInto(&err)
		out := &fileWriter{pieceWriter: w, memory: s.Memory.Child("archive")}
		defer out.memory.Close()
		out.describe(t)
		isLast := true
		if err := queue.eachBatch(ctx, func(b *vector.Batch, starts []int64) error {
			if next := number + 1; w.folder.rowsRead.Add(int64(b.Len)) >= int64(next)*rowsPerWorker && isLast && next < workers {
				isLast = false
				start(next)
			}
			return out.copyBatch(ctx, b, starts)
		}); err != nil {
			return err
		}
		return out.finishFile(ctx)
	}
	start = func(number int) {
		group.Go(func() (err error) {
			if number == 0 {
				defer close(finishing)
			}
			admission.TaskOf(ctx).RunWorker(number, finishing, func() { err = work(number) })
			return err
		})
	}
	start(0)
	err := group.Wait()
	return queue.rest, errors.Join(err, queue.close())
}

// store puts a file into the place, and reads it back.
func (w *pieceWriter) store(ctx context.Context, file shelf.File, data []byte) error {
	if err := w.checkPending(ctx); err != nil {
		return err
	}
	name := w.folder.Folder + "/" + shelf.NameOf(file, int(w.files.Add(1)-1), data)
	w.bytes.Add(int64(len(data)))
	err := w.putVerified(ctx, name, data)
	if err == nil {
		err = w.checkPending(ctx)
	}
	if err != nil {
		// If this node has stalled, the others may have forgotten the piece, and would take the file for final.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		_ = w.folder.Delete(ctx, name) // as a rule, the next Prepare deletes it too
	}
	return err
}

func (w *pieceWriter) putVerified(ctx context.Context, name string, data []byte) error {
	if err := w.folder.Put(ctx, name, data); err != nil {
		return err
	}
	stored, err := w.folder.Get(ctx, name, int64(len(data)))
	if err == nil && !bytes.Equal(stored, data) {
		err = fmt.Errorf("the place has not stored %s as it was written", name)
	}
	return err
}

// checkPending returns errReplaced if the piece has been abandoned.
func (w *pieceWriter) checkPending(ctx context.Context) error {
	r := *w.folder.record
	err := w.service.reload(ctx, &r)
	if err == nil && r.position(w.piece.ID) < 0 {
		return errReplaced
	}
	return err
}
