package pgwire

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/jackc/pgproto3/v2"
)

const (
	// Under a steady stream of notifications every wait for the client ends before it has read
	// anything. Therefore every pollRound-th wait lasts for pollTime, whatever is pending.
	pollRound = 16
	pollTime  = time.Millisecond
)

// wakeup lets other goroutines interrupt a connection that waits for its client's next statement.
type wakeup struct {
	// pending is set when the handler may have notifications to deliver.
	pending atomic.Bool

	mu sync.Mutex
	// waiting is set while a read may be interrupted, and woken when its deadline has been moved.
	waiting, woken bool
}

// Notification sends a NotificationResponse. It blocks while the client does not read.
func (w *Writer) Notification(pid uint32, channel, payload string) error {
	o := &w.c.out
	o.message(&pgproto3.NotificationResponse{PID: pid, Channel: o.text(channel), Payload: o.text(payload)})
	return o.spill()
}

// wake is Startup.Wake.
func (c *conn) wake() {
	w := &c.wakeup
	if w.pending.Swap(true) {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.waiting {
		w.woken = true
		_ = c.net.SetReadDeadline(time.Now())
	}
}

// deliver appends the pending notifications to the replies.
func (c *conn) deliver() {
	if c.wakeup.pending.Swap(false) {
		c.handler.Deliver(&c.writer)
	}
}

// deliverWhileIdle sends notifications as they arrive, until the first byte of a message has come.
// It reads no more than that, because a read that is interrupted within a frame cannot be resumed.
func (c *conn) deliverWhileIdle() error {
	var deadline time.Time // of idle_session_timeout
	if c.patience > 0 {
		deadline = time.Now().Add(c.patience)
	}
	for round := 1; !c.frames.hasInput(); round++ {
		c.deliver()
		if err := c.out.flush(); err != nil {
			return err
		}
		moved, err := c.awaitInput(round%pollRound == 0)
		if moved {
			if err := c.net.SetReadDeadline(deadline); err != nil {
				return err
			}
			if errors.Is(err, os.ErrDeadlineExceeded) && (deadline.IsZero() || time.Now().Before(deadline)) {
				err = nil
			}
		}
		// This comes after the deadline was restored, which may have overwritten that of drain.
		if c.draining.Load() {
			return errShutdown()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitInput waits for a byte from the client or for a notification. With poll, it waits for a byte
// for pollTime instead. It reports whether the read deadline has been moved.
func (c *conn) awaitInput(poll bool) (moved bool, err error) {
	if poll {
		if err := c.net.SetReadDeadline(time.Now().Add(pollTime)); err != nil {
			return false, err
		}
		return true, c.frames.fill(1)
	}
	w := &c.wakeup
	w.mu.Lock()
	w.waiting = true
	w.mu.Unlock()
	if !w.pending.Load() {
		err = c.frames.fill(1)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	moved, w.waiting, w.woken = w.woken, false, false
	return moved, err
}
