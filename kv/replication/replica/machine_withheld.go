package replica

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// The steps of a scheduled commit store versions that nobody can read yet. This file keeps their effects
// on the shards' counts and newest commits aside until the final entry (B3). Segments, summaries and caches
// are valid for as long as a shard's newest commit stays the same, so readers go on using them meanwhile.

// withheld has the unpublished effects of one transaction. Only the applier uses it.
type withheld map[schema.ShardID]withheldChange

// withheldChange is the part of a shard's pending change that readers could notice.
type withheldChange struct {
	rows, bytes, deleted, churn int64
	change                      loggedChange
	unknownTS                   schema.Timestamp
}

func (c *withheldChange) append(dst []byte) []byte {
	return appendUint64s(dst, uint64(c.rows), uint64(c.bytes), uint64(c.deleted), uint64(c.churn),
		uint64(c.change.times.First), uint64(c.change.times.Last), uint64(c.change.newest), uint64(c.unknownTS))
}

func (m *machine) loadWithheld(key []byte, r *reader) error {
	if len(key) != keys.TxnLen+keys.ShardLen {
		return errors.New("length of the key of a withheld change")
	}
	next := func() int64 { return int64(r.uint64()) }
	m.withheldBy(TxnID(key))[keys.Shard(key[keys.TxnLen:])] = withheldChange{
		rows: next(), bytes: next(), deleted: next(), churn: next(),
		change: loggedChange{mvcc.TimeSpan{First: next(), Last: next()}, r.ts()}, unknownTS: r.ts(),
	}
	return r.done()
}

func (m *machine) withheldBy(txn TxnID) withheld {
	if m.withheld[txn] == nil {
		m.withheld[txn] = withheld{}
	}
	return m.withheld[txn]
}

func (m *machine) withheldKey(txn TxnID, id schema.ShardID) []byte {
	m.key = keys.AppendEnd(keys.AppendShard(append(keys.AppendPrefix(m.key[:0], m.gid, kindWithheld), txn[:]...), id))
	return m.key
}

// addWithheld adds a change to that of the current entry.
func (s *shard) addWithheld(c withheldChange) {
	s.addRows, s.addBytes, s.deleted, s.addChurn = s.addRows+c.rows, s.addBytes+c.bytes, s.deleted+c.deleted, s.addChurn+c.churn
	if s.addUnknownTS = max(s.addUnknownTS, c.unknownTS); c.change.newest != 0 {
		s.addChange = s.addChange.merge(c.change)
	}
	s.addLogged = false // the log of written rows lacks those of the steps
}

// writeAhead is putStaged for a step of a scheduled commit.
func (m *machine) writeAhead(txn TxnID, from uint32, step progress) error {
	m.rows.Withhold(step.ts)
	m.isWritingAhead = true
	defer func() { m.isWritingAhead = false }()
	if err := m.putStaged(txn, from, step.next, nil, step.ts); err != nil {
		return err
	}
	all := m.withheldBy(txn)
	for _, s := range m.touched {
		s.addWithheld(all[s.id])
		sum := withheldChange{s.addRows, s.addBytes, s.deleted, s.addChurn, s.addChange, s.addUnknownTS}
		s.addRows, s.addBytes, s.deleted, s.addChurn, s.addChange, s.addUnknownTS = 0, 0, 0, 0, loggedChange{}, 0
		s.addTS, s.addAheadTS = 0, step.ts
		all[s.id] = sum
		if err := m.batch.Set(m.withheldKey(txn, s.id), sum.append(nil), nil); err != nil {
			return err
		}
	}
	return nil
}

// releaseWithheld makes the withheld effects of a transaction those of the current entry.
func (m *machine) releaseWithheld(txn TxnID, ts schema.Timestamp) error {
	var last schema.TableID
	for _, id := range slices.SortedFunc(maps.Keys(m.withheld[txn]), schema.ShardID.Compare) {
		if s := m.shardToWrite(id); s != nil {
			m.markTouched(s)
			s.addWithheld(m.withheld[txn][id])
			s.addTS = ts
		}
		// The watches were not told of the steps' index entries, because they could not have read them.
		if id.Table != last {
			m.watches.reportMoved(id.Table)
			last = id.Table
		}
		if err := m.batch.Delete(m.withheldKey(txn, id), nil); err != nil {
			return err
		}
	}
	delete(m.withheld, txn)
	return nil
}

// dropWithheld forgets the changes of shards that are dropped, because their IDs may be used again.
func (m *machine) dropWithheld(gone []schema.ShardID) (err error) {
	for txn, all := range m.withheld {
		for _, id := range gone {
			if _, ok := all[id]; ok {
				delete(all, id)
				err = cmp.Or(err, m.batch.Delete(m.withheldKey(txn, id), nil))
			}
		}
	}
	return err
}

// newestWithheld returns the highest timestamp of the unpublished versions in a shard, or 0.
func (m *machine) newestWithheld(id schema.ShardID) (ts schema.Timestamp) {
	for txn, all := range m.withheld {
		if _, ok := all[id]; ok {
			ts = max(ts, m.progress[txn].ts)
		}
	}
	return ts
}

// Withheld implements rowstore.Owner.
func (m *machine) Withheld() (commits []schema.Timestamp) {
	for txn := range m.withheld {
		commits = append(commits, m.progress[txn].ts)
	}
	return commits
}
