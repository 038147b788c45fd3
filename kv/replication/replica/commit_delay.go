package replica

import (
	"time"

	"github.com/dejaq/fasti/kv/base/admission"
)

const (
	// minDelayClients is the number of concurrent commits from which a delay pays.
	minDelayClients = 4
	// maxCommitDelay bounds a delay, however slow the disks and the network are.
	maxCommitDelay = 2 * time.Millisecond
	// When maxMisses more delays have run out than have succeeded, the next pausedEntries get none.
	maxMisses, pausedEntries = 8, 256
	// contendedEntries is how many entries of a sole voter get no delay after a wait for a lock has begun.
	contendedEntries = 8
)

// commitDelay lets the clients of a busy group share fewer log entries, like PostgreSQL's commit_delay
// but without a setting. A replicated entry costs a timestamp, four messages and three syncs.
//
// If the next entry left as soon as the last one is applied, the clients that have just been answered
// would narrowly miss it, and wait for two entries each. So it waits until most clients are back, but at
// most for the time of two entries. Clients that do not come back that soon switch the delay off.
//
// An entry of a sole voter costs only one sync, which is not worth an idle core. So that entry waits only
// for the statements that are queueing for a core anyway (beginBehindBacklog).
//
// The group's mutex guards all fields.
type commitDelay struct {
	// size and began describe the newest entry.
	size  int
	began time.Time
	// wanted is the number of commits that end the current delay before until. It is 0 without a delay.
	wanted int
	until  time.Time
	timer  *time.Timer
	// If isBehindBacklog is set, the delay also ends when backlog has been served.
	isBehindBacklog bool
	backlog         admission.Backlog
	// enough is the size of an entry for which the delay has paid.
	enough int
	// lockWaits is the last argument of that name to beginBehindBacklog.
	lockWaits int64

	misses, paused int
}

// holds reports whether so many commits should wait for more.
func (d *commitDelay) holds(waiting int) bool {
	return waiting < d.wanted && (!d.isBehindBacklog || !d.backlog.IsServed()) && time.Now().Before(d.until)
}

// noteEntry ends the delay, because an entry with so many commits begins.
func (d *commitDelay) noteEntry(size int) {
	if d.wanted > 0 {
		d.timer.Stop()
		if size >= d.enough {
			d.misses = max(0, d.misses-1)
		} else if d.misses++; d.misses == maxMisses {
			d.misses, d.paused = 0, pausedEntries
		}
	}
	d.size, d.began, d.wanted = size, time.Now(), 0
}

// begin may start a delay when no entry is in flight any more. wake is called if the delay runs out.
func (d *commitDelay) begin(waiting int, wake func()) {
	// Among many clients one is always late, and waiting for it would leave the processors idle.
	clients := d.size + waiting
	wanted := min(clients-clients/16, commitsPerEntry)
	if d.paused = max(0, d.paused-1); d.paused > 0 || clients < minDelayClients || waiting >= wanted {
		return
	}
	d.isBehindBacklog, d.enough = false, wanted
	d.hold(wanted, min(2*time.Since(d.began), maxCommitDelay), wake)
}

// beginBehindBacklog is begin for a sole voter. lockWaits counts the node's waits for locks so far.
//
// On a fast disk, an entry leaves with the first two or three commits, and its sync and its hand-overs between
// goroutines take a third of the processors' time. When statements queue for a core, that time is missing for
// them. So the entry waits until those statements have begun to run. The delay is thus no longer than the
// queue, and the cores never run out of work because of it.
func (d *commitDelay) beginBehindBacklog(waiting int, cores *admission.Controller, lockWaits int64, wake func()) {
	// A commit holds its locks while it waits, which would slow down the writers of a popular row.
	if lockWaits != d.lockWaits {
		d.lockWaits, d.paused = lockWaits, max(d.paused, contendedEntries+1)
	}
	if d.paused = max(0, d.paused-1); d.paused > 0 {
		return
	}
	if d.backlog = cores.WatchBacklog(wake); !d.backlog.IsServed() {
		d.isBehindBacklog, d.enough = true, max(waiting, 1)+1
		d.hold(commitsPerEntry, maxCommitDelay, wake)
	}
}

// heldBehindBacklog returns about how long the current delay has kept a commit that arrived at some time. It
// is 0 unless that delay is behind a backlog.
func (d *commitDelay) heldBehindBacklog(arrived time.Time) time.Duration {
	if d.wanted == 0 || !d.isBehindBacklog {
		return 0
	}
	// The delay began maxCommitDelay before until. Whatever keeps a commit beyond until is something else.
	untilEnd := min(d.until.Sub(arrived), maxCommitDelay)
	return max(0, untilEnd-max(0, time.Until(d.until)))
}

// hold starts a delay that ends with so many commits, or after some time with a call of wake.
func (d *commitDelay) hold(wanted int, delay time.Duration, wake func()) {
	d.wanted, d.until = wanted, time.Now().Add(delay)
	d.timer = time.AfterFunc(delay, wake)
}
