package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

// This file resolves a large prepared transaction in steps of a few chunks, so that other commits can
// get into the log between them. The PREP stays until the last step. It keeps the locks, and makes the
// readers of those rows wait, so nobody sees a part of the transaction.

const (
	// LargeChunks is the number of chunks above which a commit is resolved in steps. A coordinator must use
	// two phases for that, even in a single group.
	LargeChunks = 4
	// A step has idleStepChunks, which are enough to be ingested as files. It has only one chunk if the group
	// has admitted a small commit within busyFor.
	idleStepChunks, busyFor = 12, 5 * time.Second
	// maxStepPause bounds the pause after a step in a busy group.
	maxStepPause = 200 * time.Millisecond
)

// AllowSteps sets the function that says whether all nodes can apply such steps. Until then none is sent.
func (h *Host) AllowSteps(allowed func() bool) { h.stepsAllowed.Store(&allowed) }

// progress says that the chunks below next have become versions at ts.
type progress struct {
	ts   schema.Timestamp
	next uint32
}

func appendProgress(dst []byte, p progress) []byte {
	return binary.LittleEndian.AppendUint32(appendTS(dst, p.ts), p.next)
}

func (r *reader) progress() progress { return progress{r.ts(), r.uint32()} }

// resolveInSteps applies all chunks of a committed transaction if it is large. The caller has entered it
// in l.resolving. After an error, the next caller continues.
func (l *leader) resolveInSteps(ctx context.Context, txn TxnID, ts schema.Timestamp) error {
	m, allowed := l.g.m, l.g.h.stepsAllowed.Load()
	for {
		m.mu.Lock()
		p, next, isBusy := m.preps[txn], m.progress[txn].next, time.Since(l.smallCommitAt) < busyFor
		m.mu.Unlock()
		if p == nil || p.staged <= LargeChunks || next == p.staged || allowed == nil || !(*allowed)() {
			return nil
		}
		step := progress{ts, min(next+idleStepChunks, p.staged)}
		if isBusy {
			step.next = next + 1
		}
		began := time.Now()
		_, err := l.submit(ctx, cmdResolveStep, 32, func(b []byte) []byte { return appendProgress(append(b, txn[:]...), step) })
		if err != nil {
			return err
		}
		if isBusy { // without a pause, each client would get only one commit in between two steps
			select {
			case <-time.After(min(time.Since(began), maxStepPause)):
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
}

// resolveStep applies a cmdResolveStep: the transaction, and its progress after the step.
func (m *machine) resolveStep(body []byte) (func(), error) {
	r := reader{b: body}
	txn, step := r.txn(), r.progress()
	from := m.progress[txn].next
	if err := r.done(); err != nil || m.preps[txn] == nil || step.next <= from {
		return nil, err
	}
	if err := m.putStaged(txn, from, step.next, nil, step.ts); err != nil {
		return nil, err
	}
	return func() { m.progress[txn] = step }, m.batch.Set(appendTxnKey(nil, m.gid, kindProgress, txn), appendProgress(nil, step), nil)
}

func (m *machine) loadProgress(key []byte, value *reader) error {
	if len(key) != len(TxnID{}) {
		return errors.New("length of a progress key")
	}
	m.progress[TxnID(key)] = value.progress()
	return value.done()
}
