package due

import (
	"context"
	"math"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

// This file announces the due rows again whose locks have been released.

// lockedRow identifies a row that a transaction has locked.
type lockedRow struct {
	shard schema.ShardID
	key   string
}

// lockedOverhead is what lockedRows needs for a row in addition to the bytes of its key.
const lockedOverhead = 96

// lockedRows lists the rows that consumers may have skipped. The timer's mutex guards it.
type lockedRows struct {
	// rows has the transaction that has locked each row, or the zero ID if there may be several.
	// New locks are listed only while bytes, its memory, is within maxSetBytes.
	rows  map[lockedRow]replica.TxnID
	bytes int
	// unlisted are the transactions whose rows are not in rows, because they did not fit or were
	// locked before the timer started. The values are those of replica.Locks.Holders.
	unlisted map[replica.TxnID]int
}

// add lists a row. It returns false if the row does not fit.
func (l *lockedRows) add(row lockedRow, txn replica.TxnID) bool {
	switch holder, ok := l.rows[row]; {
	case ok && holder != txn:
		txn = replica.TxnID{}
	case ok:
	case l.bytes > maxSetBytes && txn != (replica.TxnID{}):
		return false
	default:
		l.bytes += len(row.key) + lockedOverhead
	}
	if l.rows == nil {
		l.rows = map[lockedRow]replica.TxnID{}
	}
	l.rows[row] = txn
	return true
}

// addUnlisted notes that a transaction holds a number of locks on unknown rows.
func (l *lockedRows) addUnlisted(txn replica.TxnID, locks int) {
	if l.unlisted == nil {
		l.unlisted = map[replica.TxnID]int{}
	}
	l.unlisted[txn] = max(l.unlisted[txn], locks)
}

// rowLocked is a replica.RowLocked.
func (t *timer) rowLocked(txn replica.TxnID, shard schema.ShardID, rowKey []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.locked.add(lockedRow{shard, string(rowKey)}, txn) {
		t.locked.addUnlisted(txn, math.MaxInt)
	}
	t.scheduleReminder()
}

// rowMoved forgets the lock of a row whose index entry a commit has removed. Either the row is gone,
// or its new entry is announced in the usual way. So leases and acknowledgements cause no lookups.
func (t *timer) rowMoved(shard schema.ShardID, rowKey []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	// If only one transaction has locked the row, that one has committed.
	if row := (lockedRow{shard, string(rowKey)}); t.locked.rows[row] != (replica.TxnID{}) {
		delete(t.locked.rows, row)
		t.locked.bytes -= len(row.key) + lockedOverhead
	}
}

// noteEarlierLocks notes the transactions whose locks were not reported to the timer. It schedules no
// reminder, because those locks matter only once a row has been announced.
func (t *timer) noteEarlierLocks() {
	holders := t.group.Locks().Holders()
	t.mu.Lock()
	defer t.mu.Unlock()
	for txn, locks := range holders {
		t.locked.addUnlisted(txn, locks)
	}
}

// takeReleased removes and returns the listed rows that are no longer locked. It starts a catch-up
// if a transaction has released locks on unknown rows.
func (t *timer) takeReleased() (released []lockedRow) {
	t.mu.Lock()
	before := t.locked
	t.locked = lockedRows{}
	t.mu.Unlock()

	var held []lockedRow
	for row := range before.rows {
		if t.group.Locks().LockedByOther(replica.TxnID{}, replica.Update, row.shard, []byte(row.key)) {
			held = append(held, row)
		} else {
			released = append(released, row)
		}
	}
	var holders map[replica.TxnID]int
	if len(before.unlisted) > 0 {
		holders = t.group.Locks().Holders()
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	for _, row := range held {
		t.locked.add(row, replica.TxnID{}) // a commit may have gone unnoticed while the row was not listed
	}
	for txn, locks := range before.unlisted {
		if holders[txn] < locks {
			t.triggerLocked(&t.catchingUp)
		}
		if holders[txn] > 0 {
			t.locked.addUnlisted(txn, holders[txn])
		}
	}
	if len(t.locked.rows)+len(t.locked.unlisted) > 0 {
		t.scheduleReminder()
	}
	return released
}

// announceReleased announces those of the rows that were due at reached.
func (t *timer) announceReleased(ctx context.Context, s *snapshot, out *announcer, rows []lockedRow, reached int64) error {
	hasPacked, err := s.eachRow(rows, func(at int64, by []byte) error {
		if at > reached {
			return nil
		}
		return out.add(ctx, by)
	})
	if hasPacked {
		t.trigger(&t.catchingUp)
	}
	return err
}
