package tablelock

import (
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// Claim is a cluster-wide lock, of this node or another, as this node's Manager knows it.
type Claim struct {
	holder  Holder
	id      live.LockID
	storage schema.TableID
	mode    Mode

	granted   chan struct{}
	isGranted bool
}

// Storage returns the storage ID of the claimed table.
func (c *Claim) Storage() schema.TableID { return c.storage }

// Mode returns the claimed mode.
func (c *Claim) Mode() Mode { return c.mode }

// Granted returns a channel that is closed when this node has granted the claim.
func (c *Claim) Granted() <-chan struct{} { return c.granted }

// Claim returns a claim that has been applied, or nil.
func (l *Manager) Claim(id live.LockID) *Claim {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.claims[id]
}

// AppliedRev returns the revision of the registry that the claims reflect.
func (l *Manager) AppliedRev() int64 { return l.applied.Load() }

// ApplyClaims makes the claims reflect a view of the registry, unless a newer view has been applied.
// It calls ending for each claim that has ended, before any waiter can get the table. ending must
// not call the Manager.
func (l *Manager) ApplyClaims(v *live.View, ending func(storage schema.TableID)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if v.ChangedRev() <= l.applied.Load() {
		return
	}
	current := make(map[live.LockID]*Claim, len(v.Locks()))
	for _, lock := range v.Locks() {
		c := l.claims[lock.LockID]
		if c == nil {
			c = &Claim{id: lock.LockID, storage: lock.Storage, mode: Mode(lock.Mode), granted: make(chan struct{})}
			if c.mode >= numModes {
				c.mode = AccessExclusive
			}
			c.holder = Holder{Session: replica.SessionID(lock.Session), Txn: lock.Txn, claimRev: lock.Rev}
			l.addClaim(c)
		}
		current[c.id] = c
	}
	for id, c := range l.claims {
		if current[id] == nil {
			ending(c.storage)
			l.removeClaim(c)
		}
	}
	l.claims = current
	l.applied.Store(v.ChangedRev())
}

// addClaim queues a claim behind all earlier ones; mu is held.
func (l *Manager) addClaim(c *Claim) {
	t := l.lockOf(c.storage)
	t.claims = append(t.claims, c)
	t.waiting[c.mode]++
	t.askToGiveWay(&c.holder, c.mode)
	t.grantClaims()
}

// removeClaim releases or withdraws a claim; mu is held.
func (l *Manager) removeClaim(c *Claim) {
	t := l.m[c.storage]
	t.claims = slices.DeleteFunc(t.claims, func(x *Claim) bool { return x == c })
	if !c.isGranted {
		t.waiting[c.mode]--
	} else {
		l.noteRelease(c.storage, c.mode)
	}
	t.holders = slices.DeleteFunc(t.holders, func(h tableHolder) bool { return h.Holder == &c.holder })
	l.wake(c.storage, t)
}

// claimBlockers returns what keeps the claim at position i from being granted. Earlier claims count
// even while they wait, so that all nodes grant conflicting claims in the same order.
func (t *tableLock) claimBlockers(i int) []*Holder {
	c := t.claims[i]
	list := t.blockers(&c.holder, c.mode)
	for _, earlier := range t.claims[:i] {
		if !earlier.isGranted && earlier.holder.Txn != c.holder.Txn && c.mode.conflicts(earlier.mode) {
			list = append(list, &earlier.holder)
		}
	}
	return list
}

func (t *tableLock) grantClaims() {
	for i, c := range t.claims {
		if !c.isGranted && len(t.claimBlockers(i)) == 0 {
			t.waiting[c.mode]--
			t.holders = append(t.holders, tableHolder{&c.holder, c.mode, time.Now()})
			c.isGranted = true
			close(c.granted)
		}
	}
}
