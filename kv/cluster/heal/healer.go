package heal

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
	"github.com/dejaq/fasti/kv/base/background"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
)

const (
	// methodCondition returns a node's condition as JSON. It reads only memory.
	methodCondition = "heal.condition"
	// checkEvery is how often a node looks at itself. A look at a healthy node costs no I/O.
	checkEvery = 200 * time.Millisecond
	// askTimeout is how long a peer may take to tell its condition.
	askTimeout = time.Second
	// transferTimeout limits a handover. It is just below the time after which Raft gives up.
	transferTimeout = 900 * time.Millisecond
	// transferPause follows a failed handover, because the group takes no writes during one.
	transferPause = 3 * time.Second
	// probation is how long a node must be well before it gets leaders again.
	probation = time.Minute
)

// Options configures a Healer. All fields but ScrubFile are required.
type Options struct {
	Cluster *cluster.Cluster
	Host    *replica.Host
	Data    *store.Store
	// ScrubFile is the path at which the check of the data files keeps its position.
	ScrubFile string
	// Network reaches the other nodes, and Mux receives their calls.
	Network wire.Network
	Mux     *wire.Mux
	// Room returns how many bytes fit on the disk before it is nearly full. It is negative then.
	Room func() int64
	// SyncDisk writes a few bytes to the node's disk and syncs them.
	SyncDisk func() error
	// Resign hands the leadership of the metadata store to one of the heirs, if this node has it.
	Resign func(ctx context.Context, heirs []schema.NodeID)
	Logger *slog.Logger
}

// Healer looks after the health of one node. It is safe for concurrent use.
type Healer struct {
	opts    Options
	latency latency
	workers sync.WaitGroup
	// handing has the IDs of the groups that are being handed over, and resigning is set while the
	// metadata store is.
	handing   sync.Map
	resigning atomic.Bool

	mu sync.Mutex
	// disk and damaged are the findings of the last check.
	disk      fault
	damaged   map[schema.GroupID]uint64
	sickUntil time.Time
	// soundCopies has a verified replica for some of the damaged groups.
	soundCopies map[schema.GroupID]uint64
}

// New returns a Healer that does nothing until Run is called.
func New(o Options) *Healer { return &Healer{opts: o, soundCopies: map[schema.GroupID]uint64{}} }

// Run works until ctx ends.
func (h *Healer) Run(ctx context.Context) {
	defer h.opts.Mux.Handle(methodCondition, func(context.Context, []byte) ([]byte, error) { return json.Marshal(h.condition()) })()
	defer h.opts.Mux.Handle(methodVerify, h.serveVerify)()
	// A single node has nobody to turn to, and should otherwise leave its disk alone when it is idle.
	inCluster := func(name string, every time.Duration, step func(context.Context)) background.Job {
		return background.Job{Name: name, Class: admission.Vital, Every: every, Run: background.Do(func(ctx context.Context) {
			if len(h.opts.Cluster.View().Nodes()) == 1 {
				background.RunAgainIn(ctx, tick.Until(time.Second))
				return
			}
			step(ctx)
		})}
	}
	defer h.workers.Wait()
	h.opts.Host.Background().Serve(ctx,
		background.Job{Name: "scrub", Class: admission.Optional, Every: scrubEvery, Run: background.Step(h.scrub)},
		inCluster("disk_health", probeEvery, func(context.Context) { h.latency.measure(h.opts.SyncDisk) }),
		inCluster("disk_health", checkEvery, h.check),
		inCluster("disk_health", findCopiesEvery, h.findSoundCopies))
}

func (h *Healer) condition() condition {
	return condition{Syncs: h.latency.times(), Full: h.opts.Room() < 0, Damaged: h.opts.Host.Damaged()}
}

// check finds the node's faults and applies their remedies.
func (h *Healer) check(ctx context.Context) {
	self, view, d := h.opts.Cluster.Node(), h.opts.Cluster.View(), diagnosis{}
	if h.condition().suspect() {
		d = h.askPeers(ctx, view)
	}
	d[self] = h.condition() // after the peers, because a stall of all disks may have just ended
	h.record(d[self], d.disk(self))
	if d.disk(self) != healthy && h.resigning.CompareAndSwap(false, true) {
		heirs := slices.DeleteFunc(slices.Sorted(maps.Keys(d)), func(id schema.NodeID) bool { return d.disk(id) != healthy })
		h.workers.Go(func() {
			defer h.resigning.Store(false)
			h.opts.Resign(ctx, heirs)
		})
	}
	for _, g := range h.opts.Host.Groups() {
		if own := d.fault(self, g.ID()); own != healthy && g.Serving() != 0 {
			h.handOver(ctx, g, func(heir uint64) bool { return d.fault(schema.ReplicaNode(heir), g.ID()) < own })
		}
		g.SetSilent(h.mustBeSilent(g, view, d))
	}
}

// askPeers returns the conditions of the nodes that share a group with this one.
func (h *Healer) askPeers(ctx context.Context, view *cluster.View) diagnosis {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	self, d := h.opts.Cluster.Node(), diagnosis{}
	asked := map[schema.NodeID]bool{self: true}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, g := range view.Groups() {
		_, here := g.ReplicaOn(self)
		for _, r := range g.Replicas {
			if !here || asked[r.Node] || !view.Up(r.Node) {
				continue
			}
			asked[r.Node] = true
			calls.Go(func() {
				var c condition
				if response, err := h.opts.Network.Call(ctx, r.Node, methodCondition, nil); err == nil && json.Unmarshal(response, &c) == nil {
					mu.Lock()
					defer mu.Unlock()
					d[r.Node] = c
				}
			})
		}
	}
	calls.Wait()
	return d
}

// record stores the findings of a check.
func (h *Healer) record(own condition, disk fault) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if disk > h.disk {
		// The log may be on the same disk, so the check must not wait for it.
		h.workers.Go(func() {
			h.opts.Logger.Warn("the disk is much slower than those of other nodes; handing leaders over", slog.Bool("stalled", disk == stalled))
		})
	}
	h.disk, h.damaged = disk, own.Damaged
	maps.DeleteFunc(h.soundCopies, func(id schema.GroupID, _ uint64) bool { return own.Damaged[id] == 0 })
	if disk != healthy || own.Full || len(own.Damaged) > 0 {
		h.sickUntil = time.Now().Add(probation)
	}
}

// handOver starts to give a group to a fit replica. It does not wait, because Raft may be stuck on the disk.
func (h *Healer) handOver(ctx context.Context, g *replica.Group, fit func(replica uint64) bool) {
	if _, busy := h.handing.LoadOrStore(g.ID(), true); busy {
		return
	}
	h.workers.Go(func() {
		defer h.handing.Delete(g.ID())
		transfer, cancel := context.WithTimeout(ctx, transferTimeout)
		defer cancel()
		if heir := g.Successor(fit); heir != 0 && g.Transfer(transfer, heir) != nil {
			_ = tick.Sleep(ctx, transferPause)
		}
	})
}

// mustBeSilent reports whether a replica should take no part in its group for now.
func (h *Healer) mustBeSilent(g *replica.Group, view *cluster.View, d diagnosis) bool {
	self, desc := h.opts.Cluster.Node(), view.Group(g.ID())
	leads := g.Leader() == g.Replica()
	switch {
	case desc == nil || !d.canSpare(self, desc, g.Voters()):
		return false
	case d.disk(self) == stalled:
		// A leader that has failed to hand over stops its heartbeats, so that the others hold an election.
		return !leads || d[self].Syncs.Waiting > stallAfter+transferTimeout
	case !d[self].Full || g.ID() == schema.SystemGroup:
		return false
	}
	return !leads && !wouldShrink(g, view.GroupStatus(g.ID()))
}

// wouldShrink reports whether a replica would free space by catching up with its leader's last report.
// Otherwise a full node would never learn of the DELETE or DROP that was meant to help it.
func wouldShrink(g *replica.Group, leader *cluster.GroupStatus) bool {
	if leader == nil || leader.Applied <= g.Applied() {
		return false
	}
	var size int64
	for _, s := range leader.Shards {
		size += s.Bytes
	}
	return size < g.Bytes()
}
