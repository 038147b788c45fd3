package statistics

import (
	"context"
	"log/slog"
	"maps"
	"time"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/estimate"
)

// Pending holds statistics that have not been published yet, at most one entry for each table. The zero
// value is empty, and so is nil.
type Pending struct {
	tables map[schema.TableID]*pendingRecord // by storage ID
}

type pendingRecord struct {
	record
	isTemporary bool
}

// Of returns the statistics of t, or nil if p has none.
func (p *Pending) Of(t *schema.Table) *estimate.Statistics {
	if p == nil || p.tables[t.Storage()] == nil {
		return nil
	}
	return &p.tables[t.Storage()].Statistics
}

// Over returns the statistics of p together with those that only earlier has. It changes neither, so a
// savepoint can keep earlier.
func (p *Pending) Over(earlier *Pending) *Pending {
	if earlier == nil || earlier.tables == nil {
		return p
	}
	both := maps.Clone(earlier.tables)
	maps.Copy(both, p.tables)
	return &Pending{both}
}

// Analyze samples the rows of t that the current statement of x sees, and adds the result to p.
func (s *Store) Analyze(ctx context.Context, x *txn.Txn, t *schema.Table, p *Pending) error {
	now := s.reportedSize(t)
	stats, err := collect(ctx, s.db, x, t, now.rows, now.bytes)
	if err != nil {
		return err
	}
	if p.tables == nil {
		p.tables = map[schema.TableID]*pendingRecord{}
	}
	r := record{Storage: t.Storage(), Statistics: *stats, Rows: now.rows, Bytes: now.bytes, At: time.Now()}
	p.tables[r.Storage] = &pendingRecord{r, schema.TemporaryNamespace(t.Namespace)}
	return nil
}

// Publish shows statistics to all sessions of this node. It returns them as other nodes Receive them,
// except for those of temporary tables.
func (s *Store) Publish(p *Pending) (encoded [][]byte) {
	if p == nil {
		return nil
	}
	for _, r := range p.tables {
		if s.keep(&r.record); r.isTemporary {
			continue
		}
		data, err := r.encode()
		if err != nil {
			s.log.Warn("failed to encode the statistics of a table", slog.Any("error", err))
			continue
		}
		s.save(r.Storage, data)
		encoded = append(encoded, data)
	}
	return encoded
}
