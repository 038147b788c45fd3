package replica

import (
	"fmt"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/wal"
)

const (
	// turnGroups bounds the groups whose writes share one batch of the log.
	turnGroups = 64
	// turnBytes is the size at which a turn writes its batch and begins another, so that a load does not
	// build batches that are larger than a log file.
	turnBytes = 4 << 20
)

// worker drives the Raft state machines of some groups. Only one turn runs at a time, so they need no
// locks. In each turn the worker feeds the groups their new input, and writes their log entries as one
// batch, so that one fsync serves them all. It does not wait for the fsync. The syncer does, and then
// posts the answers to the groups as input for a later turn.
//
// While the worker is idle, a goroutine with input for one group takes the turn itself (driver.drive),
// and applies the brief entries that the turn has committed. A lone commit then waits for fewer
// goroutines to wake up.
type worker struct {
	h      *Host
	ready  chan *driver // each group at most once
	syncer syncer
	busy   chan struct{} // holds a token while a goroutine takes a turn
	// failed means that a turn has failed, and that its writes are lost. Only the holder of the token
	// writes it.
	failed bool
	// driven means that the goroutine that takes this turn calls applyBrief afterwards. Only the holder
	// of the token writes it.
	driven bool
	// collected is the output of the current turn, and written the position after the worker's last
	// batch. Both belong to the holder of the token.
	collected turn
	written   wal.Position
}

func newWorker(h *Host) *worker {
	// Removed replicas may still be queued, hence the spare room.
	return &worker{h: h, ready: make(chan *driver, 2*MaxReplicas), syncer: syncer{h: h, wake: make(chan struct{}, 1)}, busy: make(chan struct{}, 1)}
}

// run is the worker's goroutine; it ends when stop is closed.
func (w *worker) run(stop <-chan struct{}) {
	defer func() {
		w.busy <- struct{}{} // never released, so that no further turn begins
	}()
	groups := make([]*driver, 0, turnGroups)
	for {
		select {
		case <-stop:
			return
		case d := <-w.ready:
			groups = append(groups[:0], d)
		}
		for more := true; more && len(groups) < turnGroups; {
			select {
			case d := <-w.ready:
				groups = append(groups, d)
			default:
				more = false
			}
		}
		w.busy <- struct{}{}
		err := w.turn(groups)
		<-w.busy
		if err != nil {
			w.h.fatal(err)
			return
		}
	}
}

// turn runs Raft in some groups and writes their logs. It does nothing after an earlier failure,
// because Raft would append after entries that were never written.
func (w *worker) turn(groups []*driver) (err error) {
	if w.failed {
		return nil
	}
	defer func() {
		if p := recover(); p != nil {
			err = raftFailure(p)
		}
		w.failed = err != nil
	}()
	t := &w.collected
	for i, d := range groups {
		if err := d.step(t); err != nil {
			return fmt.Errorf("group %d: %w", d.g.id, err)
		}
		if t.batch.Len() > turnBytes && i < len(groups)-1 {
			if err := w.write(t); err != nil {
				return err
			}
		}
	}
	return w.write(t)
}

// write writes what a turn has collected and has it synced if someone waits for it.
// A batch that nobody waits for, such as a truncation, reaches the disk with the next sync.
func (w *worker) write(t *turn) (err error) {
	if !t.batch.Empty() {
		if w.written, err = w.h.opts.Log.Write(&t.batch); err != nil {
			return err
		}
	}
	if len(t.answers) > 0 {
		w.syncer.add(t.answers, w.written)
		clear(t.answers)
		t.answers = t.answers[:0]
	}
	return nil
}

// turn collects what the groups of one turn want written.
type turn struct {
	batch   raftlog.Batch
	answers []answer
}
