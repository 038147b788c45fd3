package sim

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// simWorlds is how many seeds TestSim runs.
const simWorlds = 4

// TestSim runs a few worlds of both kinds with Go's own scheduler: there goroutines run at once, and the race detector
// has something to look at.
func TestSim(t *testing.T) {
	for s := uint64(1); s <= simWorlds && !t.Failed(); s++ {
		t.Logf("seed %d", s) // first: a world may end with the process
		synctest.Test(t, func(t *testing.T) { newWorld(t, s).run() })
	}
}

// TestTakeover lets rows become idle, and then loses the node that has put them into a segment. The
// other replicas have the segment too.
func TestTakeover(t *testing.T) {
	gotest.Slow(t)
	for _, keyed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) { takeover(t, keyed) })
	}
}

func takeover(t *testing.T, keyed bool) {
	w := newWorld(t, 1)
	defer w.stop()
	w.packs, w.collects = true, true
	w.startCluster(keyed)
	w.settle()
	w.fill()
	time.Sleep(time.Second)
	w.settle()
	group := w.nodes[0].up().roles.cluster.View().AllShards(w.meta.table.Storage())[0].Group
	replicas, _ := w.members(group)
	for _, r := range replicas {
		require.True(t, w.sealed(w.node(r.id)), "node %d", r.id)
	}
	w.crash(w.node(replicas[0].id))
	w.all()
}

// startCluster starts a world with metadata, and leaves its network fair.
func (w *world) startCluster(keyed bool) {
	w.meta.createTable(w.t, w.packs, keyed, w.inOneGroup)
	w.net.setFair(true)
	w.start()
}

// run lets clients work in a world where things go wrong, heals it and holds it against
// what they saw.
func (w *world) run() {
	defer w.stop()
	if w.meta == nil {
		w.start()
	} else {
		w.inOneGroup = w.seed%8 == 1 || w.seed%16 == 7
		w.lendsWrites = w.seed%10 == 3
		w.startCluster(w.rng.IntN(2) == 0)
		// In the other worlds, the faults begin while the groups grow from one replica to three.
		if w.rng.IntN(4) > 0 {
			w.settle()
		}
		if w.packs {
			w.fill()
		}
		w.net.setFair(false)
	}
	stop := make(chan struct{})
	// A move needs a moment without long writers, and all nodes. So its worlds have fewer clients, and begin
	// with no faults but those of the network.
	moves, sessions := w.seed%4 == 3, clients
	if moves {
		sessions /= 2
	}
	for range sessions {
		rng := rand.New(rand.NewPCG(w.seed, w.rng.Uint64()))
		if w.meta != nil {
			w.wg.Go(func() { w.session(rng, stop) })
		} else {
			w.wg.Go(func() { w.client(rng, stop) })
		}
	}
	if moves {
		rng := rand.New(rand.NewPCG(w.seed, 2))
		w.wg.Go(func() { w.moveShards(rng, stop) })
		time.Sleep(8 * time.Second)
	}
	w.trouble()
	close(stop)
	w.heal()
	w.wg.Wait()
	if w.collects {
		w.settle()
		w.collectAll()
	}
	w.settle()
	w.check()
}

// trouble lasts some simulated seconds.
func (w *world) trouble() {
	for end := time.Now().Add(8 * time.Second); time.Now().Before(end); {
		time.Sleep(time.Duration(w.rng.IntN(600)) * time.Millisecond)
		n := w.leading()
		if w.packs && w.sealed(n) {
			w.Sealed++
		}
		if w.meta != nil && w.rng.IntN(2) == 0 {
			w.troubleCluster()
			continue
		}
		switch w.rng.IntN(8) {
		case 0, 1:
			w.crash(n)
			down := time.Duration(w.rng.IntN(1600)) * time.Millisecond
			if w.rng.IntN(3) == 0 {
				down = 0
			}
			w.wg.Go(func() { time.Sleep(down); w.restart(n) })
		case 2:
			w.net.cut(n.id, true, true)
		case 3:
			w.net.cut(n.id, w.rng.IntN(2) == 0, w.rng.IntN(2) == 0)
		case 4, 5:
			w.net.heal()
		case 6:
			w.transfer(n)
		case 7:
			if w.meta == nil {
				w.replace()
			} else {
				w.net.heal()
			}
		}
	}
}

// troubleCluster causes one of the faults that need metadata.
func (w *world) troubleCluster() {
	anyNode := func() *node { return w.nodes[w.rng.IntN(len(w.nodes))] }
	stall := func() { w.net.stall(anyNode().id, time.Duration(w.rng.IntN(2000))*time.Millisecond) }
	switch w.rng.IntN(9) {
	case 0, 1:
		w.declareDead(anyNode())
	case 2, 3:
		stall() // so that the nodes disagree about the death
		w.declareDead(anyNode())
	case 4:
		stall()
	case 5, 6:
		w.meta.full.Store(uint32(anyNode().id))
	case 7:
		w.meta.outsider.Store(uint32(anyNode().id))
	case 8:
		slowOrStalled := []time.Duration{100 * time.Millisecond, 4 * time.Second}
		w.meta.syncTime.Store(int64(slowOrStalled[w.rng.IntN(2)]))
		w.meta.slow.Store(uint32(anyNode().id))
	}
}
