package auth

import (
	"context"
	"hash/maphash"
	"net/netip"
	"slices"
	"sync"
	"time"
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
	// maxAddresses bounds each of the two generations of addresses, and maxUsers the roles of each address.
	maxAddresses = 8192
	maxUsers     = 16
)

// Throttle limits the rate at which an address can try passwords. It is safe for concurrent use.
//
// The failures of an address are answered one after the other, with growing delays. A delay alone would not
// stop a client that tries in parallel, or that takes silence for a failure and hangs up. So once the delays
// add up to maxBacklog, all passwords from that address are refused, and the answer is the same for the right one.
//
// A client that waits for its answers never gets there, so it cannot hold up correct logins from its address.
// A client that does get there affects only its own address, and only the roles that have failed from it.
type Throttle struct {
	// waiting holds one element for each answer that is being delayed.
	waiting chan struct{}
	seed    maphash.Seed
	now     func() time.Time

	mu sync.Mutex
	// When recent is full, it replaces older.
	recent, older map[netip.Addr]*failures
}

// failures is what a Throttle knows of one address.
type failures struct {
	count int
	// busyUntil is when the last failure is answered.
	busyUntil time.Time
	// users has hashes of the roles that have failed. If it is full, it stands for all roles.
	users []uint64
}

// NewThrottle returns a Throttle that keeps at most maxWaiting connections waiting.
func NewThrottle(maxWaiting int) *Throttle {
	return &Throttle{waiting: make(chan struct{}, maxWaiting), seed: maphash.MakeSeed(), now: time.Now, recent: map[netip.Addr]*failures{}}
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
	f := t.recent[key]
	if f == nil {
		f = t.older[key]
	}
	if f == nil || t.now().Sub(f.busyUntil) > forgetAfter {
		return nil
	}
	return f
}

func (t *Throttle) admitsLocked(f *failures, user string) bool {
	return f == nil || f.busyUntil.Sub(t.now()) < maxBacklog || len(f.users) < maxUsers && !slices.Contains(f.users, maphash.String(t.seed, user))
}

// Admits reports whether a client may try a password now. It saves the work of a check that Record would refuse.
func (t *Throttle) Admits(client netip.Addr, user string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.admitsLocked(t.findLocked(keyOf(client)), user)
}

// Record notes the result of a password's check. If isAdmitted is false, the client must not learn that
// result. Otherwise a failure must be answered after Wait has been called with delay.
func (t *Throttle) Record(client netip.Addr, user string, isCorrect bool) (delay time.Duration, isAdmitted bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := keyOf(client)
	f := t.findLocked(key)
	if isAdmitted = t.admitsLocked(f, user); !isAdmitted || isCorrect {
		// A success forgives nothing. Otherwise a client could log in to its own role between its guesses.
		return 0, isAdmitted
	}
	if f == nil {
		f = &failures{}
	}
	if t.recent[key] == nil && len(t.recent) == maxAddresses {
		t.recent, t.older = map[netip.Addr]*failures{}, t.recent
	}
	t.recent[key] = f
	if hash := maphash.String(t.seed, user); len(f.users) < maxUsers && !slices.Contains(f.users, hash) {
		f.users = append(f.users, hash)
	}
	now := t.now()
	delay = max(0, f.busyUntil.Sub(now))
	if f.count++; f.count > freeFailures {
		const doublings = 8 // enough to reach maxStep
		delay += min(firstStep<<min(f.count-freeFailures-1, doublings), maxStep)
	}
	f.busyUntil = now.Add(delay)
	return min(delay, maxBacklog+maxStep), true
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
	select {
	case <-time.After(delay):
	case <-ctx.Done():
	}
}
