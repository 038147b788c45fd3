package directory

import (
	"bytes"
	"encoding/binary"
	"errors"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// A row of at least longRow bytes gets a body, which begins after headBytes. An update keeps the
	// body if at most maxHeadBytes precede it.
	longRow, headBytes, maxHeadBytes = 1 << 10, 128, 512
	// keptBuffer bounds the memory that a shard keeps for its next page.
	keptBuffer = 64 << 10
)

// Size describes a shard as of its last applied commit.
type Size struct {
	Rows, Bytes int64
	Newest      schema.Timestamp
}

// Replica is what a Journal needs from the replica that owns it. It is called with the Journal locked.
type Replica interface {
	// Size describes a shard.
	Size(schema.ShardID) Size
	// Storing is called before a version is stored. supersedes says that the version may make stored
	// versions garbage or is a tombstone, so that the replica must collect its key later.
	Storing(storeKey []byte, supersedes bool)
}

// Journal has the shards of one group that are in the directory. The group's applier locks it while
// it applies an entry. Methods need that lock unless they say otherwise.
//
// The Journal applies batches of its own, before the batch with the entry's applied index. That is
// safe because readers wait for the entry, and applying it again writes the same versions.
type Journal struct {
	sync.Mutex
	d       *Directory
	group   schema.GroupID
	replica Replica
	shards  map[schema.ShardID]*Shard
	kept    map[schema.ShardID]*keptFilters
	written []*Shard // those with an unfinished page
	added   int      // versions since the last Flush
	closed  bool
	// corrupt and appendOnly are the numbers of such shards.
	corrupt, appendOnly atomic.Int32
	// appendOnlyOf divides the latter by table. Tables share its slots.
	appendOnlyOf [251]atomic.Int32

	batch  *store.Batch    // nil while nothing waits
	it     *store.Iterator // nil until it is needed; apply closes it
	bodies bodyReader

	// Scratch space.
	window           [3 * fetchAhead]Write
	probes           [2 * fetchAhead]probe
	key, keys, value []byte
	refs, chain      []ref
}

// NewJournal returns an empty Journal. The caller calls Open before it applies an entry.
func (d *Directory) NewJournal(group schema.GroupID, replica Replica) *Journal {
	return &Journal{d: d, group: group, replica: replica, shards: map[schema.ShardID]*Shard{}, kept: map[schema.ShardID]*keptFilters{}}
}

// Shard returns a shard if it is in the directory, and otherwise nil.
func (j *Journal) Shard(id schema.ShardID) *Shard { return j.shards[id] }

func (j *Journal) pending() *store.Batch {
	if j.batch == nil {
		j.batch = j.d.data.NewBatch()
	}
	return j.batch
}

// iter returns an iterator without bounds, which sees all batches that the Journal has applied.
func (j *Journal) iter() (_ *store.Iterator, err error) {
	if j.it == nil {
		j.it, err = j.d.data.NewIter(nil)
	}
	return j.it, err
}

// apply applies the pending batch.
func (j *Journal) apply() (err error) {
	if j.batch != nil && !j.batch.Empty() {
		err = j.d.data.Apply(j.batch)
	}
	j.discard()
	return err
}

// discard drops the pending batch and the iterator.
func (j *Journal) discard() {
	if j.it != nil {
		_ = j.it.Close() // it only repeats the error of a read
	}
	if j.batch != nil {
		_ = j.batch.Close()
	}
	if j.it, j.batch = nil, nil; cap(j.bodies.value) > keptBuffer {
		j.bodies.value = nil
	}
}

// Add appends a version to the shard's next page. The caller calls Flush before it unlocks the Journal.
// If ok is false, the shard has left the directory, and the caller stores the version itself.
func (s *Shard) Add(w *Write) (ok bool, err error) {
	j := s.j
	if w.TS < s.newest {
		// The newer versions of the key have to follow a late commit, and only memory can tell them (J2).
		s.policy.lateUntil = s.next + uint64(s.appendLimit())
		if s.appendOnly != nil {
			if err := s.rebuildAll(); err != nil {
				return false, err
			}
		}
	}
	if w.TS < s.newestStored && s.damage == nil && s.hasNewerStored(w) {
		// Index entries are written without locks, so an entry's deletion can be applied before the
		// two-phase commit that has created it. In memory, the entry would hide that tombstone (J1).
		if err := j.Remove(s.id.Shard); err != nil || s.removed {
			return false, err
		}
	}
	if len(s.page.data) == 0 {
		j.written = append(j.written, s)
	}
	if j.added++; w.Insert && s.id.Shard.Index() {
		s.uncounted++
	} else if len(w.Value) == 0 && s.uncounted > 0 {
		s.uncounted--
	}
	long := !w.Index && len(w.Value) >= longRow
	var top ref
	if s.appendOnly != nil {
		s.newest, s.newestJournaled = w.TS, w.TS
	} else if w.TS < s.newest || long && !w.Insert {
		j.key = s.appendKey(j.key[:0], w)
		if x := s.treeOf(j.key).get(j.key); x != nil {
			top = *x
		}
	}
	if long {
		err = s.addLongRow(*w, top)
	} else {
		s.page.add(w)
	}
	if top != 0 && s.arena.record(top).ts() > w.TS {
		// The newer versions follow once more, because their pages will be deleted before this one (J2).
		for _, x := range s.oldestFirst(top) {
			if newer := s.arena.record(x).write(); newer.TS > w.TS {
				s.page.add(&newer)
			}
		}
	}
	return true, err
}

// BodyBytes returns how much of a row's value would not be kept in memory.
func BodyBytes(value []byte) int {
	if len(value) < longRow {
		return 0
	}
	return len(value) - headBytes
}

// MayBeStored says that the store may already have versions of the commit whose writes are about to be
// added. Those go when their keys are trimmed, but an insert is no reason to trim.
func (s *Shard) MayBeStored(ts schema.Timestamp) {
	// If the shard is complete, loading has seen every stored key, and newestStored covers such versions.
	if !s.complete {
		s.maybeStoredTS = max(s.maybeStoredTS, ts)
	}
}

// oldestFirst lists the versions of a chain. The list is valid until the next call.
func (s *Shard) oldestFirst(top ref) []ref {
	j := s.j
	for j.chain = j.chain[:0]; top != 0; top = s.arena.record(top).older() {
		j.chain = append(j.chain, top)
	}
	slices.Reverse(j.chain)
	return j.chain
}

// hasNewerStored reports whether the store has a newer version of a write's key, or cannot tell.
func (s *Shard) hasNewerStored(w *Write) bool {
	it, err := s.j.iter()
	if err != nil {
		return true
	}
	s.j.key = keys.AppendVersion(s.appendKey(s.j.key[:0], w), math.MaxUint64)
	return it.SeekPrefixGE(s.j.key) && timestampOf(it.Key()) > w.TS || it.Error() != nil
}

// addLongRow appends a row with a body to the page. top is the row's newest version, or 0.
func (s *Shard) addLongRow(w Write, top ref) error {
	j := s.j
	if top != 0 && s.arena.record(top).is(hasBody) && s.arena.record(top).ts() <= w.TS {
		_, old := splitValue(s.arena.record(top).value())
		if head := len(w.Value) - old.length(); head >= 0 && head <= maxHeadBytes && s.bodyEquals(old, w.Value[head:]) {
			j.value = append(append(j.value[:0], w.Value[:head]...), old...)
			w.Value, w.hasBody = j.value, true
			s.page.add(&w)
			return nil
		}
	}
	return s.addWithBody(w, w.Value[:headBytes], w.Value[headBytes:])
}

// bodyEquals returns false for a body that cannot be read, so that an update replaces it.
func (s *Shard) bodyEquals(ref bodyRef, want []byte) bool {
	it, err := s.j.iter()
	if err != nil {
		return false
	}
	body, err := s.j.bodies.body(it, s.id, ref)
	return err == nil && bytes.Equal(body, want)
}

// addWithBody appends a version to the page, and a new body to the batch.
func (s *Shard) addWithBody(w Write, head, body []byte) error {
	j, p := s.j, &s.page
	j.value = binary.BigEndian.AppendUint64(append(j.value[:0], head...), s.next)
	j.value = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint32(j.value, p.bodies), uint32(len(body)))
	p.bodies, p.bodyBytes = p.bodies+1, p.bodyBytes+len(body)
	w.Value, w.hasBody = j.value, true
	p.add(&w)
	j.key = bodyRef(j.value[len(head):]).appendKey(j.key[:0], s.id)
	return j.pending().Set(j.key, body, nil)
}

// Flush writes the pages that Add has begun, and adds their versions to memory. If the background
// maintenance has fallen behind, Flush does some of it, which makes the writers wait.
func (j *Journal) Flush() error {
	written, added := j.written, j.added
	if len(written) == 0 {
		return nil
	}
	j.written, j.added = j.written[:0], 0
	defer clear(written)
	if err := j.writePages(written...); err != nil {
		return err
	}
	for _, s := range written {
		if err := s.afterWrite(added); err != nil {
			return err
		}
	}
	return nil
}

// writePages finishes the next page of each shard.
func (j *Journal) writePages(shards ...*Shard) error {
	for _, s := range shards {
		if s.next >= s.reserved {
			s.reserved = s.next + reserveBytes
			if err := j.pending().Set(s.id.recordKey(), binary.BigEndian.AppendUint64(nil, s.reserved), nil); err != nil {
				return err
			}
		}
		j.key = s.id.appendPosition(j.key[:0], keys.KindPage, s.next)
		if err := j.pending().Set(j.key, s.page.data, nil); err != nil {
			return err
		}
	}
	if err := j.apply(); err != nil {
		return err
	}
	for _, s := range shards {
		p := s.page
		if p.bodies > 0 {
			s.mu.Lock()
			s.storeChanged()
			s.mu.Unlock()
		}
		if s.damage == nil && s.appendOnly == nil {
			if err := s.index(p.data, s.next); err != nil {
				return err
			}
		}
		s.next += uint64(len(p.data) + p.bodyBytes)
		s.addMark(s.next)
		if s.page = (pageWriter{}); cap(p.data) <= keptBuffer {
			s.page.data = p.data[:0]
		}
	}
	return nil
}

// Remove stores all versions of a shard, and takes it out of the directory. The applier calls it
// before it changes the shard's keys in any way other than Add. A corrupt shard stays, and stays unreadable.
func (j *Journal) Remove(id schema.ShardID) error {
	s := j.shards[id]
	if s == nil {
		j.dropKeptFilters(id)
		return nil
	}
	if err := s.rebuildAll(); err != nil || s.damage != nil {
		return err
	}
	if s.first < s.next || len(s.untrimmed) > 0 {
		if err := s.sweepAll(evicting); err != nil || s.damage != nil {
			return err
		}
	}
	j.discard()
	return j.remove(s, nil)
}

func (j *Journal) remove(s *Shard, b *store.Batch) error {
	if s.appendOnly != nil {
		s.makeUnreadable(store.ErrReplaced) // an open snapshot cannot have the shard rebuilt any more
	}
	if err := j.d.remove(s, b); err != nil {
		return err
	}
	if delete(j.shards, s.id.Shard); store.Damage(s.damage) != nil {
		j.corrupt.Add(-1)
	}
	s.sweep, s.loading = nil, nil
	return nil
}

// Drop deletes a shard's pages and stored versions if it is in the directory, and takes it out.
func (j *Journal) Drop(id schema.ShardID) error {
	s := j.shards[id]
	if s == nil {
		j.dropKeptFilters(id)
		return nil
	}
	defer j.discard()
	for _, kind := range []keys.Kind{keys.KindRow, keys.KindIndex, keys.KindPage, keys.KindBody} {
		from, to := s.id.bounds(kind)
		if err := j.pending().DeleteRange(from, to, nil); err != nil {
			return err
		}
	}
	if err := j.batch.Delete(s.id.recordKey(), nil); err != nil {
		return err
	}
	return j.remove(s, j.batch)
}

// Forget takes all shards out of the directory, after the group's keys in the store have been replaced.
func (j *Journal) Forget() (err error) {
	j.dropAllKeptFilters()
	for _, s := range j.shards {
		err = errors.Join(err, j.remove(s, nil))
	}
	return err
}

// ForgetGroup is Journal.Forget for a group whose Journal is closed and whose keys have been deleted.
func (d *Directory) ForgetGroup(group schema.GroupID) (err error) {
	for _, s := range d.view.Load().shards {
		if s.id.Group == group {
			s.j.Lock()
			err = errors.Join(err, s.j.Forget())
			s.j.Unlock()
		}
	}
	return err
}

// Close frees the memory of the Journal's shards. They stay in the directory and fail all reads, because
// a late reader would otherwise miss their rows without an error. Close takes the lock itself.
func (j *Journal) Close() {
	j.Lock()
	defer j.Unlock()
	j.closed = true
	j.dropAllKeptFilters()
	j.discard()
	for _, s := range j.shards {
		s.makeUnreadable(store.ErrReplaced)
	}
}

// Corrupt reports whether a shard is unreadable because of corruption. It needs no lock.
func (j *Journal) Corrupt() bool { return j.corrupt.Load() > 0 }

// survive returns an error unless it reports corruption. Then the shard becomes unreadable, but the
// replica goes on. Its pages stay as they are, and later commits are appended to them.
func (s *Shard) survive(err error) error {
	if store.Damage(err) == nil {
		return err
	}
	s.j.d.opts.Logger.Error("failed to read the journal of a shard; run fasti check", slog.Any("shard", s.id.Shard), slog.Any("error", err))
	s.j.discard()
	s.j.corrupt.Add(1)
	s.makeUnreadable(err)
	return nil
}

func (s *Shard) makeUnreadable(err error) {
	s.page, s.sweep, s.loading = pageWriter{}, nil, nil
	s.mu.Lock()
	s.damage = err
	s.endAppendOnly()
	s.clear()
	s.mu.Unlock()
	s.account()
}
