package auth

import (
	"context"
	"hash/maphash"
	"net/netip"
	"sync"
	"time"

	"github.com/dejaq/fasti/meta/tick"
)

const (
	// freeFailures are not delayed. Each further one takes twice as long as the last, from firstStep to maxStep.
	freeFailures = 5
	firstStep    = 100 * time.Millisecond
	maxStep      = 2 * time.Second
	// maxBacklog is how far the delays of an address may reach into the future before it is refused.
	maxBacklog = 10 * time.Second
	// forgetAfter is how long the failures of an address are remembered after the last one.
	forgetAfter = 10 * time.Minute
	// suspectFor is how long a role can be refused after it has failed from an address.
	suspectFor = time.Minute
	// maxAddresses and maxSuspects bound each generation of the addresses, and of the roles that have failed.
	// Pushing a role out costs far more logins than the one guess that it gains.
	maxAddresses = 8192
	maxSuspects  = 1 << 16
)

// Throttle limits the rate at which an address can try passwords. It is safe for concurrent use.
//
// The failures of an address are answered one after the other, with growing delays. A delay alone would not
// stop a client that tries in parallel, or that takes silence for a failure and hangs up. So once the delays
// add up to maxBacklog, the roles that have recently failed from that address are refused, even with the right password.
//
// A client that waits for its answers never gets there, so it cannot hold up correct logins from its address.
// Other roles are never refused, because many clients can share the address of a proxy. The price is that an
// address gets one more guess for each role in every suspectFor.
type Throttle struct {
	// waiting holds one element for each answer that is being delayed.
	waiting chan struct{}
	seed    maphash.Seed
	now     func() time.Time

	mu        sync.Mutex
	addresses generations[netip.Addr, *failures]
	// suspects has the time of the last failure, by a hash of the address and the role.
	suspects generations[uint64, time.Time]
}

// generations is a map that forgets its older half when the recent half is full.
type generations[K comparable, V any] struct{ recent, older map[K]V }

func (g *generations[K, V]) get(key K) V {
	if v, ok := g.recent[key]; ok {
		return v
	}
	return g.older[key]
}

func (g *generations[K, V]) put(key K, v V, limit int) {
	if _, ok := g.recent[key]; g.recent == nil || !ok && len(g.recent) == limit {
		g.recent, g.older = map[K]V{}, g.recent
	}
	g.recent[key] = v
}

// failures is what a Throttle knows of one address.
type failures struct {
	count int
	// busyUntil is when the last failure is answered.
	busyUntil time.Time
}

// NewThrottle returns a Throttle that keeps at most maxWaiting connections waiting.
func NewThrottle(maxWaiting int) *Throttle {
	return &Throttle{waiting: make(chan struct{}, maxWaiting), seed: maphash.MakeSeed(), now: time.Now}
}

// keyOf returns the address under which the failures of a client count. The zero address is the Unix socket.
func keyOf(client netip.Addr) netip.Addr {
	client = client.Unmap()
	if client.Is6() && client.IsGlobalUnicast() && !client.IsPrivate() {
		// One machine on the internet can choose among all addresses of its /64 network.
		return netip.PrefixFrom(client, 64).Masked().Addr()
	}
	return client
}

// findLocked returns the failures of an address, or nil.
func (t *Throttle) findLocked(key netip.Addr) *failures {
	f := t.addresses.get(key)
	if f == nil || t.now().Sub(f.busyUntil) > forgetAfter {
		return nil
	}
	return f
}

func (t *Throttle) suspectKey(key netip.Addr, user string) uint64 {
	return maphash.Comparable(t.seed, [2]any{key, user})
}

func (t *Throttle) admitsLocked(key netip.Addr, user string) bool {
	f, now := t.findLocked(key), t.now()
	return f == nil || f.busyUntil.Sub(now) < maxBacklog || now.Sub(t.suspects.get(t.suspectKey(key, user))) > suspectFor
}

// Admits reports whether a client may try a password now. It saves the work of a check that Record would refuse.
func (t *Throttle) Admits(client netip.Addr, user string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.admitsLocked(keyOf(client), user)
}

// Record notes the result of a password's check. If isAdmitted is false, the client must not learn that
// result. Otherwise a failure must be answered after Wait has been called with delay.
func (t *Throttle) Record(client netip.Addr, user string, isCorrect bool) (delay time.Duration, isAdmitted bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := keyOf(client)
	f := t.findLocked(key)
	if isAdmitted = t.admitsLocked(key, user); !isAdmitted || isCorrect {
		// A success forgives nothing. Otherwise a client could log in to its own role between its guesses.
		return 0, isAdmitted
	}
	if f == nil {
		f = &failures{}
	}
	now := t.now()
	t.addresses.put(key, f, maxAddresses)
	t.suspects.put(t.suspectKey(key, user), now, maxSuspects)
	delay = max(0, f.busyUntil.Sub(now))
	if f.count++; f.count > freeFailures {
		const doublings = 8 // enough to reach maxStep
		delay += min(firstStep<<min(f.count-freeFailures-1, doublings), maxStep)
	}
	delay = min(delay, maxBacklog+maxStep)
	f.busyUntil = now.Add(delay)
	return delay, true
}

// Wait returns after delay, or when ctx ends. If too many connections are waiting, it returns at once, so
// that they cannot use up the node's sockets. Record limits the rate of their addresses all the same.
func (t *Throttle) Wait(ctx context.Context, delay time.Duration) {
	select {
	case t.waiting <- struct{}{}:
		defer func() { <-t.waiting }()
	default:
		return
	}
	_ = tick.Sleep(ctx, delay)
}
