package replica

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

// versions are those of one entry, or of one chunk, on their way into the batch. They go there in the order
// of their keys: a memtable finds the place behind the last key at once, and any other by some thirty comparisons.
type versions struct {
	keys   []byte
	values []versionValue // in the order of their coming
	order  []version
}

type versionValue struct {
	bytes []byte // aliases a write set
	ts    schema.Timestamp
	// cached is the version's shard if that is cached. listed says that takeVersions has seen to
	// the key's garbage collection.
	cached *shard
	listed bool
}

// version has its store key at [from, to) of versions.keys.
type version struct {
	from, to, value uint32
	head            uint64 // of sort: eight bytes of the key, behind those that all keys begin with
}

// add returns the store key, valid until the next call.
func (v *versions) add(g schema.GroupID, w *mvcc.Write, value versionValue) (key []byte) {
	from := len(v.keys)
	v.keys = w.AppendKey(v.keys, g, value.ts)
	v.order = append(v.order, version{from: uint32(from), to: uint32(len(v.keys)), value: uint32(len(v.values))})
	v.values = append(v.values, value)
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

// prefetch prepares a cached shard for the next versions of one kind, from a position in order on.
// It returns the position behind them.
func (v *versions) prefetch(from int) (end int) {
	var buffer [32][]byte
	first, wanted := v.order[from], buffer[:0]
	for _, x := range v.order[from:min(from+len(buffer), len(v.order))] {
		key := v.keys[x.from : x.to-keys.VersionLen]
		if !bytes.HasPrefix(key, v.keys[first.from:first.from+keys.RowOffset]) {
			break
		}
		wanted = append(wanted, key)
	}
	if cached := v.values[first.value].cached.cached; cached != nil {
		cached.Prefetch(wanted)
	}
	return from + len(wanted)
}

func (v *versions) reset() {
	clear(v.values)
	v.keys, v.values, v.order = v.keys[:0], v.values[:0], v.order[:0]
}

// putVersions adds the versions of a write set at ts to the batch. whole is as for takeVersions.
func (m *machine) putVersions(ws []byte, ts schema.Timestamp, whole bool) error {
	if err := m.takeVersions(ws, ts, whole); err != nil {
		return err
	}
	return m.putTaken()
}

// takeVersions takes in a write set at ts, which stays as it is until putTaken. Writes to shards that are
// gone vanish. whole says that the transaction has no other write set in this group.
func (m *machine) takeVersions(ws []byte, ts schema.Timestamp, whole bool) error {
	var s *shard
	late := lateWrites{m: m, ts: ts}
	defer late.close()
	it := mvcc.ReadWrites(ws)
	for it.Next() {
		w := &it.Write
		if s == nil || s.id != w.Shard {
			s = m.shards[w.Shard]
		}
		if s == nil || w.Kind == mvcc.Lock {
			continue
		}
		s.noteTimes(it, ts)
		if w.Kind == mvcc.Pack {
			if err := m.putPart(s, w, ts); err != nil {
				return err
			}
			continue
		}
		late.check(s, w)
		// A later write set could replace a tombstone by a row with the same timestamp, so the
		// collector must not remove that tombstone without looking at it.
		value := versionValue{bytes: w.Value, ts: ts, listed: s.cached == nil || !whole}
		if s.cached != nil {
			value.cached, s.cachedTS = s, max(s.cachedTS, ts)
		}
		var key []byte
		if m.bulk != nil && s.cached == nil {
			key = m.bulk.add(w)
		} else {
			key = m.taken.add(m.gid, w, value)
		}
		locator := key[:len(key)-keys.VersionLen]
		m.gaps.Cut(key)
		m.watches.report(w)
		m.touch(s, w, len(key)+len(w.Value), ts)
		if !w.Index {
			m.ends.note(s, locator)
		}
		switch {
		case len(ws) > smallSet:
			s.addUntold = max(s.addUntold, ts)
		case !w.Index:
			m.rows.note(s, w, ts, locator)
		}
		if w.Kind != mvcc.Insert && value.listed {
			m.supersede(supersededKey{by: ts}, locator)
		}
	}
	return it.Err()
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
	s.uncache()
	key, err := w.Put(m.batch, m.gid, ts)
	m.touch(s, w, len(key)+len(w.Value), ts)
	s.addUntold, s.addUnnoted = max(s.addUntold, ts), true
	return err
}

// putTaken adds the versions that were taken in to the batch.
func (m *machine) putTaken() error {
	v := &m.taken
	defer v.reset()
	v.sort()
	anyCached, prefetched := false, 0
	for i, x := range v.order {
		key, value := v.keys[x.from:x.to], &v.values[x.value]
		if value.cached != nil {
			if i >= prefetched {
				prefetched = v.prefetch(i)
			}
			if i+1 < len(v.order) && bytes.Equal(key, v.keys[v.order[i+1].from:v.order[i+1].to]) {
				continue // the transaction has written the key again
			}
			anyCached = true
			m.cacheVersion(value.cached, key, value.bytes, value.ts, value.listed)
		}
		if err := m.makeRoom(); err != nil {
			return err
		}
		if err := m.batch.Set(key, value.bytes, nil); err != nil {
			return err
		}
	}
	if anyCached {
		m.trimCached()
	}
	return nil
}

// makeRoom applies the batch if it is full: a version is invisible to readers until the entry is
// published, and writing it again after a crash changes nothing (I2).
func (m *machine) makeRoom() error {
	if m.batch.Len() < partBytes && m.batch.Count() < partKeys {
		return nil
	}
	return m.applyBatch()
}
