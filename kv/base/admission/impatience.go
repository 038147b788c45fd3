package admission

import (
	"context"
	"sync"
	"time"

	"github.com/dejaq/fasti/meta/tick"
)

// Clients count as impatient once impatientAfter of their statements have been abandoned, each within
// impatienceLasts of the one before. A single cancel changes nothing.
const impatientAfter, impatienceLasts = 8, time.Second

// impatience knows whether clients are giving up on statements that have not begun.
type impatience struct {
	mu sync.Mutex
	// count is the length of the current series of such statements, which has ended at lastAt so far.
	count  int
	lastAt time.Duration
	// loginAt is when the last login was admitted while logins were paced.
	loginAt time.Duration
}

// NoteAbandoned reports a short statement that its client has given up on, in a queue of this node or another.
func (c *Controller) NoteAbandoned() {
	if c == nil {
		return
	}
	p, now := &c.impatience, c.now()
	p.mu.Lock()
	defer p.mu.Unlock()
	if now-p.lastAt > impatienceLasts {
		p.count = 0
	}
	p.count, p.lastAt = p.count+1, now
}

func (p *impatience) lasts(now time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.count >= impatientAfter && now-p.lastAt <= impatienceLasts
}

// Clients that time out close their connections and open new ones. A login and the planning of its
// statements cost as much as dozens of runs, so these alone would keep the node overloaded. While clients are
// impatient, logins therefore come at a limited rate, and the connected clients get their work done.
const (
	// loginsPerCore is that rate, for each second. It doubles for each loginRateDoubles in which no statement
	// has been abandoned, and ends after loginsPacedFor.
	loginsPerCore                    = 50
	loginRateDoubles, loginsPacedFor = 250 * time.Millisecond, 2 * time.Second
	// A login that is held back looks every loginPoll whether its client is still there.
	loginPoll = 100 * time.Millisecond
)

// AdmitLogin waits until a new client may log in, for at most maxOvertaken. It returns false if ctx has ended
// or the client has gone meanwhile.
func (c *Controller) AdmitLogin(ctx context.Context, isClientGone func() bool) bool {
	if c == nil {
		return true
	}
	for waited := time.Duration(0); waited < maxOvertaken && !c.takeLogin(waited > 0); waited += loginPoll {
		if tick.Sleep(ctx, loginPoll) != nil {
			return false
		}
		if isClientGone() {
			return false
		}
	}
	return true
}

// takeLogin reports whether a login may go on now. One that has waited gets only what new ones have left
// unused, because its client has less patience left.
func (c *Controller) takeLogin(hasWaited bool) bool {
	p, now := &c.impatience, c.now()
	p.mu.Lock()
	defer p.mu.Unlock()
	calm := max(now-p.lastAt, 0)
	if p.count < impatientAfter || calm >= loginsPacedFor {
		return true
	}
	gap := time.Second / time.Duration(loginsPerCore*c.share.cores) >> (calm / loginRateDoubles)
	if hasWaited {
		gap *= 2
	}
	if now-p.loginAt < gap {
		return false
	}
	p.loginAt = now
	return true
}
