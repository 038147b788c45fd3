package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
)

// reconcile compares the rows that earlier runs have copied with the new snapshot, and removes
// those that the source has changed. All removals precede the copying, because an updated row may
// have moved to another piece, where its key would collide with the old version. They also
// precede the new steps, because the outdated rows may violate a new key.
func (m *migration) reconcile(ctx context.Context) error {
	var all []*piece
	begun := map[*table][]*piece{}
	for _, t := range m.plan.tables {
		pieces, err := m.begunPieces(ctx, t)
		if err != nil {
			return err
		}
		begun[t], all = pieces, append(all, pieces...)
	}
	if err := m.eachPiece(ctx, "rechecking", all, recheck); err != nil {
		return err
	}
	var kept int64
	for _, t := range m.plan.tables {
		if stale := slices.DeleteFunc(begun[t], func(p *piece) bool { return !p.isStale }); len(stale) > 0 {
			m.printf("note: the source has changed copied rows of %s", t.name)
			if err := m.discard(ctx, t, stale); err != nil {
				return fmt.Errorf("failed to remove the outdated rows of %s: %w", t.name, err)
			}
		}
		kept += t.copied().rows
	}
	if kept > 0 {
		m.printf("resuming with %d rows already copied", kept)
	}
	return nil
}

// begunPieces returns the pieces that have batches in the journal. Those that the source no longer
// has are stale, and so are those whose removal has begun.
func (m *migration) begunPieces(ctx context.Context, t *table) ([]*piece, error) {
	rows, err := m.journal.target.query(ctx, "SELECT concat_ws(' ', piece_from, piece_to, row_count, checksum) FROM fasti_migration.batches WHERE relation = "+literal(t.name))
	if err != nil {
		return nil, err
	}
	bySpan := map[span]*piece{}
	for _, p := range t.pieces {
		bySpan[p.span] = p
	}
	var begun []*piece
	for _, row := range rows {
		var s span
		var batch checksum
		if _, err := fmt.Sscan(row[0], &s.from, &s.to, &batch.rows, &batch.sum); err != nil {
			return nil, err
		}
		if bySpan[s] == nil {
			bySpan[s] = &piece{table: t, span: s, isStale: true}
		}
		p := bySpan[s]
		if p.copied.rows == 0 {
			begun = append(begun, p)
		}
		p.copied.add(batch)
		p.isStale = p.isStale || batch.rows < 0
	}
	return begun, nil
}

// recheck finds out whether the piece still begins with the copied rows.
func recheck(ctx context.Context, w *worker, p *piece) error {
	if p.isStale {
		return nil
	}
	var first checksum
	p.isComplete = true
	err := w.readPiece(ctx, p, func(line []byte) error {
		if first.rows < p.copied.rows {
			first.addRow(line)
		} else {
			p.isComplete = false
		}
		return nil
	})
	p.isStale = first != p.copied
	return err
}

// discard removes the rows of stale pieces from the target. Only a range of time can be found
// there, so any other table is emptied.
func (m *migration) discard(ctx context.Context, t *table, stale []*piece) error {
	target, ofTable := m.journal.target, " WHERE relation = "+literal(t.name)
	if t.time == nil {
		for _, p := range t.pieces {
			*p = piece{table: t, span: p.span}
		}
		empty := "TRUNCATE ONLY " + t.name + "; DELETE FROM fasti_migration.batches" + ofTable
		if err := target.exec(ctx, empty); refusalOf(err) == "" {
			return err
		}
		// A foreign key refers to the table.
		if err := m.undo(ctx, m.journal.foreignKeys()); err != nil {
			return err
		}
		return target.exec(ctx, empty)
	}
	for _, p := range stale {
		ofPiece := fmt.Sprintf("%s AND piece_from = '%d' AND piece_to = '%d'", ofTable, p.from, p.to)
		// The removal may take several transactions, so a negative count first marks the piece as stale.
		if err := target.exec(ctx, "UPDATE fasti_migration.batches SET row_count = -1"+ofPiece); err != nil {
			return err
		}
		if err := deleteSpan(ctx, target, t, p.span); err != nil {
			return err
		}
		if err := target.exec(ctx, "DELETE FROM fasti_migration.batches"+ofPiece); err != nil {
			return err
		}
		*p = piece{table: t, span: p.span}
	}
	return nil
}

// deleteSpan halves a range of time until its rows fit into the limits of a transaction.
func deleteSpan(ctx context.Context, target connection, t *table, s span) error {
	err := target.exec(ctx, ignoreForeignKeys+"DELETE"+t.rowsIn(s))
	if !hasState(err, "53", "54") {
		return err
	}
	middle := s.from/2 + s.to/2
	// An open range has no useful middle, so it is cut at its first or last row.
	if s.from == noStart || s.to == noEnd {
		edge := "pg_catalog.max(" + t.time.name + ")"
		if s.from == noStart {
			edge = "pg_catalog.min(" + t.time.name + ")"
		}
		text, edgeErr := target.value(ctx, "SELECT "+t.time.number(edge)+t.rowsIn(s))
		if edgeErr == nil {
			middle, edgeErr = strconv.ParseInt(text, 10, 64)
		}
		if edgeErr != nil {
			return errors.Join(err, edgeErr)
		}
	}
	if middle <= s.from || middle >= s.to || !t.time.canPrint(middle) {
		return err
	}
	if err := deleteSpan(ctx, target, t, span{s.from, middle}); err != nil {
		return err
	}
	return deleteSpan(ctx, target, t, span{middle, s.to})
}
