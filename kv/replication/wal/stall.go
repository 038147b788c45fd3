package wal

import (
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/dejaq/fasti/kv/storage/store"
)

// stallCheckInterval is how often the running disk operation is looked at.
const stallCheckInterval = 2 * time.Second

// stallWatch notices a disk operation that does not end. Only one runs at a time.
type stallWatch struct {
	mu      sync.Mutex
	current operation
	done    chan struct{}
	running sync.WaitGroup
}

// operation is a running disk operation. Its age is counted in checks, so that a process that was
// suspended does not blame the disk.
type operation struct {
	name, path string
	age        time.Duration
}

// do runs a disk operation under the watch, unless the log has failed.
func (l *Log) do(name, path string, run func() error) error {
	if err := l.Err(); err != nil {
		return err
	}
	l.stall.set(operation{name: name, path: path})
	defer l.stall.set(operation{})
	if err := run(); err != nil {
		return fmt.Errorf("%s of %s failed: %w", name, path, err)
	}
	return nil
}

// Stalled reports whether the disk has been busy with one operation for more than 10 s.
func (l *Log) Stalled() bool { return l.stall.advance(0).age > store.StallWarning }

func (w *stallWatch) set(o operation) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.current = o
}

// advance adds to the age of the running operation, if there is one, and returns it.
func (w *stallWatch) advance(d time.Duration) operation {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.current.name != "" {
		w.current.age += d
	}
	return w.current
}

func (w *stallWatch) start(l *Log) {
	w.done = make(chan struct{})
	w.running.Go(func() {
		ticker := time.NewTicker(stallCheckInterval)
		defer ticker.Stop()
		for {
			select {
			case <-w.done:
				return
			case <-ticker.C:
			}
			switch o := w.advance(stallCheckInterval); {
			case o.age > store.StallLimit:
				l.Fail(fmt.Errorf("disk is stalled: %s of %s has not finished after %v", o.name, o.path, store.StallLimit))
			case o.age > store.StallWarning:
				l.opts.Logger.Warn("a disk operation is stalled; check the disk", slog.String("store", "raftlog"),
					slog.String("path", o.path), slog.String("operation", o.name), slog.Duration("for", o.age))
			}
		}
	})
}

func (w *stallWatch) stop() {
	if w.done != nil {
		close(w.done)
		w.running.Wait()
	}
}
