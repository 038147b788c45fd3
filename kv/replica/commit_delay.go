package replica

import "time"

const (
	// minDelayClients is the number of concurrent commits from which a delay pays.
	minDelayClients = 4
	// maxCommitDelay bounds a delay, however slow the disks and the network are.
	maxCommitDelay = 2 * time.Millisecond
	// When maxMisses more delays have run out than have succeeded, the next pausedEntries get none.
	maxMisses, pausedEntries = 8, 256
)

// commitDelay lets the clients of a busy group share fewer log entries, like PostgreSQL's commit_delay
// but without a setting. A replicated entry costs a timestamp, four messages and three syncs.
//
// If the next entry left as soon as the last one is applied, the clients that have just been answered
// would narrowly miss it, and wait for two entries each. So it waits until most clients are back, but at
// most for the time of two entries. Clients that do not come back that soon switch the delay off.
// The group's mutex guards all fields.
type commitDelay struct {
	// size and began describe the newest entry.
	size  int
	began time.Time
	// wanted is the number of commits that end the current delay before until. It is 0 without a delay.
	wanted int
	until  time.Time
	timer  *time.Timer

	misses, paused int
}

// holds reports whether so many commits should wait for more.
func (d *commitDelay) holds(waiting int) bool {
	return waiting < d.wanted && time.Now().Before(d.until)
}

// noteEntry ends the delay, because an entry with so many commits begins.
func (d *commitDelay) noteEntry(size int) {
	if d.wanted > 0 {
		d.timer.Stop()
		if size >= d.wanted {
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
	delay := min(2*time.Since(d.began), maxCommitDelay)
	d.wanted, d.until = wanted, time.Now().Add(delay)
	d.timer = time.AfterFunc(delay, wake)
}
