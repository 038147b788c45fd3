package background

import "time"

// Status describes the jobs of one name. Nodes send it to each other.
type Status struct {
	Name, Class string
	// State is "running", "waiting", "held" or "idle".
	State string
	// WaitingFor is "turn", "retry" or "delay" in the state "waiting", and "release" in the state "held".
	WaitingFor string
	// HeldUntil is zero without a hold.
	HeldUntil time.Time
	Debt      float64
	// Waited is how long the runs have waited for turns, and Worked is the remainder of their durations.
	Worked, Waited           time.Duration
	Runs, Failures           int64
	LastSuccess, LastErrorAt time.Time
	LastError                string
}

// Statuses describes the registered jobs, in the order of their names.
func (r *Registry) Statuses() (all []Status) {
	r.mu.Lock()
	runners := r.runners()
	r.mu.Unlock()
	debts := map[string]float64{}
	for _, w := range runners {
		debts[w.Name] = max(debts[w.Name], w.readDebt())
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	for i, w := range runners {
		if i == 0 || w.kind != runners[i-1].kind {
			s := w.kind.status(time.Now())
			s.Debt = debts[s.Name]
			all = append(all, s)
		}
	}
	return all
}

// status shows the state of the kind's most active job. The Registry's mutex is held.
func (k *kind) status(now time.Time) Status {
	s := k.totals
	var isRunning, wantsTurn, hasFailed, hasWork bool
	for _, w := range k.runners {
		if w.heldFor(now) > 0 {
			s.HeldUntil = w.registry.heldUntil(w.Name)
		}
		if w.active != nil {
			w.addTimes(&s, now)
			isWaiting := w.Task.IsWaiting()
			isRunning, wantsTurn = isRunning || !isWaiting, wantsTurn || isWaiting
		}
		hasFailed, hasWork = hasFailed || w.failure != "", hasWork || w.hasWork
	}
	// An unfinished wait counts as work until it ends. Counters must not go back then.
	k.shownWork = max(k.shownWork, s.Worked)
	s.Worked = k.shownWork
	switch {
	case isRunning:
		s.State = "running"
	case wantsTurn:
		s.State, s.WaitingFor = "waiting", "turn"
	case !s.HeldUntil.IsZero():
		s.State, s.WaitingFor = "held", "release"
	case hasFailed:
		s.State, s.WaitingFor = "waiting", "retry"
	case hasWork:
		s.State, s.WaitingFor = "waiting", "delay"
	default:
		s.State = "idle"
	}
	return s
}
