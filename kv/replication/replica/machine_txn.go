package replica

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// commit applies a cmdCommit. Each transaction in it has its own timestamp and outcome, and one packed
// record covers them all.
//
// commit does not check the floor, because the leader has done so. Since then the leader has admitted
// no other request of the transaction (leader.enter), so no record can have been written and dropped
// meanwhile.
func (m *machine) commit(index uint64, body []byte, res *result) (func(), error) {
	r := reader{b: body}
	n := r.count(commitItemSize)
	res.commits = make([]commitResult, n)
	p := pack{index: index}
	var tss []schema.Timestamp
	var staged []TxnID
	for i := range n {
		c := r.commitItem()
		if r.err != nil {
			return nil, r.err
		}
		if o, err, known := m.fate(c.txn, 0, 0); known {
			res.commits[i] = commitResult{o.TS, err}
			continue
		}
		if m.preps[c.txn] != nil || !m.staged[c.txn].complete(c.staged) {
			res.commits[i].err = ErrTxnUnknown
			continue
		}
		res.commits[i].ts = c.ts
		raise(&m.clock.visible, c.ts)
		var err error
		if c.staged == 0 {
			err = m.takeVersions(c.ws, c.ts)
		} else if err = m.putTxn(c.txn, c.staged, c.ws, c.ts); err == nil {
			staged, err = append(staged, c.txn), m.deleteChunks(c.txn)
		}
		if err != nil {
			return nil, err
		}
		p.txns, tss = append(p.txns, c.txn), append(tss, c.ts)
		p.newest = max(p.newest, c.ts)
	}
	if err := r.done(); err != nil || len(p.txns) == 0 {
		return nil, err
	}
	if err := m.rows.Flush(); err != nil {
		return nil, err
	}
	if err := m.putPack(&p, tss); err != nil {
		return nil, err
	}
	return func() {
		for i, t := range p.txns {
			m.one[t] = tss[i]
		}
		m.packs = append(m.packs, p)
		m.newest = max(m.newest, p.newest)
		for _, t := range staged {
			delete(m.staged, t)
		}
	}, nil
}

// fate returns a transaction's outcome from its record. Without a record, it returns ErrExpired if
// attempt is below the floor, because the record may have been dropped. Otherwise known is false.
func (m *machine) fate(txn TxnID, attempt, floor schema.Timestamp) (o Outcome, err error, known bool) {
	if o, ok := m.record(txn); ok {
		if !o.Committed {
			err = ErrAborted
		}
		return o, err, true
	}
	if attempt != 0 && attempt < floor {
		return Outcome{}, ErrExpired, true
	}
	return Outcome{}, nil, false
}

// stageChunk applies a cmdStage: transaction, chunk u32, writes.
func (m *machine) stageChunk(body []byte, res *result) (func(), error) {
	r := reader{b: body}
	txn, chunk := r.txn(), r.uint32()
	if r.err != nil {
		return nil, r.err
	}
	ws := r.b
	if _, ok := m.record(txn); ok || m.preps[txn] != nil {
		res.err = ErrTxnUnknown // it comes too late
		return nil, nil
	}
	op := m.batch.SetDeferred(5+keys.TxnLen+4+1, len(ws))
	k := append(keys.AppendPrefix(op.Key[:0], m.gid, keys.KindChunk), txn[:]...)
	keys.AppendEnd(binary.BigEndian.AppendUint32(k, chunk))
	copy(op.Value, ws)
	if err := op.Finish(); err != nil {
		return nil, err
	}
	return func() { m.stage(txn, chunk) }, nil
}

// prepare applies a cmdPrepare. A repeated one changes nothing. The anchor refuses an attempt that is
// below the floor by now, because Status may already have reported it as aborted.
func (m *machine) prepare(body []byte, res *result) (func(), error) {
	p, _, err := decodePrep(body)
	if err != nil {
		return nil, err
	}
	floor := schema.Timestamp(0) // as in commit
	if p.anchor == m.gid {
		floor = m.floorTwo
	}
	if o, err, known := m.fate(p.txn, p.attemptTS, floor); known {
		res.outcome, res.err = o, err
		return nil, nil
	}
	if m.preps[p.txn] != nil {
		return nil, nil
	}
	if !m.staged[p.txn].complete(p.staged) {
		res.err = ErrTxnUnknown
		return nil, nil
	}
	if err := m.batch.Set(m.prepKey(p.txn), body, nil); err != nil {
		return nil, err
	}
	return func() { m.preps[p.txn] = p }, nil
}

// decide applies a cmdDecide at the anchor. The first decision in the log is final. If a commit has all
// its writes in the prepare record, they become versions at once. A commit with staged chunks, which
// may be many, waits for a cmdResolve, and so does a scheduled commit.
func (m *machine) decide(body []byte, res *result) (func(), error) {
	txn, o, err := decodeOutcome(body)
	if err != nil {
		return nil, err
	}
	if old, ok := m.record(txn); ok {
		res.outcome = old
		return nil, nil
	}
	p := m.preps[txn]
	if o.Committed && p == nil {
		res.err = ErrTxnUnknown
		return nil, nil
	}
	d := &decision{Outcome: o, decided: o.TS}
	if !o.Committed {
		d.TS = 0
	}
	res.outcome = d.Outcome
	if p != nil {
		d.participants = p.participants
	}
	// Without a prepare record there are no writes here to wait for.
	done := p == nil || p.staged == 0 && !p.isScheduled
	if done && p != nil && o.Committed {
		ws, closer, err := m.prepWrites(p)
		if err != nil {
			return nil, err
		}
		if err := errors.Join(m.putVersions(ws, o.TS), closer()); err != nil {
			return nil, err
		}
	}
	if done && p != nil {
		if err := m.batch.Delete(m.prepKey(txn), nil); err != nil {
			return nil, err
		}
	}
	if err := m.putDecision(txn, d); err != nil {
		return nil, err
	}
	return func() {
		m.two[txn] = d
		m.newest = max(m.newest, d.decided)
		if done {
			m.dropPrep(txn)
		}
	}, nil
}

// resolve applies a cmdResolve. It writes the versions first, possibly in several batches. The last
// batch also removes the prepare record and the chunks, and advances the applied index (I2).
func (m *machine) resolve(body []byte, storesRecord bool, res *result) (func(), error) {
	txn, o, err := decodeOutcome(body)
	if err != nil {
		return nil, err
	}
	old, isRecorded := m.record(txn)
	if isRecorded {
		o = old // the record of the anchor is right by definition
	}
	done, hasBegun := m.progress[txn]
	if hasBegun {
		o = Outcome{Committed: true, TS: done.ts} // even if the anchor has been lost since
	}
	res.outcome = o
	p := m.preps[txn]
	if p == nil {
		// Without a prepare record there is nothing to commit here. But an aborted transaction may have
		// left chunks.
		if o.Committed || m.staged[txn] == nil {
			return nil, nil
		}
		return func() { delete(m.staged, txn) }, m.deleteChunks(txn)
	}
	if o.Committed {
		ws, closer, err := m.prepWrites(p)
		if err != nil {
			return nil, err
		}
		// The chunks come first, because they were written before the writes in the prepare record.
		err = m.putTxn(txn, p.staged, ws, o.TS)
		if err = errors.Join(err, closer()); err != nil {
			return nil, err
		}
	}
	if hasBegun {
		if err := m.releaseWithheld(txn, o.TS); err != nil {
			return nil, err
		}
		if err := m.batch.Delete(appendTxnKey(nil, m.gid, kindProgress, txn), nil); err != nil {
			return nil, err
		}
	}
	if err := m.deleteChunks(txn); err != nil {
		return nil, err
	}
	if err := m.batch.Delete(m.prepKey(txn), nil); err != nil {
		return nil, err
	}
	var d *decision
	if o.Committed && !isRecorded && storesRecord {
		d = &decision{Outcome: o, decided: o.TS}
		if err := m.putDecision(txn, d); err != nil {
			return nil, err
		}
	}
	return func() {
		delete(m.staged, txn)
		m.rows.Reveal(o.TS)
		m.dropPrep(txn)
		if d != nil {
			m.two[txn], m.newest = d, max(m.newest, d.decided)
		}
	}, nil
}

func (m *machine) dropPrep(txn TxnID) {
	if m.preps[txn] != nil {
		delete(m.preps, txn)
		delete(m.progress, txn)
		m.prepGone(txn)
	}
}

// putTxn adds all versions of a transaction: of its chunks, then of ws.
func (m *machine) putTxn(txn TxnID, staged uint32, ws []byte, ts schema.Timestamp) error {
	if staged > 0 {
		return m.putStaged(txn, m.progress[txn].next, staged, ws, ts)
	}
	return m.putVersions(ws, ts)
}

// prepKey returns the key of a PREP, valid until the next call.
func (m *machine) prepKey(txn TxnID) []byte {
	m.key = appendTxnKey(m.key[:0], m.gid, kindPrep, txn)
	return m.key
}

func appendTxnKey(dst []byte, gid schema.GroupID, kind keys.Kind, txn TxnID) []byte {
	return keys.AppendEnd(append(keys.AppendPrefix(dst, gid, kind), txn[:]...))
}

// eachChunk calls f with the staged chunks of a transaction in [first, end); ws is valid
// until f returns. Leader and applier use it.
func (m *machine) eachChunk(txn TxnID, first, end uint32, f func(ws []byte) error) (err error) {
	from, to := keys.Chunk(m.gid, txn, first), keys.Chunk(m.gid, txn, end)
	it, err := m.data.NewIter(&store.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, it.Close()) }()
	for ok := it.First(); ok; ok = it.Next() {
		if m.closing.Load() {
			// What is half done is done again after the next Open (I2).
			return ErrClosed
		}
		v, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		if err := f(v); err != nil {
			return err
		}
	}
	return nil
}

// deleteChunks removes the staged chunks of a transaction. It deletes a range, because the store can
// then drop their files without a compaction, even on a full disk.
func (m *machine) deleteChunks(txn TxnID) error {
	if m.staged[txn] == nil {
		return nil
	}
	from, to := keys.ChunkBounds(m.gid, txn)
	return m.batch.DeleteRange(from, to, nil)
}

// prepWrites returns the writes inside a prepare record, which are valid until closer is called. Both
// the leader and the applier call it.
func (m *machine) prepWrites(p *prep) (ws []byte, closer func() error, err error) {
	if !p.inline {
		return nil, func() error { return nil }, nil
	}
	v, c, err := m.data.Get(appendTxnKey(nil, m.gid, kindPrep, p.txn))
	if err != nil {
		return nil, nil, fmt.Errorf("PREP of %s: %w", p.txn, err)
	}
	if _, ws, err = decodePrep(v); err != nil {
		return nil, nil, errors.Join(err, c.Close())
	}
	return ws, c.Close, nil
}
