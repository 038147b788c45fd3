package tso

import (
	"context"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// This file books commit timestamps in the near future, so that a large transaction can write its
// versions while everybody still reads below them. See "Scheduled commits" in docs/commit-protocol.md.
//
// A booking ends when the oracle moves past it. That is always safe, and at worst makes readers wait
// for the commit. So the durations below affect only latency.

const (
	// MaxLead is the furthest that a timestamp is booked ahead.
	MaxLead = 5 * time.Second
	// A booking ends if its commit reports no progress for maxSilence, and after maxAge in any case. The
	// latter must stay below the age at which groups refuse requests as late (replica.Options.RecordAge).
	maxSilence, maxAge = 5 * time.Second, 90 * time.Second
	// maxGap bounds the distance between the stopped clock and the booked timestamps. All other
	// transactions take their timestamps from that gap, which has 262,144 for each millisecond.
	maxGap = time.Second
	// A shorter commit gets 1/nestedShare of the gap below a longer one, if that is at least minNestedGap timestamps.
	nestedShare, minNestedGap = 16, 1 << 16
	// maxBookings bounds the bookings of a term. A further one ends the lowest.
	maxBookings = 256
	// fencingTimeout bounds the wait for the metadata that says whether a coordinator is alive.
	fencingTimeout = time.Second
)

// BookingRequest asks for the timestamps of a scheduled commit.
type BookingRequest struct {
	Txn replica.TxnID
	// Count is the number of consecutive timestamps, from 1 to MaxBatch.
	Count int
	// Lead is a low estimate of the time that the transaction needs to write its versions.
	Lead time.Duration
	// LockedGroups are the groups in which the transaction has locks that end with their leader's term.
	LockedGroups []schema.GroupID
}

// Action is what a BookingUpdate does. The numbers are sent between nodes.
type Action uint8

const (
	// Renew reports that the transaction is making progress.
	Renew Action = iota
	// Release reports that it has nothing more to write. The booking ends when its time has come, and
	// all lower ones have ended.
	Release
	// End ends the booking at once, with all lower ones.
	End
	// EndInGroup ends all bookings that list a group in LockedGroups.
	EndInGroup
)

// BookingUpdate changes the booking of a transaction, or those of a group.
type BookingUpdate struct {
	Action Action
	Txn    replica.TxnID
	Group  schema.GroupID
	// Remaining is the part of the Lead for the work that is left, in a Renew.
	Remaining time.Duration
}

// booking reserves the timestamps in [first, last].
type booking struct {
	txn          replica.TxnID
	lockedGroups []schema.GroupID
	first, last  uint64
	// stop is where the clock stops until the booking is released.
	stop       uint64
	isReleased bool
	remaining  time.Duration
	// These times come from the monotonic clock, because the oracle's own clock may jump.
	bookedAt, dueAt, renewedAt time.Time
	// aliveAt is a metadata revision at which the coordinator had not been fenced, or -1.
	aliveAt int64
}

// WatchFencing sets the function that reports whether a transaction's coordinator is alive at a
// metadata revision. It returns false if it cannot tell. Call WatchFencing before the first Now.
func (o *Oracle) WatchFencing(isAlive func(ctx context.Context, rev int64, txn replica.TxnID) bool) {
	o.isAlive = isAlive
}

// Book reserves timestamps that Now will skip, and returns the last of them. A repeated request gets
// the same answer for as long as its booking lasts.
func (o *Oracle) Book(ctx context.Context, r BookingRequest) (schema.Timestamp, error) {
	r.Lead = min(r.Lead, MaxLead)
	l, _, err := o.reserve(ctx, 1)
	for err == nil {
		// The stored bound must cover the booking, so that the next term starts above it (T4).
		last, missing := l.book(r, o.wall())
		if missing == 0 {
			o.noteStop(ctx, l)
			return schema.Timestamp(last), nil
		}
		err = o.raise(ctx, l, missing)
	}
	return 0, err
}

// UpdateBooking applies an update, and returns a new timestamp. The booking has ended if that timestamp
// is above it. An update of a booking that has already ended changes nothing.
func (o *Oracle) UpdateBooking(ctx context.Context, u BookingUpdate) (schema.Timestamp, error) {
	l, _, err := o.reserve(ctx, 1)
	if err != nil {
		return 0, err
	}
	l.update(u, o.wall())
	now, _, err := o.Now(ctx, 1) // this also confirms that no other oracle has taken over
	if u.Action != Renew && err == nil {
		o.noteStop(ctx, l)
	}
	return now, err
}

// span returns the number of timestamps in a duration.
func span(d time.Duration) uint64 { return uint64(d.Milliseconds()) << schema.LogicalBits }

// book adds a booking. If the bound is too low, it instead returns how many timestamps must fit below it.
func (l *lease) book(r BookingRequest, wall uint64) (last, missing uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if i := slices.IndexFunc(l.bookings, func(b *booking) bool { return b.txn == r.Txn }); i >= 0 {
		return l.bookings[i].last, 0
	}
	if len(l.bookings) == maxBookings {
		l.endThrough(0, wall)
	}
	// Changing next after the flag makes every concurrent reserve start again and see the flag.
	if !l.hasBookings.Swap(true) {
		l.next.Add(1)
	}
	next := l.next.Load()

	now, present := time.Now(), max(next, wall)
	b := &booking{
		txn: r.Txn, lockedGroups: r.LockedGroups, remaining: r.Lead, aliveAt: -1,
		bookedAt: now, renewedAt: now, dueAt: now.Add(r.Lead),
	}
	position := l.place(b, uint64(r.Count), next, present)
	if b.last >= l.bound.Load() {
		return 0, b.last + 1 - min(present, b.last)
	}
	l.bookings = slices.Insert(l.bookings, position, b)
	return b.last, 0
}

// place chooses the timestamps of a booking, and returns its position among the others. Commits become
// visible in the order of their timestamps, so it tries to put a short commit below a longer one.
func (l *lease) place(b *booking, count, next, present uint64) (position int) {
	gap := span(min(b.remaining/2, maxGap))
	b.first = present + span(b.remaining)
	for ; position < len(l.bookings); position++ {
		other := l.bookings[position]
		if b.first+count <= other.stop {
			break
		}
		from := max(next, other.stop)
		if share := (other.first - min(from, other.first)) / nestedShare; b.remaining < other.remaining && share >= minNestedGap+count {
			b.first, gap = from+share-count, share-count
			break
		}
		next = other.last + 1
		b.first = max(b.first, next+gap)
	}
	b.stop, b.last = b.first-gap, b.first+count-1
	return position
}

func (l *lease) update(u BookingUpdate, wall uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, b := range slices.Backward(l.bookings) {
		switch {
		case u.Action == End && b.txn == u.Txn, u.Action == EndInGroup && slices.Contains(b.lockedGroups, u.Group):
			l.endThrough(i, wall)
			return
		case u.Action == Renew && b.txn == u.Txn:
			b.renewedAt, b.remaining = time.Now(), u.Remaining
		case u.Action == Release && b.txn == u.Txn:
			b.isReleased, b.remaining = true, 0
		}
	}
}

// endThrough ends the bookings up to a position by moving past them. The caller holds mu.
func (l *lease) endThrough(position int, wall uint64) {
	l.noteLag(l.next.Load(), wall) // their commits become visible only now
	l.next.Store(max(l.next.Load(), l.bookings[position].last+1))
	l.bookings = slices.Delete(l.bookings, 0, position+1)
}

// isOver reports whether the lowest booking is to end now.
func (b *booking) isOver(now time.Time) bool {
	if b.isReleased {
		// Ending it earlier would put the timestamps ahead of the real time.
		return !now.Before(b.dueAt)
	}
	return now.Sub(b.renewedAt) > maxSilence || now.Sub(b.bookedAt) > maxAge
}

// reserveAroundBookings is reserve while there may be bookings.
func (l *lease) reserveAroundBookings(n, wall uint64) (first uint64, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for now := time.Now(); ; {
		next, clock := l.next.Load(), wall
		for _, b := range l.bookings {
			if !b.isReleased {
				clock = min(clock, b.stop)
			}
		}
		first = max(next, clock)
		switch {
		case len(l.bookings) > 0 && (first+n > l.bookings[0].first || l.bookings[0].isOver(now)):
			l.endThrough(0, wall)
		case first+n > l.bound.Load():
			return 0, false
		case l.next.CompareAndSwap(next, first+n):
			l.noteLag(first, wall)
			l.hasBookings.Store(len(l.bookings) > 0)
			return first, true
		}
	}
}

// endFencedBookings ends the bookings whose coordinators are fenced at the announced revision. Nodes
// release the locks of such a coordinator after they have announced that revision (T5).
func (o *Oracle) endFencedBookings(ctx context.Context, l *lease) {
	rev := o.metaRev.Load()
	var unchecked []*booking
	l.mu.Lock()
	for _, b := range l.bookings {
		if b.aliveAt < rev {
			unchecked = append(unchecked, b)
		}
	}
	l.mu.Unlock()
	if len(unchecked) == 0 {
		return
	}
	// A caller that is cancelled must not end the bookings of other transactions.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fencingTimeout)
	defer cancel()
	for _, b := range unchecked {
		if !o.isAlive(ctx, rev, b.txn) {
			l.update(BookingUpdate{Action: End, Txn: b.txn}, o.wall())
			continue
		}
		l.mu.Lock()
		b.aliveAt = max(b.aliveAt, rev)
		l.mu.Unlock()
	}
}
