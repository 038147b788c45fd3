package replica

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file adds replicas to a running Host and removes them.
//
// A removal first replaces the group's log by a tombstone, in one synced batch, and then deletes
// the group's data. Open finishes a removal that a crash has interrupted. The tombstone stays and
// records the replica's ID, because a replica that came back under the same ID would have
// forgotten its votes.

// MaxReplicas limits the replicas of one Host.
const MaxReplicas = 4096

// ErrReplicaRemoved is returned by Add for an ID that is not above that of a removed replica.
var ErrReplicaRemoved = errors.New("replica: this replica has been removed")

// groupSet is the set of a Host's replicas. It is replaced as a whole and never modified, so
// readers need no lock.
type groupSet struct {
	byID map[schema.GroupID]*Group
	list []*Group // ascending
}

// Group returns the group, or nil if it has no replica here.
func (h *Host) Group(id schema.GroupID) *Group { return h.set.Load().byID[id] }

// Groups lists the groups with a replica here, in ascending order.
func (h *Host) Groups() []*Group { return slices.Clone(h.list()) }

// list is Groups for callers that do not modify the result.
func (h *Host) list() []*Group { return h.set.Load().list }

// publish makes g the replica of a group; nil removes it from the set.
func (h *Host) publish(id schema.GroupID, g *Group) {
	byID := maps.Clone(h.set.Load().byID)
	if byID[id] = g; g == nil {
		delete(byID, id)
	}
	h.set.Store(&groupSet{byID, slices.SortedFunc(maps.Values(byID), func(a, b *Group) int { return cmp.Compare(a.id, b.id) })})
}

// Replica returns the ID of this replica in its group.
func (g *Group) Replica() uint64 { return g.log.Replica }

// Add creates a replica of a group and starts it. voters are the first members of a new group.
// Without voters the replica is empty until the group's leader sends it a snapshot. Adding a
// replica that is already here does nothing.
func (h *Host) Add(id schema.GroupID, replica uint64, voters []uint64) (*Group, error) {
	h.changing.Lock()
	defer h.changing.Unlock()
	switch g := h.Group(id); {
	case h.ctx.Err() != nil:
		return nil, ErrClosed
	case g != nil && g.Replica() == replica:
		return g, nil
	case g != nil:
		return nil, fmt.Errorf("replica: group %d already has replica %d here", id, g.Replica())
	}
	return h.startReplica(id, replica, voters)
}

// startReplica opens and runs a replica. The caller holds changing.
func (h *Host) startReplica(id schema.GroupID, replica uint64, voters []uint64) (*Group, error) {
	boot := &raftlog.Batch{}
	g, err := h.openReplica(id, replica, voters, boot)
	if err != nil {
		return nil, err
	}
	if err := h.opts.Log.Commit(boot); err != nil {
		g.cancel()
		return nil, errors.Join(err, g.m.close())
	}
	h.publish(id, g)
	g.run()
	return g, nil
}

// openReplica loads the replica of a group. If there is none, it adds the first state of a new
// one to boot.
func (h *Host) openReplica(id schema.GroupID, replica uint64, voters []uint64, boot *raftlog.Batch) (*Group, error) {
	if len(h.list()) >= MaxReplicas {
		return nil, fmt.Errorf("replica: a node holds at most %d replicas", MaxReplicas)
	}
	switch _, removed, err := raftlog.Replicas(h.opts.Log, id); {
	case err != nil:
		return nil, err
	case removed != 0 && replica <= removed:
		return nil, fmt.Errorf("replica %d of group %d: %w", replica, id, ErrReplicaRemoved)
	}
	g, err := openGroup(h, id, boot, replica, voters)
	if err != nil {
		return nil, err
	}
	h.opened++
	return g, g.start(h.workers[h.opened%len(h.workers)])
}

// run starts the goroutines of a replica.
func (g *Group) run() {
	for _, f := range []func(){g.runApply, g.committer.run} {
		g.running.Add(1)
		g.h.wg.Go(func() {
			defer g.running.Done()
			f()
		})
	}
	if g.sole.Load() {
		g.Campaign() // there is no election to wait for
	}
}

// Campaign starts an election unless this replica knows a leader. It spares a new group the
// election timeout.
func (g *Group) Campaign() {
	g.driver.post(func(in *letters) {
		in.calls = append(in.calls, func() {
			if g.leaderID.Load() == 0 {
				_ = g.driver.raft.Campaign()
			}
		})
	})
}

// Remove stops the replica of a group and deletes its log and data. The caller must know that the
// group no longer counts on it. Calls on the removed Group return ErrNotLeader, or ErrUnknown if
// they were already in the log, and readers of its data get store.ErrReplaced.
func (h *Host) Remove(id schema.GroupID) error {
	h.changing.Lock()
	defer h.changing.Unlock()
	if h.ctx.Err() != nil {
		return ErrClosed
	}
	g := h.Group(id)
	if g == nil {
		return nil
	}
	if err := g.stop(); err != nil {
		return err // the Host is closing, and Close cleans up
	}
	h.publish(id, nil)
	err := errors.Join(g.m.close(), h.erase(id, g.Replica()))
	if err != nil {
		// A later replica of the group must not find leftovers of this one.
		h.fatal(fmt.Errorf("remove group %d: %w", id, err))
	}
	return err
}

// stop ends all activity of a replica. When it returns nil, nothing writes the group's log or
// data any more.
func (g *Group) stop() error {
	closed := g.h.ctx.Done()
	// Take the worker's turn, so that raft has run for the last time when the term ends below.
	select {
	case g.driver.w.busy <- struct{}{}:
	case <-closed:
		return ErrClosed
	}
	g.driver.stopped = true
	g.driver.in.close()
	<-g.driver.w.busy

	g.cancel()
	g.halt(ErrNotLeader)
	g.running.Wait()
	// Callers may be doing the work of the committer or the collector. Taking the tokens waits for them,
	// and keeping the tokens excludes later ones.
	select {
	case g.committer.committing <- struct{}{}:
	case <-closed:
		return ErrClosed
	}
	if !g.m.rows.Pause(closed) {
		return ErrClosed
	}
	g.halt(ErrNotLeader) // for commits that a caller has put back meanwhile
	close(g.done)
	return nil
}

// halt makes all callers of a replica return. Commits that are not in the log yet get refusal.
func (g *Group) halt(refusal error) {
	g.m.closing.Store(true)
	g.m.rows.Stop()
	g.applyq.close()
	g.m.mu.Lock()
	defer g.m.mu.Unlock()
	g.endTerm(ErrUnknown)
	g.committer.refuseWaiting(refusal)
}

// fatal stops the Host, unless the error merely comes from stopping this replica, or from damage
// that the other replicas can repair.
func (g *Group) fatal(err error) {
	switch {
	case g.ctx.Err() != nil:
	case g.h.survives(g.id, err):
		g.stopDamaged(err)
	default:
		g.h.fatal(fmt.Errorf("group %d: %w", g.id, err))
	}
}

// erase deletes the log and the data of a replica that is not running.
func (h *Host) erase(id schema.GroupID, replica uint64) error {
	if err := raftlog.Erase(h.opts.Log, id, replica); err != nil {
		return err
	}
	return h.eraseData(id)
}

// eraseData durably deletes whatever the data store has of a group.
func (h *Host) eraseData(id schema.GroupID) error {
	if err := h.opts.Data.Clear(keys.GroupBounds(id)); err != nil {
		return err
	}
	return h.rows.Forget(id)
}

// storedReplicas returns the ID of the replica of each group in the log store. It first removes
// the replicas that Options.Struck names, and finishes interrupted removals.
func (h *Host) storedReplicas() (map[schema.GroupID]uint64, error) {
	logged := h.opts.Log.Groups()
	withData, err := groupsIn(h.opts.Data)
	if store.Damage(err) != nil {
		withData = logged // any of them may have some
	} else if err != nil {
		return nil, err
	}
	stored := map[schema.GroupID]uint64{}
	for _, id := range logged {
		replica, erased, err := raftlog.Replicas(h.opts.Log, id)
		switch {
		case err != nil:
		case replica == 0 && slices.Contains(withData, id):
			err = h.eraseData(id)
		case replica == 0:
		case h.opts.Struck != nil && h.opts.Struck(id, replica):
			err = h.erase(id, replica)
		default:
			stored[id] = replica
		}
		// Only the data of a dropped replica was touched. No group needs that data, and the group itself
		// may be gone, so the damage is survivable without other voters.
		if store.Damage(err) != nil {
			h.quarantine(id, max(replica, erased), err)
		} else if err != nil {
			return nil, fmt.Errorf("group %d: %w", id, err)
		}
	}
	return stored, nil
}
