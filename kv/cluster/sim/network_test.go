package sim

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// network carries messages late, twice, in another order, or not at all.
type network struct {
	paused atomic.Pointer[pausedCall]
	// beforeReply, if set, is called once, while the next reply to a forwarded statement is on its way.
	beforeReply atomic.Pointer[func()]

	w *world

	mu   sync.Mutex
	rng  *rand.Rand
	fair bool                  // nothing goes wrong any more
	deaf map[schema.NodeID]int // bits: 1 it is not heard, 2 it does not hear
	n    counts
	// stalled has the time until which the watches of a node receive nothing from etcd.
	stalled map[schema.NodeID]time.Time
	// delayed is a method whose next call breaks, and arrives after lateBy.
	delayed string
	// slowAsker is a node whose next call of the oracle takes half of lateBy, or 0.
	slowAsker schema.NodeID
	// drops, if set, sees a copy of each Raft message, which it may change, and says whether it is lost.
	drops atomic.Pointer[func(schema.GroupID, *replica.Message) bool]
	// lostGroups has the groups whose Raft messages are all lost, as keys.
	lostGroups sync.Map
	unlucky    string // one of unluckyMethods

	// calls counts the requests that are under way. Their handlers end with open.
	calls sync.WaitGroup
	open  context.Context
	close context.CancelFunc
}

func newNetwork(w *world) *network {
	n := &network{w: w, rng: rand.New(rand.NewPCG(w.seed, 2)), deaf: map[schema.NodeID]int{}, stalled: map[schema.NodeID]time.Time{}}
	n.open, n.close = context.WithCancel(context.Background())
	return n
}

func (n *network) setFair(fair bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.fair = fair
}

// chance returns true once in so many calls, and never while the network is fair.
func (n *network) chance(odds int) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return !n.fair && n.rng.IntN(odds) == 0
}

// stall keeps a node's copy of the metadata as it is for some time.
func (n *network) stall(id schema.NodeID, d time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.stalled[id] = time.Now().Add(d)
}

func (n *network) isStalled(id schema.NodeID) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return time.Now().Before(n.stalled[id])
}

func (n *network) cut(id schema.NodeID, mute, deaf bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.deaf[id] = 0
	if mute {
		n.deaf[id] |= 1
	}
	if deaf {
		n.deaf[id] |= 2
	}
}

func (n *network) heal() {
	n.mu.Lock()
	defer n.mu.Unlock()
	clear(n.deaf)
}

// pick returns a number below n.
func (n *network) pick(below int) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.rng.IntN(below)
}

// trace takes a message into counts.Trace.
func (n *network) trace(g schema.GroupID, m *replica.Message) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mix(uint64(time.Now().UnixNano()), uint64(g), uint64(m.GetType()), m.GetFrom(), m.GetTo(), m.GetTerm(), m.GetIndex(), m.GetCommit())
	for _, e := range m.GetEntries() {
		n.mix(xxhash.Sum64(e.GetData()))
	}
}

// mix takes words into counts.Trace. The caller holds mu.
func (n *network) mix(words ...uint64) {
	for _, w := range words {
		n.n.Trace = 31*n.n.Trace + int(w)
	}
}

var errLost = errors.New("sim: lost")

// delays returns when copies of a message arrive: none if it is lost.
func (n *network) delays(from, to schema.NodeID) (out []time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.deaf[from]&1 != 0 || n.deaf[to]&2 != 0 {
		return nil
	}
	if n.fair {
		return []time.Duration{time.Millisecond}
	}
	for copies := 1; copies > 0; copies-- {
		// Whole milliseconds: what arrives at once is dealt with at once, at half the cost.
		d := time.Duration(1+n.rng.IntN(3)) * time.Millisecond
		switch n.rng.IntN(50) {
		case 0:
			n.n.Lost++
			continue
		case 1:
			copies++
		case 2, 3:
			d += time.Duration(n.rng.IntN(120)) * time.Millisecond
		}
		out = append(out, d)
	}
	return out
}

// transport is the Transport of one boot of a node.
type transport struct {
	*network
	from *boot
}

func (w transport) Send(g schema.GroupID, m *replica.Message) bool {
	to := schema.ReplicaNode(m.GetTo())
	if _, lost := w.lostGroups.Load(g); lost || w.from.dead.Load() {
		return false
	}
	w.trace(g, m)
	for _, d := range w.delays(w.from.id, to) {
		m := proto.Clone(m).(*replica.Message)
		if w.isDropped(g, m) {
			continue
		}
		time.AfterFunc(d, func() {
			switch b := w.w.node(to).up(); {
			case b == nil:
			case replica.Urgent(m) || b.id%2 == 0:
				b.host.Receive(g, m)
			default:
				b.host.ReceiveAndRun(g, m)
			}
		})
	}
	return true
}

func (n *network) isDropped(g schema.GroupID, m *replica.Message) bool {
	drops := n.drops.Load()
	return drops != nil && (*drops)(g, m)
}

// AskWitness implements replica.WitnessAsker.
func (w transport) AskWitness(ctx context.Context, g schema.GroupID, follower uint64) (replica.Witness, bool) {
	if w.w.meta == nil {
		return replica.Witness{}, false // these worlds confirm leaders through Raft alone
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
	defer cancel()
	node := schema.ReplicaNode(follower)
	var witness replica.Witness
	if link(w).exchange(ctx, node, "witness", func(context.Context) bool {
		b := w.w.node(node).up()
		if b == nil {
			return false
		}
		if local := b.host.Group(g); local != nil {
			witness = local.Witness()
		}
		return !b.dead.Load()
	}) != nil {
		return replica.Witness{}, false
	}
	return witness, true
}

func (w transport) SendSnapshot(ctx context.Context, g schema.GroupID, m *replica.Message, write func(io.Writer) error) error {
	var state bytes.Buffer
	if err := write(&state); err != nil {
		return err
	}
	to := schema.ReplicaNode(m.GetTo())
	delays := w.delays(w.from.id, to)
	if len(delays) == 0 {
		return errLost
	}
	time.Sleep(delays[0])
	b := w.w.node(to).up()
	if b == nil || w.from.dead.Load() {
		return errLost
	}
	w.mu.Lock()
	w.n.Snapshots++
	w.mu.Unlock()
	return b.host.ReceiveSnapshot(ctx, g, proto.Clone(m).(*replica.Message), &state)
}
