package archive

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	protocol "github.com/dejaq/fasti/server/backup"
)

// This file spreads the reading of a backup over several connections that share one snapshot.

// shareSnapshot returns the connections that can read the attempt's snapshot. Helpers only add speed, so
// the backup goes on without those that fail to join.
func (w *writer) shareSnapshot(ctx context.Context, summary protocol.Summary) []server {
	readers := []server{w.server}
	if len(w.Helpers) == 0 {
		return readers
	}
	exported := w.conn.ExecParams(ctx, "SELECT pg_catalog.pg_export_snapshot()", nil, nil, nil, nil).Read()
	for _, conn := range w.Helpers {
		err := exported.Err
		if err == nil {
			err = server{conn}.join(ctx, string(exported.Rows[0][0]), summary)
		}
		if err != nil {
			w.Note(fmt.Sprintf("continuing with %d of %d jobs after %v", len(readers), 1+len(w.Helpers), err))
			break
		}
		readers = append(readers, server{conn})
	}
	return readers
}

// join begins a transaction at an exported snapshot.
func (s server) join(ctx context.Context, snapshot string, want protocol.Summary) error {
	for _, sql := range []string{sessionSettings, beginBackup, "SET TRANSACTION SNAPSHOT '" + strings.ReplaceAll(snapshot, "'", "''") + "'"} {
		if err := s.exec(ctx, sql); err != nil {
			return err
		}
	}
	var got protocol.Summary
	if err := s.ask(ctx, protocol.Request{Step: protocol.StepSnapshot, Imported: true}, &got); err != nil {
		return err
	}
	// The catalog has no history, so DDL since the export would give this connection other columns or labels.
	var ours, theirs protocol.Catalog
	if err := errors.Join(json.Unmarshal(got.Catalog, &ours), json.Unmarshal(want.Catalog, &theirs)); err != nil {
		return err
	}
	if got.Timestamp != want.Timestamp || !bytes.Equal(ours.Descriptors, theirs.Descriptors) {
		return protocol.ErrChanged("the catalog")
	}
	return nil
}

func (w *writer) releaseHelpers(ctx context.Context) {
	for _, conn := range w.Helpers {
		if conn.TxStatus() != 'I' {
			_ = server{conn}.exec(ctx, "ROLLBACK") // a broken helper fails to join the next attempt
		}
	}
}

// copyTables gives each chunk that is not stored yet to the next idle reader. A failure lets the other
// readers finish their chunks, because cancelling would close the connections that a retry needs.
func (w *writer) copyTables(ctx context.Context, readers []server, plans [][]plannedChunk, isLocked bool, advance func(int64)) error {
	idle := make(chan server, len(readers))
	for _, r := range readers {
		idle <- r
	}
	var copies errgroup.Group
	var hasFailed atomic.Bool
	for i, plan := range plans {
		t := &w.manifest.Tables[i]
		for _, c := range plan {
			if c.isStored {
				w.recording.Lock()
				t.Chunks = append(t.Chunks, c.Chunk)
				w.recording.Unlock()
				continue
			}
			reader := <-idle
			if hasFailed.Load() {
				return copies.Wait()
			}
			copies.Go(func() error {
				defer func() { idle <- reader }()
				err := w.copyChunk(ctx, reader, t, c, advance)
				if err == nil {
					return nil
				}
				hasFailed.Store(true)
				w.recording.Lock()
				defer w.recording.Unlock()
				return t.describeFailure(err)
			})
		}
		if !isLocked {
			continue
		}
		if err := copies.Wait(); err != nil {
			return err
		}
		if _, err := w.receive(ctx, protocol.Request{Step: protocol.StepRelease, Table: t.ID}, io.Discard); err != nil {
			return err
		}
	}
	return copies.Wait()
}
