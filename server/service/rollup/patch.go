package rollup

import (
	"cmp"
	"context"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
)

// maxPatchBytes bounds the rows of a patch. Beyond it a read computes whole buckets, and so can spill.
const maxPatchBytes = 8 << 20

// patch is the state of a window of buckets at some snapshot, with the computed rows of its stale groups.
// It is immutable, and serves later reads of the same window until the next refresh.
type patch struct {
	state
	// storedAt is the timestamp of the stored state from which it is derived.
	storedAt schema.Timestamp
	// rows cover at least state.partial. They have the columns of the stored rows.
	rows  [][]vector.Datum
	bytes int
	// first is the earlier patch that has computed the rows, or nil. It serves concurrent readers, whose
	// snapshots are often a little older than the newest patch.
	first *patch
}

type patchKey struct {
	rollup schema.ObjectID
	window span
}

// patchFor returns the patch of a window at the snapshot.
func (s *snapshot) patchFor(ctx context.Context, r *rollup, window span) (*patch, error) {
	stored, err := r.readState(ctx, s.tx)
	if err != nil {
		return nil, err
	}
	key := patchKey{r.view.ID, window}
	newest := s.service.patches.get(key)
	old := newest
	for old != nil && (old.storedAt != stored.at || old.at > s.tx.Snapshot.ReadTS()) {
		old = old.first
	}
	if old == nil {
		stored.current = stored.current.intersect(spans{}.union(window))
		old = &patch{state: stored, storedAt: stored.at}
	}
	now, changed, err := s.advance(ctx, r, old.state)
	if err != nil {
		return nil, err
	}
	p := &patch{state: now, storedAt: old.storedAt, rows: old.rows, bytes: old.bytes, first: cmp.Or(old.first, old)}
	if len(changed.partial) > 0 {
		p = &patch{state: now, storedAt: old.storedAt}
		if err := s.computeGroups(ctx, r, p); unlessAvoidable(err) != nil {
			return nil, err
		} else if err != nil {
			p.dropPartial()
			p.rows, p.bytes = nil, 0
		}
	}
	if changed.ofJoined && !changed.ofOwn && (newest == nil || newest.at < p.at) {
		s.service.patches.put(key, p, p.bytes)
	}
	return p, nil
}

// computeGroups fills a new patch with the rows of its stale groups.
func (s *snapshot) computeGroups(ctx context.Context, r *rollup, p *patch) error {
	p.widenPartial()
	p.bytes = p.groups.memory()
	for _, m := range p.groups.matches(r.rows) {
		plan, err := planner.PlanRollupGroups(r.view, m, s.planOptions())
		if err != nil {
			return err
		}
		err = s.executeOver(ctx, plan, p.partial.bridged(maxJoinRuns), eachRow(func(row []vector.Datum) error {
			if p.groups.has(row[:m.Column]) { // an earlier match has returned it
				return nil
			}
			if p.rows, p.bytes = append(p.rows, row), p.bytes+read.RowMemory(row); p.bytes > maxPatchBytes {
				return errUntraceable
			}
			return nil
		}))
		if err != nil {
			return err
		}
	}
	return nil
}
