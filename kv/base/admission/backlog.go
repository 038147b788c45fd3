package admission

// minBacklog is the number of waiting statements from which the cores count as busy.
const minBacklog = 2

// Backlog stands for the short statements that waited for a slot at some moment. While one of them
// still waits, the cores have work, so other work can be put off without making them idle.
// The zero value has been served.
type Backlog struct {
	slots *slots
	// end is the value of slots.dequeued at which as many statements have left the queue.
	end int64
}

// IsServed reports whether the queue has moved on by the length of the backlog.
func (b Backlog) IsServed() bool { return b.slots == nil || b.slots.dequeued.Load() >= b.end }

// backlogWatch is a function that waits for the end of a Backlog.
type backlogWatch struct {
	end    int64
	served func()
}

// WatchBacklog returns the statements that wait now, and calls served once that backlog is served. served
// must return at once, and must not call the Controller. If hardly any statement waits, or c is nil, the
// result is the zero Backlog and served is never called.
func (c *Controller) WatchBacklog(served func()) Backlog {
	if c == nil {
		return Backlog{}
	}
	s := &c.statements
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stats.Waiting < minBacklog || len(s.watches) == maxWatches {
		return Backlog{}
	}
	end := s.dequeued.Load() + int64(s.stats.Waiting)
	s.watches = append(s.watches, backlogWatch{end, served})
	return Backlog{s, end}
}

// maxWatches bounds the calls of WatchBacklog whose backlogs are not served yet.
const maxWatches = 4096

// countDequeued counts a statement that leaves the queue; mu is held. The watches are in the order of
// their ends, because an end is the number of statements that had joined the queue.
func (s *slots) countDequeued() {
	n := s.dequeued.Add(1)
	for len(s.watches) > 0 && s.watches[0].end <= n {
		s.watches[0].served()
		s.watches[0], s.watches = backlogWatch{}, s.watches[1:]
	}
}
