package sim

import (
	"context"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// TestSim runs a few worlds of both kinds with Go's own scheduler: there goroutines run at once, and the race detector
// has something to look at.
func TestSim(t *testing.T) {
	m := newMetadata(t)
	synctest.Test(t, func(t *testing.T) {
		for s := uint64(1); s <= 8 && !t.Failed(); s++ {
			t.Logf("seed %d", s) // first: a world may end with the process
			if withTxn(s) {
				newWorld(t, s, m).run()
			} else {
				newWorld(t, s, nil).run()
			}
		}
	})
}

// TestTakeover lets rows rest, and then loses the node that has put them into a segment: the next has it.
func TestTakeover(t *testing.T) {
	m := newMetadata(t)
	for _, keyed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) { takeover(t, m, keyed) })
	}
}

func takeover(t *testing.T, m *metadata, keyed bool) {
	w := newWorld(t, 1, m)
	defer w.stop()
	w.packs = true
	m.createTable(t, true, keyed)
	w.start()
	w.fill()
	time.Sleep(time.Second)
	w.settle()
	for _, n := range w.nodes {
		require.True(t, w.sealed(n), "node %d", n.id)
	}
	w.crash(w.serving(func(ctx context.Context, s *service) { w.all(ctx, s) }))
	require.True(t, w.sealed(w.serving(func(ctx context.Context, s *service) { w.all(ctx, s) })))
}

// run lets clients work in a world where things go wrong, heals it and holds it against
// what they saw.
func (w *world) run() {
	defer w.stop()
	w.start()
	if w.packs {
		w.fill()
	}
	stop := make(chan struct{})
	for range clients {
		rng := rand.New(rand.NewPCG(w.seed, w.rng.Uint64()))
		if w.meta != nil {
			w.wg.Go(func() { w.session(rng, stop) })
		} else {
			w.wg.Go(func() { w.client(rng, stop) })
		}
	}
	w.trouble()
	close(stop)
	w.heal()
	w.wg.Wait()
	if w.collects {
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
			w.replace()
		}
	}
}
