package archive

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	protocol "github.com/dejaq/fasti/server/service/backup"
)

// This file spreads the reading of a backup over several connections that share one snapshot.

// shareSnapshot returns the connections that can read the attempt's snapshot. Helpers only add speed, so
// the backup goes on without those that fail to join.
func (w *writer) shareSnapshot(ctx context.Context, summary protocol.Summary) (readers []server) {
	if len(w.Helpers) == 0 {
		return []server{w.server}
	}
	exported := w.conn.ExecParams(ctx, "SELECT pg_catalog.pg_export_snapshot()", nil, nil, nil, nil).Read()
	for _, conn := range w.Helpers {
		err := exported.Err
		if err == nil {
			err = server{conn}.join(ctx, string(exported.Rows[0][0]), summary)
		}
		if err != nil {
			w.Note(fmt.Sprintf("continuing with %d of %d jobs after %v", max(1, len(readers)), len(w.Helpers), err))
			break
		}
		readers = append(readers, server{conn})
	}
	if len(readers) == 0 {
		return []server{w.server}
	}
	return readers
}

// join begins a transaction at an exported snapshot.
func (s server) join(ctx context.Context, snapshot string, want protocol.Summary) error {
	for _, sql := range []string{beginBackup, "SET TRANSACTION SNAPSHOT '" + strings.ReplaceAll(snapshot, "'", "''") + "'"} {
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
func (w *writer) copyTables(ctx context.Context, readers []server, plans [][]plannedChunk, summary protocol.Summary, advance func(int64)) error {
	var releasing sync.Mutex // guards the first connection, unless that is the only reader
	release := func(t *Table) (err error) {
		if summary.Locked || summary.HoldsTables {
			releasing.Lock()
			defer releasing.Unlock()
			_, err = w.receive(ctx, protocol.Request{Step: protocol.StepRelease, Table: t.ID}, io.Discard)
		}
		return err
	}
	var tables []*unreadTable
	for i, plan := range plans {
		if t := takeStoredChunks(&w.manifest.Tables[i], plan); len(t.unread) > 0 {
			tables = append(tables, t)
		} else if err := release(t.Table); err != nil {
			return err
		}
	}
	// Small tables come first, so that a queue does not gather garbage while a large table is read.
	// Among the smallest, the server's order stays.
	slices.SortStableFunc(tables, func(a, b *unreadTable) int {
		return cmp.Compare(max(a.bytes, maxChunkBytes), max(b.bytes, maxChunkBytes))
	})

	idle := make(chan server, len(readers))
	for _, r := range readers {
		idle <- r
	}
	var copies errgroup.Group
	var hasFailed atomic.Bool
	for _, t := range tables {
		for _, c := range t.unread {
			reader := <-idle
			if hasFailed.Load() {
				return copies.Wait()
			}
			copies.Go(func() error {
				defer func() { idle <- reader }()
				err := w.copyChunk(ctx, reader, t.Table, c, advance)
				if err == nil && t.copied.Add(1) == int64(len(t.unread)) {
					err = release(t.Table)
				}
				if err == nil {
					return nil
				}
				hasFailed.Store(true)
				w.recording.Lock()
				defer w.recording.Unlock()
				return t.describeFailure(err)
			})
		}
	}
	return copies.Wait()
}

// unreadTable has the chunks of a table that must be read from the server.
type unreadTable struct {
	*Table
	unread []plannedChunk
	bytes  int64
	copied atomic.Int64 // chunks
}

// takeStoredChunks adds the stored chunks of a plan to their table, and returns the others.
func takeStoredChunks(t *Table, plan []plannedChunk) *unreadTable {
	rest := &unreadTable{Table: t}
	for _, c := range plan {
		if c.isStored {
			t.Chunks = append(t.Chunks, c.Chunk)
		} else {
			rest.unread, rest.bytes = append(rest.unread, c), rest.bytes+c.bytes
		}
	}
	return rest
}
