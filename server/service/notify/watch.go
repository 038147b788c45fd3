package notify

import (
	"maps"
	"sync"

	"github.com/dejaq/fasti/kv/base/background"
)

// watcher is the state of one call of Watch. The hub's lock guards changed.
type watcher struct {
	changed map[string]struct{}
	wake    chan struct{}
}

// Listened reports whether a session on any node listens on a channel. It is false while the hub
// is not attached to the manager.
func (h *Hub) Listened(channel string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, ok := h.listened[channel]
	return ok
}

// Watch reports the listeners of the whole cluster to f, until stop is called.
//
// It calls f(channel, true) for each channel that has listeners now, and again after every LISTEN
// of any session. Whatever is published from then on reaches that session. It calls
// f(channel, false) when the channel's last listener has left. If this node loses the manager, all
// channels are reported as false, and those that still have listeners as true afterwards.
//
// The calls run one at a time on a goroutine of their own, so f may block and may call Publish.
// Changes of one channel that happen meanwhile are merged into one call. stop waits for f.
func (h *Hub) Watch(f func(channel string, listened bool)) (stop func()) {
	w := &watcher{wake: make(chan struct{}, 1)}
	h.mu.Lock()
	w.changed = maps.Clone(h.listened)
	h.watchers[w] = struct{}{}
	h.mu.Unlock()

	done := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for {
			h.mu.Lock()
			changed := w.changed
			w.changed = map[string]struct{}{}
			h.mu.Unlock()
			for channel := range changed {
				f(channel, h.Listened(channel))
			}
			select {
			case <-w.wake:
			case <-done:
				return
			}
		}
	})
	return func() {
		h.mu.Lock()
		delete(h.watchers, w)
		h.mu.Unlock()
		close(done)
		running.Wait()
	}
}

// tellWatchers schedules a call of every watcher for a channel. The caller holds mu.
func (h *Hub) tellWatchers(channel string) {
	for w := range h.watchers {
		w.changed[channel] = struct{}{}
		background.Signal(w.wake)
	}
}
