package migrate

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// The workers' batches share batchMemory. A row that is larger than a batch is sent alone.
const (
	batchMemory   = 64 << 20
	maxBatchBytes = 16 << 20
)

// eachPiece works on pieces in parallel, and reports the progress every few seconds.
func (m *migration) eachPiece(ctx context.Context, activity string, pieces []*piece, do func(context.Context, *worker, *piece) error) error {
	var mu sync.Mutex
	var done, rows int64
	reported := time.Now()
	return inParallel(ctx, m.workers, pieces, func(ctx context.Context, w *worker, p *piece) error {
		if err := m.unlessPostponed(p.table, func() error { return do(ctx, w, p) }); err != nil {
			return fmt.Errorf("failed while %s %s: %w", activity, p.table.name, err)
		}
		mu.Lock()
		defer mu.Unlock()
		done, rows = done+1, rows+p.copied.rows
		if time.Since(reported) > 2*time.Second {
			reported = time.Now()
			fmt.Fprintf(m.Progress, "%s: %d of %d pieces, %d rows, at %s\n", activity, done, len(pieces), rows, p.table.name)
		}
		return nil
	})
}

func (m *migration) copyTables(ctx context.Context) error {
	var pieces []*piece
	for _, t := range m.plan.tables {
		pieces = append(pieces, t.pieces...)
	}
	return m.eachPiece(ctx, "copying", pieces, m.copyPiece)
}

// copyPiece copies the rows that follow those which the target has already.
func (m *migration) copyPiece(ctx context.Context, w *worker, p *piece) error {
	if p.isComplete {
		return nil
	}
	limit := int(min(m.PieceBytes/4, maxBatchBytes, batchMemory/int64(m.Jobs)))
	if cap(w.batch) != limit {
		w.batch = make([]byte, 0, limit)
	}
	earlier := p.copied
	var skipped, pending checksum
	flush := func() error {
		if skipped != earlier {
			return errors.New("the source has returned its rows in another order; run the command again")
		}
		if pending.rows == 0 {
			return nil
		}
		if err := retryConflicts(func() error { return w.commitBatch(ctx, p, pending) }); err != nil {
			return err
		}
		p.copied.add(pending)
		w.batch, pending = w.batch[:0], checksum{}
		return nil
	}
	err := w.readPiece(ctx, p, func(line []byte) error {
		if skipped.rows < earlier.rows {
			skipped.addRow(line)
			return nil
		}
		if len(w.batch)+len(line) > limit {
			if err := flush(); err != nil {
				return err
			}
		}
		w.batch = append(w.batch, line...)
		pending.addRow(line)
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}

// ignoreForeignKeys is needed if an earlier run has got as far as creating them.
const ignoreForeignKeys = "SET LOCAL session_replication_role = replica;"

// commitBatch stores the worker's batch and its record in one transaction.
func (w *worker) commitBatch(ctx context.Context, p *piece, batch checksum) error {
	err := w.target.exec(ctx, "BEGIN;"+ignoreForeignKeys)
	if err == nil {
		_, err = w.target.CopyFrom(ctx, bytes.NewReader(w.batch), p.table.copyStatement())
	}
	if err == nil {
		err = w.target.exec(ctx, fmt.Sprintf("INSERT INTO fasti_migration.batches VALUES (%s, '%d', '%d', %d, %d, '%d'); COMMIT",
			literal(p.table.name), p.from, p.to, p.copied.rows, batch.rows, batch.sum))
	}
	if err != nil {
		return cmp.Or(err, w.target.exec(ctx, "ROLLBACK"))
	}
	return nil
}

// fillOthers sets the sequences and refreshes the materialized views. Sequences ignore snapshots,
// so their values are at least those that the copied rows have used.
func (m *migration) fillOthers(ctx context.Context) error {
	w := m.workers[0]
	for _, s := range m.plan.steps {
		var sql string
		var err error
		switch sequence, view := m.plan.sequences[s], m.plan.materialized[s]; {
		case s.refusal == "" && sequence != "":
			sql, err = w.source.value(ctx, "SELECT format('SELECT pg_catalog.setval(%L, %L, %L)', "+literal(sequence)+", last_value, is_called) FROM "+sequence)
		case s.refusal == "" && view != "":
			sql = m.refreshSettings + "REFRESH MATERIALIZED VIEW " + view
		default:
			continue
		}
		if err == nil {
			err = w.target.exec(ctx, sql)
		}
		if refusal := refusalOf(err); refusal != "" && m.SkipUnsupported && m.plan.materialized[s] != "" {
			m.printRefusal(&step{label: "rows of " + s.label, refusal: refusal})
		} else if err != nil {
			return fmt.Errorf("failed to fill %s: %w", s.label, err)
		}
	}
	return nil
}
