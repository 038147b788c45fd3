package heal

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/placement"
	"github.com/dejaq/fasti/meta/schema"
)

// maxLag is by how many log entries a replica may trail its leader's last report without a warning.
const maxLag = 256

// Health returns what the manager has to know about the node.
func (h *Healer) Health() placement.Health {
	h.mu.Lock()
	defer h.mu.Unlock()
	health := placement.Health{Sick: time.Now().Before(h.sickUntil), Stalled: h.disk == stalled}
	for _, id := range slices.Sorted(maps.Keys(h.damaged)) {
		health.Damaged = append(health.Damaged, placement.Damage{Group: id, Replica: h.damaged[id], SoundCopy: h.soundCopies[id]})
	}
	return health
}

// Warnings returns a line for each fault of the node and for each repair that is under way. It reads
// only memory.
func (h *Healer) Warnings() (lines []string) {
	h.mu.Lock()
	disk := h.disk
	h.mu.Unlock()
	if disk == stalled {
		lines = append(lines, "the disk stalls: this node hands its groups over")
	}
	if disk == slow {
		lines = append(lines, fmt.Sprintf("the disk is slow: a sync takes %v, so this node hands its groups over", h.latency.times().Median.Round(time.Millisecond)))
	}
	if list := h.Health().Damaged; len(list) > 0 {
		total := len(list)
		found := len(slices.DeleteFunc(list, func(d placement.Damage) bool { return d.SoundCopy == 0 }))
		lines = append(lines, fmt.Sprintf("repairing damaged replicas: sound copies of %d of %d are verified", found, total))
	}
	view, groups := h.opts.Cluster.View(), h.opts.Host.Groups()
	silent, behind := 0, 0
	for _, g := range groups {
		if g.Silent() {
			silent++
		} else if disk != stalled && isBehind(g, view) { // a stalled applier may hold the group's mutex
			behind++
		}
	}
	if silent > 0 {
		lines = append(lines, fmt.Sprintf("%d of %d replicas are paused, so their groups lack a copy", silent, len(groups)))
	}
	if behind > 0 {
		lines = append(lines, fmt.Sprintf("catching up: %d of %d replicas are behind", behind, len(groups)))
	}
	return lines
}

// isBehind reports whether a replica waits for its first snapshot, or lacks many or old entries.
func isBehind(g *replica.Group, view *cluster.View) bool {
	leader, applied := view.GroupStatus(g.ID()), g.Applied()
	return leader != nil && (applied == 0 || applied+maxLag < leader.Applied || view.IsCatchingUp(g.ID(), schema.ReplicaNode(g.Replica())))
}
