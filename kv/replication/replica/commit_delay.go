package replica

import (
	"math"
	"time"
)

const (
	// minDelayClients is the number of concurrent commits from which a delay pays.
	minDelayClients = 4
	// maxCommitDelay bounds a delay, however slow the disks and the network are.
	maxCommitDelay = 2 * time.Millisecond
	// When maxMisses more delays have failed than have succeeded, the next pausedEntries get none.
	maxMisses, pausedEntries = 8, 256
	// contendedEntries is how many entries of a sole voter get no delay after a wait for a lock has begun.
	contendedEntries = 8
	// The estimate of the clients shrinks by these factors with each entry, and with each delay that runs out.
	clientsDecay, clientsCut = 255.0 / 256, 3.0 / 4
)

// commitDelay lets the clients of a busy group share fewer log entries, like PostgreSQL's commit_delay
// but without a setting. An entry waits for a part of the group's clients. Clients that do not come back
// soon enough switch the delay off.
//
// The group's mutex guards all fields.
type commitDelay struct {
	// size and began describe the newest entry.
	size  int
	began time.Time
	// clients estimates how many clients commit again as soon as they have their answer. It is the recent peak of
	// the concurrent commits, because at most moments some of those clients are between two commits.
	clients float64
	// wanted is the number of commits that end the current delay, which lasts from since to until at most. It is 0
	// without a delay.
	wanted       int
	since, until time.Time
	timer        *time.Timer
	// enough is the size of an entry for which the delay has paid.
	enough int
	// lockWaits is the last argument of that name to beginAsSoleVoter.
	lockWaits int64

	misses, paused int
}

// holds reports whether the waiting commits should wait for more to arrive.
func (d *commitDelay) holds(waiting int) bool {
	return waiting < d.wanted && time.Now().Before(d.until)
}

// noteEntry ends the delay, because an entry with size commits is being proposed.
func (d *commitDelay) noteEntry(size int) {
	if d.wanted > 0 {
		if d.timer.Stop(); size < d.wanted {
			d.clients *= clientsCut
		}
		if size >= d.enough {
			d.misses = max(0, d.misses-1)
		} else if d.misses++; d.misses == maxMisses {
			d.misses, d.paused = 0, pausedEntries
		}
	}
	d.size, d.began, d.wanted = size, time.Now(), 0
}

// mayBegin notes how many clients are present when an entry has landed, and reports whether the next may be delayed.
func (d *commitDelay) mayBegin(present int) bool {
	d.clients, d.paused = max(d.clients*clientsDecay, float64(present)), max(0, d.paused-1)
	return d.paused == 0 && d.clients >= minDelayClients
}

// begin may start a delay when no entry is in flight any more. wake is called if the delay runs out.
//
// A replicated entry costs a timestamp, four messages and three syncs. If the next one left as soon as the last is
// applied, the clients that have just been answered would narrowly miss it, and wait for two entries each. So it
// waits until most clients are back, but at most for the time of two entries.
func (d *commitDelay) begin(waiting int, wake func()) {
	present := d.size + waiting
	if !d.mayBegin(present) {
		return
	}
	// Among many clients one is always late, and waiting for it would leave the processors idle.
	d.enough = min(present-present/16, commitsPerEntry)
	d.hold(waiting, max(d.enough, d.partOfClients(0.75)), min(2*time.Since(d.began), maxCommitDelay), wake)
}

// beginAsSoleVoter is begin for a group without followers. queued and isSaturated are the results of
// admission.Controller.Saturation, and lockWaits counts the node's waits for locks so far.
//
// Such an entry costs only one sync, which is not worth an idle core. But on a fast disk it leaves with the first
// three or four commits, and its sync and its hand-overs between goroutines take a quarter of the processors' time.
// So while the cores are saturated, it waits for half of the clients. The other half keeps the cores busy during the sync.
func (d *commitDelay) beginAsSoleVoter(waiting, queued int, isSaturated bool, lockWaits int64, wake func()) {
	// A commit holds its locks while it waits, which would slow down the writers of a popular row.
	if lockWaits != d.lockWaits {
		d.lockWaits, d.paused = lockWaits, max(d.paused, contendedEntries+1)
	}
	if d.mayBegin(d.size+waiting+queued) && isSaturated {
		d.enough = max(waiting, 1) + 1
		d.hold(waiting, d.partOfClients(0.5), maxCommitDelay, wake)
	}
}

func (d *commitDelay) partOfClients(part float64) int {
	return min(int(math.Round(d.clients*part)), commitsPerEntry)
}

// hold starts a delay that ends with the wanted number of commits, or after some time with a call of wake.
func (d *commitDelay) hold(waiting, wanted int, delay time.Duration, wake func()) {
	if waiting < wanted {
		d.wanted, d.since = wanted, time.Now()
		d.until, d.timer = d.since.Add(delay), time.AfterFunc(delay, wake)
	}
}

// held returns how long the current delay has kept a commit that arrived at some time.
func (d *commitDelay) held(arrived time.Time) time.Duration {
	if d.wanted == 0 {
		return 0
	}
	// A wait beyond d.until has another cause than the delay.
	untilEnd := min(d.until.Sub(arrived), d.until.Sub(d.since))
	return max(0, untilEnd-max(0, time.Until(d.until)))
}
