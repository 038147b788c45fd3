package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
)

// verifyTables reads all rows back from the target, and compares them with those that were read
// from the source. That cannot notice a read that has missed rows, so the source also counts them.
func (m *migration) verifyTables(ctx context.Context) error {
	if err := m.countStoredRows(ctx); err != nil {
		return err
	}
	m.plan.tables = slices.DeleteFunc(m.plan.tables, func(t *table) bool { return t.isPostponed.Load() })
	var reads []*piece
	for _, t := range m.plan.tables {
		if t.time == nil {
			reads = append(reads, &piece{table: t, span: span{noStart, noEnd}})
			continue
		}
		for _, p := range t.pieces {
			reads = append(reads, &piece{table: t, span: p.span})
		}
	}
	err := m.eachPiece(ctx, "verifying", reads, func(ctx context.Context, w *worker, p *piece) error {
		// The text of a regclass depends on the path.
		if err := w.target.exec(ctx, "SET search_path = pg_catalog"); err != nil {
			return err
		}
		return cmp.Or(p.copied.addQuery(ctx, w.target, p.query()), w.target.exec(ctx, "SET search_path = "+m.plan.searchPath))
	})
	if err != nil {
		return err
	}
	for _, t := range m.plan.tables {
		inSource, inTarget := t.copied(), checksum{}
		for ; len(reads) > 0 && reads[0].table == t; reads = reads[1:] {
			inTarget.add(reads[0].copied)
		}
		if stored := t.storedRows.Load(); stored != inSource.rows {
			m.printf("DIFFERENT: %s: the source stores %d rows, but its queries have returned %d; the target has %s", t.name+t.extent, stored, inSource.rows, &inTarget)
			m.differs = true
		} else {
			m.compare(t.name+t.extent, inSource, inTarget)
			t.isEqual = inSource == inTarget
		}
	}
	return nil
}

// countStoredRows runs the counting queries of all tables on the source.
func (m *migration) countStoredRows(ctx context.Context) error {
	type count struct {
		query string
		table *table
	}
	var counts []count
	for _, t := range m.plan.tables {
		for _, query := range t.counts {
			counts = append(counts, count{query, t})
		}
	}
	return inParallel(ctx, m.workers, counts, func(ctx context.Context, w *worker, c count) error {
		add := func() error {
			text, err := w.source.value(ctx, c.query)
			if err != nil {
				return fmt.Errorf("failed to count the source's rows: %w", err)
			}
			n, err := strconv.ParseInt(text, 10, 64)
			c.table.storedRows.Add(n)
			return err
		}
		return m.unlessPostponed(c.table, func() error { return w.readTable(ctx, c.table, add) })
	})
}

func (m *migration) compare(name string, inSource, inTarget checksum) {
	if inSource == inTarget {
		m.printf("equal: %s: %s", name, &inSource)
		m.rows += inSource.rows
		return
	}
	m.printf("DIFFERENT: %s: the source has %s; the target has %s", name, &inSource, &inTarget)
	m.differs = true
}
