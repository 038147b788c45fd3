package replica

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/kv/directory"
	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// versions are those of one entry, or of one chunk, on their way into the batch. They go there in the order
// of their keys: a memtable finds the place behind the last key at once, and any other by some thirty comparisons.
type versions struct {
	keys   []byte
	values [][]byte // in the order of their coming; they alias write sets
	order  []version
}

// version has its store key at [from, to) of versions.keys.
type version struct {
	from, to, value uint32
	head            uint64 // of sort: eight bytes of the key, behind those that all keys begin with
}

// add returns the store key, valid until the next call.
func (v *versions) add(g schema.GroupID, w *mvcc.Write, ts schema.Timestamp) (key []byte) {
	from := len(v.keys)
	v.keys = w.AppendKey(v.keys, g, ts)
	v.order = append(v.order, version{from: uint32(from), to: uint32(len(v.keys)), value: uint32(len(v.values))})
	v.values = append(v.values, w.Value)
	return v.keys[from:]
}

// sort keeps the order of the writes of one key: the last one counts.
func (v *versions) sort() {
	if len(v.order) < 2 {
		return
	}
	common := v.keys[:v.order[0].to]
	for _, x := range v.order {
		for !bytes.HasPrefix(v.keys[x.from:x.to], common) {
			common = common[:len(common)-1]
		}
	}
	for i, x := range v.order {
		var head [8]byte
		copy(head[:], v.keys[int(x.from)+len(common):x.to])
		v.order[i].head = binary.BigEndian.Uint64(head[:])
	}
	slices.SortFunc(v.order, func(a, b version) int {
		if a.head != b.head {
			return cmp.Compare(a.head, b.head)
		}
		if c := bytes.Compare(v.keys[a.from:a.to], v.keys[b.from:b.to]); c != 0 {
			return c
		}
		return int(a.value) - int(b.value)
	})
}

func (v *versions) reset() {
	clear(v.values)
	v.keys, v.values, v.order = v.keys[:0], v.values[:0], v.order[:0]
}

// putVersions adds the versions of a write set at ts to the batch.
func (m *machine) putVersions(ws []byte, ts schema.Timestamp) error {
	if err := m.takeVersions(ws, ts); err != nil {
		return err
	}
	return m.putTaken()
}

// takeVersions takes in a write set at ts, which stays as it is until putTaken. Writes to shards that are
// gone vanish.
func (m *machine) takeVersions(ws []byte, ts schema.Timestamp) error {
	var s *shard
	var journal *directory.Shard // of s
	var err error
	raise(&m.highest, ts)
	it, export := mvcc.ReadWrites(ws), m.tap.Load()
	for err == nil && it.Next() {
		w := &it.Write
		if s == nil || s.id != w.Shard {
			s = m.shardToWrite(w.Shard)
			journal, err = m.journalOf(w.Shard)
		}
		if s == nil || w.Kind == mvcc.Lock || err != nil {
			continue
		}
		s.noteTimes(it, ts)
		if export != nil {
			export.add(w, ts)
		}
		if w.Kind == mvcc.Pack {
			s, err = nil, m.putPart(s, w, ts)
			continue
		}
		m.watches.report(w)
		m.touch(s, w, keys.RowOffset+len(w.Key)+keys.VersionLen+len(w.Value), ts)
		if journal != nil {
			var added bool
			if added, err = m.addToJournal(journal, s, w, ts); added {
				continue
			}
			journal = nil
		}
		m.takeVersion(s, w, ts, len(ws) <= smallSet)
	}
	return cmp.Or(err, it.Err())
}

// takeVersion takes in a version that is stored under its own key. small says that the row cache keeps it.
func (m *machine) takeVersion(s *shard, w *mvcc.Write, ts schema.Timestamp, small bool) {
	var key []byte
	if m.bulk != nil {
		key = m.bulk.add(w)
	} else {
		key = m.taken.add(m.gid, w, ts)
	}
	locator := key[:len(key)-keys.VersionLen]
	m.gaps.Cut(key)
	if !w.Index {
		m.ends.note(s, locator)
	}
	switch {
	case !small:
		s.addUntold = max(s.addUntold, ts)
	case !w.Index:
		m.rows.note(s, w, ts, locator)
	}
	// A new forwarding entry is no Insert, because it adds no row. But it leaves no garbage either.
	isNew := w.Kind == mvcc.Insert || w.Check == mvcc.Absent && !w.Index && mvcc.IsStub(w.Value)
	if !isNew && (m.bulk == nil || m.bulk.lists(s, locator)) {
		m.supersede(supersededKey{by: ts}, locator)
	}
	// Each commit counts once, so that it takes a series of them to make a shard busy.
	if s.countedTS != ts && m.favoursJournal(s, w, small) {
		s.countedTS = ts
		work := directory.SeekWork
		if m.bulk != nil && w.Kind == mvcc.Insert {
			work *= 8 // two such loads are enough; otherwise most of a queue's backlog would be stored
		}
		m.dir.Missed(key, work, true)
	}
}

// supersede lists a key for garbage collection.
func (m *machine) supersede(k supersededKey, key []byte) {
	if m.over.size() >= supersededPart {
		m.mu.Lock()
		m.collector.take(&m.over)
		m.mu.Unlock()
	}
	m.over.append(k, key)
}

func (m *machine) putPart(s *shard, w *mvcc.Write, ts schema.Timestamp) error {
	if err := m.makeRoom(); err != nil {
		return err
	}
	if err := m.journal.Remove(s.id); err != nil {
		return err
	}
	key, err := w.Put(m.batch, m.gid, ts)
	m.touch(s, w, len(key)+len(w.Value), ts)
	s.addUntold, s.addUnnoted = max(s.addUntold, ts), true
	return err
}

// putTaken adds the versions that were taken in to the batch, and writes the pages of the journaled ones.
func (m *machine) putTaken() error {
	v := &m.taken
	defer v.reset()
	v.sort()
	for _, x := range v.order {
		if err := m.makeRoom(); err != nil {
			return err
		}
		if err := m.batch.Set(v.keys[x.from:x.to], v.values[x.value], nil); err != nil {
			return err
		}
	}
	return m.journal.Flush()
}

// makeRoom applies the batch if it is full: a version is invisible to readers until the entry is
// published, and writing it again after a crash changes nothing (I2).
func (m *machine) makeRoom() error {
	if m.batch.Len() < partBytes && m.batch.Count() < partKeys {
		return nil
	}
	return m.applyBatch()
}
