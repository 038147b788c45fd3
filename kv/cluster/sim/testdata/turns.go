// This file joins package runtime in the builds that replay exactly; turns_test.go has the
// places that call it. The goroutines of a synctest bubble take turns: one of them runs, the
// others that could are kept from the scheduler, and a seed says whose turn is next.
//
// A turn ends when its goroutine waits for another one of the bubble or for time, yields, or
// ends. It goes on through all that depends on the machine: preemption, the collector, system
// calls, and waiting for a channel that is not the bubble's.

package runtime

import (
	"internal/stringslite"
	"unsafe"
)

// turns is the state of the one bubble that a process has at a time.
var turns struct {
	// Of the goroutine whose turn it is: the seed, a number for the turn, and what it has drawn from that, for
	// the order of events and for rand. What a turn draws does not reach the next, nor what it draws for rand
	// the order, since some of it depends on who was first to fill a library's cache.
	seed, turn, order, rand uint64

	mu    mutex
	taken bool
	n     int
	ready [1 << 14]guintptr // the first n wait for their turn
}

// beginTurns gives the first turn to the caller, who makes the bubble.
func beginTurns() {
	turns.seed, turns.taken = 0, true
	for _, c := range []byte(gogetenv("SIM_SEED")) {
		turns.seed = scramble(turns.seed + uint64(c))
	}
	beginTurn(turns.seed)
}

func beginTurn(turn uint64) { turns.turn, turns.order, turns.rand = turn, turn, ^turn }

// scramble is the output function of SplitMix64.
//
//go:nosplit
func scramble(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// draw returns the next number of the seed to a goroutine of the bubble, any number to others.
func draw(inBubble bool) uint32 {
	if !inBubble {
		return cheaprand()
	}
	return uint32(nextOf(&turns.order))
}

//go:nosplit
func nextOf(state *uint64) uint64 {
	*state += 0x9e3779b97f4a7c15
	return scramble(*state)
}

// endsTurn reports whether a goroutine gives up its turn for what it waits for.
func endsTurn(gp *g) bool {
	why := gp.waitreason
	return gp.bubble != nil && (why.isIdleInSynctest() || why.isMutexWait() || why == waitReasonSelect)
}

// awaitTurn is runqput for a runnable goroutine; one that needs a turn gets it when that has come.
func awaitTurn(gp *g, needs, next bool) {
	if needs {
		lock(&turns.mu)
		wait := turns.taken
		if turns.taken = true; wait {
			turns.ready[turns.n].set(gp)
			turns.n++
		}
		unlock(&turns.mu)
		if wait {
			return
		}
	}
	runqput(getg().m.p.ptr(), gp, next)
}

// passTurn ends a turn.
func passTurn() {
	var gp *g
	lock(&turns.mu)
	if turns.taken = turns.n > 0; turns.taken {
		beginTurn(scramble(turns.turn + 1))
		i := draw(true) % uint32(turns.n)
		turns.n--
		gp, turns.ready[i] = turns.ready[i].ptr(), turns.ready[turns.n]
	}
	unlock(&turns.mu)
	if gp != nil {
		runqput(getg().m.p.ptr(), gp, true)
	}
}

// yieldTurn is what Gosched does in a bubble.
func yieldTurn(gp *g) {
	casgstatus(gp, _Grunning, _Grunnable)
	dropg()
	awaitTurn(gp, true, true)
	passTurn()
	schedule()
}

// sync_beforeLock lets others come between two critical sections of Fasti's code now and then, as cores would.
//
//go:linkname sync_beforeLock sync.beforeLock
func sync_beforeLock() {
	if getg().bubble == nil {
		return
	}
	var callers [2]uintptr // Lock, unless it is inlined, and who calls it
	fpTracebackPCs(unsafe.Pointer(getfp()), callers[:])
	for _, pc := range callers {
		if stringslite.HasPrefix(funcname(findfunc(pc)), "github.com/dejaq/fasti/") {
			if draw(true)%16 == 0 {
				Gosched()
			}
			return
		}
	}
}
