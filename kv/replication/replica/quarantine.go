package replica

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

// This file keeps a node running whose data store has a damaged file, if other nodes have copies.
//
// A replica counts as damaged if such a file may have keys of its group. It goes on voting for as long as
// it can apply its log. If it cannot, it is quarantined: it does not run, but keeps its log and its
// data, like a replica on a node that is down. Nothing is deleted until its group has dropped it.

// reliefTimeout is how long a read that has met damage waits for other nodes to take over.
const reliefTimeout = 3 * time.Second

// survives reports whether err says that a replica is damaged, and its group has other voters.
func (h *Host) survives(id schema.GroupID, err error) bool {
	return store.Damage(err) != nil && h.opts.HasOtherVoters(id)
}

// quarantine records a damaged replica that does not run. The caller holds changing, or is Open.
func (h *Host) quarantine(id schema.GroupID, replica uint64, cause error) {
	h.logger.Error("stopped a damaged replica until it is rebuilt", slog.Uint64("group", uint64(id)), slog.Any("error", store.Damage(cause)))
	if len(h.opts.Data.Damaged()) == 0 {
		// Not every failed read tells the store which file it was.
		_ = h.opts.Data.Verify(h.ctx, store.GroupRange{First: id, Last: id})
	}
	h.quarantined.Store(id, replica)
}

// stopDamaged quarantines a replica that has failed to apply an entry. The applier calls it.
func (g *Group) stopDamaged(cause error) {
	g.halt(ErrNotLeader) // at once, so that no later entry is applied
	h := g.h
	h.wg.Go(func() {
		// Close holds changing while it waits for this goroutine.
		for !h.changing.TryLock() {
			if tick.Sleep(g.ctx, h.opts.Tick) != nil {
				return
			}
		}
		defer h.changing.Unlock()
		if g.ctx.Err() == nil {
			h.quarantine(g.id, g.Replica(), cause)
			_ = h.retire(g) // it fails only when the Host closes
		}
	})
}

// retire stops a replica and takes it out of the Host. The caller holds changing.
func (h *Host) retire(g *Group) error {
	if err := g.stop(); err != nil {
		return err
	}
	h.publish(g.id, nil)
	_ = g.m.close() // its iterators would only report earlier failures again
	return nil
}

// damagedRanges returns the damaged groups, as ranges that do not overlap.
func (h *Host) damagedRanges() (merged []store.GroupRange) {
	ranges := h.opts.Data.DamagedGroups()
	for _, g := range h.list() {
		if g.m.rows.IsCorrupt() {
			ranges = append(ranges, store.GroupRange{First: g.id, Last: g.id})
		}
	}
	for key := range h.quarantined.Range {
		id, _ := key.(schema.GroupID)
		ranges = append(ranges, store.GroupRange{First: id, Last: id})
	}
	slices.SortFunc(ranges, func(a, b store.GroupRange) int { return cmp.Compare(a.First, b.First) })
	for _, r := range ranges {
		if n := len(merged) - 1; n >= 0 && merged[n].Contains(r.First) {
			merged[n].Last = max(merged[n].Last, r.Last)
		} else {
			merged = append(merged, r)
		}
	}
	return merged
}

// replicasIn returns the IDs of the running and the quarantined replicas of some groups.
func (h *Host) replicasIn(groups store.GroupRange) map[schema.GroupID]uint64 {
	replicas := map[schema.GroupID]uint64{}
	for _, g := range h.list() {
		if groups.Contains(g.id) {
			replicas[g.id] = g.Replica()
		}
	}
	for key, replica := range h.quarantined.Range {
		if id, _ := key.(schema.GroupID); groups.Contains(id) {
			replicas[id], _ = replica.(uint64)
		}
	}
	return replicas
}

// Damaged returns the IDs of the damaged replicas by their groups. The caller must neither Add nor
// Remove a replica of these groups, but call DiscardDamaged.
func (h *Host) Damaged() map[schema.GroupID]uint64 {
	replicas := map[schema.GroupID]uint64{}
	for _, r := range h.damagedRanges() {
		maps.Copy(replicas, h.replicasIn(r))
	}
	return replicas
}

// DiscardDamaged deletes each damaged file whose replicas have all been dropped by their groups,
// together with these replicas.
func (h *Host) DiscardDamaged(struck func(g schema.GroupID, replica uint64) bool) error {
	for _, r := range h.damagedRanges() {
		if err := h.discard(r, struck); err != nil {
			// A later replica must not find leftovers.
			h.fatal(fmt.Errorf("remove the damaged groups %d to %d: %w", r.First, r.Last, err))
			return err
		}
	}
	return nil
}

func (h *Host) discard(groups store.GroupRange, struck func(schema.GroupID, uint64) bool) error {
	h.changing.Lock()
	defer h.changing.Unlock()
	if h.ctx.Err() != nil {
		return ErrClosed
	}
	replicas := h.replicasIn(groups)
	for id, replica := range replicas {
		if !struck(id, replica) {
			return nil
		}
	}
	for id, replica := range replicas {
		h.quarantined.Store(id, replica) // it counts as damaged until the file is gone
		if g := h.Group(id); g != nil {
			if err := h.retire(g); err != nil {
				return err
			}
		}
		if err := raftlog.Erase(h.opts.Log, id, replica); err != nil {
			return err
		}
	}
	if err := h.opts.Data.ClearGroups(groups); err != nil {
		return err
	}
	for id := range replicas {
		if err := h.eraseData(id); err != nil { // for what is in memory
			return err
		}
		h.quarantined.Delete(id)
		h.logger.Info("deleted a damaged replica", slog.Uint64("group", uint64(id)))
	}
	return nil
}

// AwaitRelief reports whether an operation that failed with err is worth repeating, because it met a
// damaged file and this node has since handed all its damaged groups over. It waits briefly for that.
func (h *Host) AwaitRelief(err error) bool {
	if store.Damage(err) == nil || h.opts.Transport == nil {
		return false
	}
	for end := time.Now().Add(reliefTimeout); time.Now().Before(end) && h.ctx.Err() == nil; time.Sleep(h.opts.Tick / 4) {
		damaged, leads := h.Damaged(), false
		for id := range damaged {
			if !h.opts.HasOtherVoters(id) {
				return false
			}
			g := h.Group(id)
			leads = leads || g != nil && g.Serving() != 0
		}
		if !leads {
			return len(damaged) > 0
		}
	}
	return false
}
