package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"math"
	"runtime"
	"time"

	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/meta/schema"
)

// This file resolves a large prepared transaction in steps of a few chunks, so that other commits can
// get into the log between them. The PREP stays until the last step. It keeps the locks, and makes the
// readers at or above the commit timestamp wait, so nobody sees a part of the transaction.

const (
	// LargeChunks is the number of chunks above which a commit is resolved in steps. A coordinator must use
	// two phases for that, even in a single group.
	LargeChunks = 4
	// A step has idleStepChunks, which are enough to be ingested as files. It has only one chunk if the group
	// is busy.
	idleStepChunks = 12
	// untilDone is the limit of a caller of takeSteps that waits for the whole transaction.
	untilDone time.Duration = math.MaxInt64
)

// progress says that the chunks below next have become versions at ts.
type progress struct {
	ts   schema.Timestamp
	next uint32
}

func appendProgress(dst []byte, p progress) []byte {
	return binary.LittleEndian.AppendUint32(appendTS(dst, p.ts), p.next)
}

func (r *reader) progress() progress { return progress{r.ts(), r.uint32()} }

// takeSteps applies the chunks of a committed transaction if it is large or scheduled, for about a
// duration. It returns how many chunks are left. Several callers may take the same step, which does no harm.
func (l *leader) takeSteps(ctx context.Context, txn TxnID, ts schema.Timestamp, limit time.Duration) (left uint32, err error) {
	m := l.g.m
	for began := time.Now(); err == nil; {
		m.mu.Lock()
		p, next := m.preps[txn], m.progress[txn].next
		m.mu.Unlock()
		// A small transaction is resolved by one entry, and one without a record has been resolved already.
		if p == nil || !p.isScheduled && p.staged <= LargeChunks {
			return 0, nil
		}
		if left = p.staged - next; left > 0 && next == 0 {
			err = l.makeWay(ctx, p, limit-time.Since(began))
		}
		if left == 0 || err != nil || time.Since(began) >= limit {
			break
		}
		chunks := min(idleStepChunks, left)
		if l.g.isBusy() {
			chunks = 1
		}
		err = l.step(ctx, txn, progress{ts, next + chunks}, limit != untilDone && isOnSchedule(ts, next+chunks, p.staged))
	}
	return left, err
}

// isOnSchedule reports whether a scheduled commit has time to pause before it has written the given
// number of its chunks.
func isOnSchedule(ts schema.Timestamp, written, chunks uint32) bool {
	// Its booking ends after 90 seconds (package tso), and from then on readers would wait for all that is left.
	const allowed = time.Minute
	return time.Since(time.UnixMilli(int64(ts>>schema.LogicalBits))) < allowed*time.Duration(written)/time.Duration(chunks)
}

// step proposes one step of a resolution, and waits for it. Only a step before the commit timestamp may
// pause (mayRest), because readers wait for any later one.
func (l *leader) step(ctx context.Context, txn TxnID, to progress, mayRest bool) error {
	if mayRest {
		defer l.g.paceWrite(ctx, 0)() // its bytes have been counted as chunks
	} else if l.g.isBusy() {
		l.g.h.opts.Data.AwaitMemTable(ctx)
	}
	_, err := l.submit(ctx, cmdResolveStep, 32, func(b []byte) []byte { return appendProgress(append(b, txn[:]...), to) })
	return err
}

// makeWay takes the shards of a transaction out of the directory if its versions will bypass their
// journals. It stops early after a duration.
func (l *leader) makeWay(ctx context.Context, p *prep, limit time.Duration) error {
	m, began := l.g.m, time.Now()
	m.mu.Lock()
	written := writes{shards: l.writing[p.txn]}
	m.mu.Unlock()
	var size int64
	err := m.eachChunk(p.txn, 0, 1, func(chunk []byte) error {
		size = int64(p.staged) * rowstore.JournaledBytes(chunk)
		return nil
	})
	for more := true; more && err == nil && ctx.Err() == nil && time.Since(began) < limit; runtime.Gosched() {
		l.g.h.opts.Data.AwaitMemTable(ctx)
		more, err = m.rows.MakeWay(size, written.has)
	}
	return err
}

// resolveStep applies a cmdResolveStep: the transaction, and its progress after the step.
func (m *machine) resolveStep(body []byte) (func(), error) {
	r := reader{b: body}
	txn, step := r.txn(), r.progress()
	from := m.progress[txn].next
	// A repeated or late step does nothing.
	if err := r.done(); err != nil || m.preps[txn] == nil || step.next <= from {
		return nil, err
	}
	var err error
	if m.preps[txn].isScheduled {
		err = m.writeAhead(txn, from, step)
	} else {
		err = m.putStaged(txn, from, step.next, nil, step.ts)
	}
	if err != nil {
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
