package due

import (
	"context"
	"math"
	"sync"
)

const (
	// maxSetBytes bounds the memory of a set of due_by values. valueOverhead is what a map needs
	// for a value in addition to its bytes.
	maxSetBytes   = 1 << 20
	valueOverhead = 48
	// flushEvery is how many entries are read at most before what they announce is published.
	flushEvery = 256
)

// valueSet holds the encoded due_by values that can have due rows: those that the last catch-up
// found, and those that were announced since.
type valueSet struct {
	mu     sync.Mutex
	values map[string]bool
	bytes  int
	// complete is false before the first catch-up, and when the values do not fit.
	complete bool
}

func (s *valueSet) add(by string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.complete || s.values[by] {
		return
	}
	s.values[by] = true
	if s.bytes += len(by) + valueOverhead; s.bytes > maxSetBytes {
		s.values, s.complete = nil, false
	}
}

// take empties the set for a catch-up to refill, and returns what it held.
func (s *valueSet) take() (values map[string]bool, complete bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	values, complete = s.values, s.complete
	s.values, s.bytes, s.complete = map[string]bool{}, 0, true
	return values, complete
}

// announcer merges and publishes the notifications of one wake-up or catch-up.
type announcer struct {
	timer *timer
	// seen is emptied when it is full. A value may then be announced a second time.
	seen      map[string]bool
	seenBytes int
	payloads  []string // not published yet
	added     int
}

func (t *timer) newAnnouncer() *announcer { return &announcer{timer: t, seen: map[string]bool{}} }

func (a *announcer) has(by []byte) bool { return a.seen[string(by)] }

// add announces an encoded due_by value, unless it has done so before.
func (a *announcer) add(ctx context.Context, by []byte) error {
	if !a.has(by) {
		payload, err := a.timer.index.payload(by)
		if err != nil {
			return err
		}
		if a.seenBytes += len(by) + valueOverhead; a.seenBytes > maxSetBytes {
			a.seen, a.seenBytes = map[string]bool{}, 0
		}
		value := string(by)
		a.seen[value] = true
		// This precedes the notification, so a listener that comes too late for that finds the value.
		a.timer.announced.add(value)
		a.payloads = append(a.payloads, payload)
	}
	if a.added++; a.added%flushEvery == 0 {
		return a.flush(ctx)
	}
	return nil
}

func (a *announcer) flush(ctx context.Context) error {
	if len(a.payloads) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	payloads := a.payloads
	a.payloads = nil
	return a.timer.opts.Publish(a.timer.index.channel, payloads)
}

// catchUp announces each due_by value that has a due row.
func (t *timer) catchUp(ctx context.Context) error {
	missing, known := t.announced.take()
	if !t.index.hasBy {
		missing, known = map[string]bool{"": true}, true
	}
	more := func() bool { return !known || len(missing) > 0 }
	if !more() {
		return nil
	}
	unsettled, reached := t.firstUnsettled(0), t.now()
	return t.read(ctx, func(s *snapshot) error {
		out := t.newAnnouncer()
		for _, shard := range t.group.OwnShards(t.index.storage) {
			if !more() {
				if !t.index.hasBy { // one notification stands for all shards, so the reminder must search them all
					t.noteAnnounced(shard.ID, nil, reached)
				}
				continue
			}
			err := s.eachValue(span{shard: shard.ID}, math.MinInt64, reached+1, func(by []byte) (bool, error) {
				delete(missing, string(by))
				t.noteAnnounced(shard.ID, by, reached)
				return more(), out.add(ctx, by)
			})
			if err != nil {
				return err
			}
		}
		if out.added > 0 {
			defer t.remindOf(unsettled, reached)
		}
		return out.flush(ctx)
	})
}
