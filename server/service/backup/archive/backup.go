package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dejaq/fasti/meta/schema"
	protocol "github.com/dejaq/fasti/server/service/backup"
	"github.com/dejaq/fasti/server/service/backup/place"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// maxAttempts is how many snapshots a backup takes before it gives up.
	maxAttempts = 10
	// attemptsWithoutLocks is how many of them do not lock the tables.
	attemptsWithoutLocks = 2
	// maxSnapshotTries bounds the tries to take one snapshot between two changes of the catalog.
	maxSnapshotTries = 20
	// checkpointInterval is the least time between two records of the progress.
	checkpointInterval = time.Second
	// maxBaseSearch is how many manifests are read in the search for the cluster's latest one.
	maxBaseSearch = 50
	// maxTimestampLead is how far timestamps can be ahead of dates unless the clock has been set back.
	maxTimestampLead = 5 * time.Second
)

// Options configure a backup.
type Options struct {
	// Full reads all rows and writes all files again.
	Full bool
	// SkipRows lists tables, as DATABASE.SCHEMA.TABLE, that are backed up without their rows.
	SkipRows []string
	// Helpers are further connections to the same cluster, which read the chunks concurrently.
	// The first connection then stays free to release each table that has been read.
	Helpers  []*pgconn.PgConn
	Progress Progress
	// Note tells the user something that is not an error.
	Note func(string)
}

// Result describes a finished backup.
type Result struct {
	*Manifest
	// CopiedRows were read from the server. The other rows were in the place already.
	CopiedRows int64
	// Unrestorable, unless nil, says why this release cannot restore the backup.
	Unrestorable error
}

// writer is the state of one backup.
type writer struct {
	Options
	server
	*uploader

	// recording guards the following fields and the progress while chunks are copied.
	recording sync.Mutex
	stored    storedChunks
	// previous is the time in the ID of the cluster's latest complete backup.
	previous time.Time
	// partials are the IDs of the progress records that the finished backup makes obsolete.
	partials   []string
	copiedRows int64

	// These fields belong to the current attempt.
	manifest *Manifest
	catalog  []byte
	// pending are the chunks whose files may still be on their way, oldest first.
	pending        []pendingChunk
	nextCheckpoint time.Time
}

type pendingChunk struct {
	table  *Table
	chunk  Chunk
	upload *upload
}

// Write backs up the server of conn to a place.
func Write(ctx context.Context, conn *pgconn.PgConn, p place.Place, o Options) (Result, error) {
	w := &writer{Options: o, server: server{conn}}
	var err error
	if w.uploader, err = newUploader(ctx, p, o.Full, max(1, len(o.Helpers))); err != nil {
		return Result{}, err
	}
	if w.archived > 0 {
		w.Note(fmt.Sprintf("the bucket has archived %d files, so earlier backups cannot be read; this backup writes again what it needs. "+
			"Remove the lifecycle rule, because it will archive files of this backup too", w.archived))
	}
	for attempt := 1; ; attempt++ {
		if err = w.attempt(ctx, attempt > attemptsWithoutLocks); err == nil {
			w.manifest.Added = w.added
			err = w.publish(ctx, *w.manifest, w.Note)
		}
		if err == nil {
			break
		}
		if errors.Is(err, errPruned) {
			// A place that does not list its files looks as if they had been pruned.
			err = cmp.Or(CheckAccess(ctx, p), err)
		}
		w.saveProgress(ctx)
		if !isRetryable(err) || attempt == maxAttempts || w.exec(ctx, "ROLLBACK") != nil {
			return Result{}, err
		}
		for key, chunks := range w.stored { // a prune may have taken some
			w.stored[key] = slices.DeleteFunc(chunks, func(c Chunk) bool { return !w.has(c.Files...) })
		}
		w.Note(fmt.Sprintf("continuing with a new snapshot after %v", err))
		select {
		case <-time.After(time.Duration(attempt*attempt) * 20 * time.Millisecond):
		case <-ctx.Done():
		}
	}
	w.manifest.Complete = true
	for _, id := range w.partials {
		if err := p.Delete(ctx, manifestName(partialFolder, id)); err != nil {
			w.Note(fmt.Sprintf("failed to delete a record of progress: %v", err))
		}
	}
	// The backup stays in any case, because a later release may be able to restore it.
	if err = rehearse(w.manifest, w.catalog, w.Note); err != nil {
		w.Note(err.Error())
	}
	return Result{w.manifest, w.copiedRows, err}, nil
}

const beginBackup = "BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY" + localSettings

// takeSnapshot begins the transaction of an attempt.
func (w *writer) takeSnapshot(ctx context.Context, lock bool) (summary protocol.Summary, err error) {
	for try := 1; ; try++ {
		if err := w.exec(ctx, beginBackup); err != nil {
			return summary, err
		}
		err = w.ask(ctx, protocol.Request{Step: protocol.StepSnapshot, Lock: lock}, &summary)
		refusal, isRefused := errors.AsType[*pgconn.PgError](err)
		if !isRefused || refusal.Code != sqlerr.SerializationFailure || try == maxSnapshotTries || w.exec(ctx, "ROLLBACK") != nil {
			return summary, err
		}
	}
}

// dateSnapshot returns a time, in whole milliseconds, after which nothing in the snapshot was committed. The
// timestamp alone does not tell that, because timestamps stand still during a large commit.
func (w *writer) dateSnapshot(ctx context.Context, snapshot schema.Timestamp) (time.Time, error) {
	clock := w.conn.ExecParams(ctx, "SELECT pg_catalog.clock_timestamp()", nil, nil, nil, nil).Read()
	if clock.Err != nil {
		return time.Time{}, clock.Err
	}
	now, err := time.Parse("2006-01-02 15:04:05Z07", string(clock.Rows[0][0]))
	at := time.UnixMilli(now.UnixMilli() + 1)
	if stamped := time.UnixMilli(int64(snapshot >> schema.LogicalBits)); stamped.After(at) && stamped.Sub(at) < maxTimestampLead {
		at = stamped
	}
	return at.UTC(), err
}

// attempt fills the manifest from one snapshot. With lock, DDL waits until its table has been read.
func (w *writer) attempt(ctx context.Context, lock bool) error {
	w.manifest = nil
	summary, err := w.takeSnapshot(ctx, lock)
	if err != nil {
		return err
	}
	at, err := w.dateSnapshot(ctx, summary.Timestamp)
	if err != nil {
		return err
	}
	// The helpers join before the listing, which fails if slices were dropped before they could see them.
	readers := w.shareSnapshot(ctx, summary)
	defer w.releaseHelpers(ctx)
	if w.stored == nil {
		if err := w.findStoredChunks(ctx, summary.Cluster); err != nil {
			return err
		}
	}
	// IDs decide which backup is the latest, so they rise even if an earlier backup was dated by a wrong clock.
	m := &Manifest{ID: newID(slices.MaxFunc([]time.Time{at, w.previous.Add(time.Millisecond)}, time.Time.Compare)), Cluster: summary.Cluster, Time: at}

	for _, name := range summary.Tables {
		m.Tables = append(m.Tables, Table{TableName: name})
	}
	if err := skipRows(m.Tables, w.SkipRows); err != nil {
		return err
	}

	// All tables are listed first, because a slice that is written before it is listed gets no
	// fingerprint. This also gives the progress its total.
	plans, counts, total := make([][]plannedChunk, len(summary.Tables)), make([]int64, len(summary.Tables)), int64(0)
	for i, name := range summary.Tables {
		if m.Tables[i].RowsSkipped {
			continue
		}
		var listing protocol.Listing
		if err := w.ask(ctx, protocol.Request{Step: protocol.StepSlices, Table: name.ID, ByKey: true}, &listing); err != nil {
			return m.Tables[i].describeFailure(err)
		}
		m.Tables[i].Signature = listing.Signature
		plans[i], counts[i] = w.stored.plan(&listing), listing.Rows
		for _, c := range plans[i] {
			total += c.bytes
		}
	}
	w.manifest, w.catalog = m, summary.Catalog
	if err := w.checkpoint(ctx); err != nil {
		return err
	}
	if err := w.copyTables(ctx, readers, plans, summary, w.Progress("backing up", total)); err != nil {
		return err
	}
	if err := errors.Join(w.awaitChunks(0), w.exec(ctx, "COMMIT")); err != nil {
		return err
	}
	for i := range m.Tables {
		// Restoring in the order of time fills one slice after another.
		t := &m.Tables[i]
		slices.SortStableFunc(t.Chunks, func(a, b Chunk) int { return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.KeyFrom, b.KeyFrom)) })
		if counts[i] >= 0 && t.Rows() != counts[i] {
			return fmt.Errorf("table %s has %d rows, but its chunks have %d; try --full", t, counts[i], t.Rows())
		}
	}
	upload := w.begin(ctx, func(int64) {})
	_, err = upload.Write(summary.Catalog)
	upload.flush()
	var uploadErr error
	m.Catalog, uploadErr = upload.wait()
	return cmp.Or(uploadErr, err)
}

// findStoredChunks collects the chunks of the cluster's unfinished backups and of its latest one.
func (w *writer) findStoredChunks(ctx context.Context, cluster string) error {
	w.stored = storedChunks{}
	for _, folder := range []string{partialFolder, completeFolder} {
		ids, err := listIDs(ctx, w.place, folder)
		if err != nil {
			return err
		}
		for _, id := range slices.Backward(ids[max(0, len(ids)-maxBaseSearch):]) {
			m, err := readManifest(ctx, w.place, folder, id)
			if err != nil && folder == completeFolder { // a partial one may just have been finished
				w.Note(err.Error())
			}
			if err != nil || m.Cluster != cluster {
				continue
			}
			for _, t := range m.Tables {
				for _, c := range t.Chunks {
					if !w.Full && w.has(c.Files...) {
						w.stored.add(t.Signature, c)
					}
				}
			}
			if m.Complete {
				w.previous, _ = time.Parse(idTimeLayout, id[:len(idTimeLayout)]) // listIDs has checked it
				break
			}
			w.partials = append(w.partials, id)
		}
	}
	return nil
}

// copyChunk reads the rows of a chunk. Their files are stored while the next chunks are read.
func (w *writer) copyChunk(ctx context.Context, from server, t *Table, c plannedChunk, advance func(int64)) error {
	// The estimate is not the size of the text, so the progress is corrected at the chunk's end.
	left := c.bytes
	upload := w.begin(ctx, func(n int64) {
		n = min(n/2, left)
		left -= n
		w.recording.Lock()
		defer w.recording.Unlock()
		advance(n)
	})
	var err error
	c.Rows, err = from.receive(ctx, protocol.Request{Step: protocol.StepRead, Table: t.ID, Range: c.Range}, upload)
	upload.flush()
	if err != nil {
		_, uploadErr := upload.wait()
		return cmp.Or(uploadErr, err)
	}
	w.recording.Lock()
	defer w.recording.Unlock()
	advance(left)
	w.pending = append(w.pending, pendingChunk{t, c.Chunk, upload})
	if err := w.awaitChunks(transfers); err != nil || time.Now().Before(w.nextCheckpoint) {
		return err
	}
	return w.checkpoint(ctx)
}

// awaitChunks adds pending chunks to the manifest until at most keep are left.
func (w *writer) awaitChunks(keep int) (failed error) {
	for ; len(w.pending) > keep; w.pending = w.pending[1:] {
		p := w.pending[0]
		files, err := p.upload.wait()
		if err != nil {
			failed = cmp.Or(failed, err)
			continue
		}
		p.chunk.Files = files
		p.table.Chunks = append(p.table.Chunks, p.chunk)
		w.stored.add(p.table.Signature, p.chunk)
		w.copiedRows += p.chunk.Rows
	}
	return failed
}

// checkpoint records the chunks that are stored so far.
func (w *writer) checkpoint(ctx context.Context) error {
	if !slices.Contains(w.partials, w.manifest.ID) {
		w.partials = append(w.partials, w.manifest.ID)
	}
	start := time.Now()
	err := writeManifest(ctx, w.place, partialFolder, w.manifest)
	// A large manifest is written less often, so that this takes at most a twentieth of the time.
	w.nextCheckpoint = time.Now().Add(max(checkpointInterval, 20*time.Since(start)))
	return err
}

// saveProgress records what a failed attempt has stored. Its own errors are ignored, because they
// only make the next backup copy more, and would hide the first error.
func (w *writer) saveProgress(ctx context.Context) {
	if w.manifest == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Second)
	defer cancel()
	_ = w.awaitChunks(0)
	_ = w.checkpoint(ctx)
}
