package packedindex

import (
	"bytes"
	"errors"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// This file finds marks and pages in the store. It reads no segment.

// afterEntries is a bound above all entries.
var afterEntries = []byte{keys.AfterEntries}

// entriesBetween translates a range of store keys into a range of the entries that have a prefix.
func entriesBetween(prefix, from, to []byte) (low, high []byte) {
	cut := func(bound []byte) []byte {
		rest, ok := bytes.CutPrefix(bound[:len(bound)-1], prefix)
		switch {
		case ok && bytes.Compare(rest, afterEntries) < 0:
			return rest
		case ok || bytes.Compare(rest, prefix) > 0:
			return afterEntries
		}
		return nil
	}
	return cut(from), cut(to)
}

// placeOf returns the shard of a store key.
func placeOf(key []byte) place {
	return place{keys.Group(key), keys.Shard(key[keys.RowOffset-keys.ShardLen:])}
}

// Pages reads the marks and the pages in a store. It belongs to one goroutine.
type Pages struct {
	it      *store.Iterator
	current page
	// The iterator keeps copies of its bounds, so these buffers are free after each seek.
	from, to []byte
}

// OpenPages returns a Pages, which the caller closes before r.
func OpenPages(r store.Reader) (*Pages, error) {
	it, err := r.NewIter(nil)
	return &Pages{it: it}, err
}

// Close releases the iterator.
func (p *Pages) Close() error { return p.it.Close() }

// seek moves to the first page whose last entry is not below a key, or else to the last page. The key
// must not be above afterEntries. hasPage is false if the shard has no list.
func (p *Pages) seek(at place, index schema.TableID, key []byte) (isMarked, hasPage bool, err error) {
	prefix := keys.AppendIndex(p.from[:0], at.group, keys.KindList, at.shard, index)
	p.to = keys.AppendAfter(p.to[:0], prefix)
	p.it.SetBounds(keys.AppendEnd(prefix), p.to)
	p.from = keys.AppendEnd(append(prefix, key...))
	if !p.it.SeekGE(p.from) {
		return false, false, p.it.Error()
	}
	if keys.IsMark(p.it.Key()) {
		return true, false, nil
	}
	return true, true, p.open()
}

// step moves to the neighbouring page, and reports whether there is one.
func (p *Pages) step(backward bool) (bool, error) {
	var ok bool
	if backward {
		ok = p.it.Prev()
	} else {
		ok = p.it.Next()
	}
	if !ok || keys.IsMark(p.it.Key()) {
		return false, p.it.Error()
	}
	return true, p.open()
}

func (p *Pages) open() error {
	value, err := p.it.ValueAndErr()
	if err != nil {
		return err
	}
	return p.current.open(value)
}

// State is what a shard stores of an index, besides entries.
type State struct {
	IsMarked bool
	// Listed is the commit of the copy that the shard's list describes, as in segment.Shard. It is 0 if there is no list.
	Listed schema.Timestamp
}

// State returns the state of an index in a shard.
func (p *Pages) State(g schema.GroupID, shard schema.ShardID, index schema.TableID) (State, error) {
	isMarked, hasPage, err := p.seek(place{g, shard}, index, afterEntries)
	if !hasPage || err != nil {
		return State{IsMarked: isMarked}, err
	}
	return State{true, p.current.copied}, nil
}

// Estimate returns about how many listed entries lie in a range of store keys within one shard, but stops
// counting at most. It does not test whether the list is valid.
func (p *Pages) Estimate(index schema.TableID, from, to []byte, most int64) (count int64, _ State, err error) {
	at := placeOf(from)
	var buffer [keys.EntryOffset]byte
	low, high := entriesBetween(keys.AppendIndex(buffer[:0], at.group, keys.KindIndex, at.shard, index), from, to)
	isMarked, hasPage, err := p.seek(at, index, low)
	state := State{IsMarked: isMarked}
	for ; hasPage && err == nil; hasPage, err = p.step(false) {
		state.Listed = p.current.copied
		a, b := p.current.bracket(low)
		c, d := p.current.bracket(high)
		// Only the rows could place some entries. If those are many, the hints have failed to tell different
		// values apart, so few of them count.
		const unplacedShare = 16
		inside := max(0, c-b)
		if count += int64(inside + (max(0, d-a-inside)+unplacedShare-1)/unplacedShare); d < p.current.count || count >= most {
			break
		}
	}
	return count, state, err
}

// Mark names an index that is marked in a shard.
type Mark struct {
	Shard schema.ShardID
	Index schema.TableID
}

// MarksOfShard returns the marks of one shard.
func (p *Pages) MarksOfShard(g schema.GroupID, shard schema.ShardID) ([]Mark, error) {
	return p.Marks(keys.Bounds(keys.AppendShard(keys.AppendPrefix(nil, g, keys.KindList), shard)))
}

// Marks returns the marks in a range of keys.KindList. It seeks once for each.
func (p *Pages) Marks(from, to []byte) (all []Mark, err error) {
	p.it.SetBounds(from, to)
	for ok := p.it.First(); ok; ok = p.it.SeekGE(p.to) {
		key := p.it.Key()
		if len(key) <= keys.EntryOffset {
			return nil, corrupt("has a short key")
		}
		all = append(all, Mark{placeOf(key).shard, keys.Index(key)})
		p.to = keys.AppendAfter(p.to[:0], key[:keys.EntryOffset])
	}
	return all, p.it.Error()
}

// DeleteLists adds the deletion of all lists of some shards to a batch. The marks stay.
func DeleteLists(b *store.Batch, r store.Reader, g schema.GroupID, shards ...schema.ShardID) (err error) {
	p, err := OpenPages(r)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	for _, shard := range shards {
		marks, err := p.MarksOfShard(g, shard)
		if err != nil {
			return err
		}
		for _, m := range marks {
			from, to := keys.AppendEnd(keys.AppendIndex(nil, g, keys.KindList, shard, m.Index)), keys.AppendMark(nil, g, shard, m.Index)
			if p.it.SetBounds(from, to); p.it.First() {
				err = b.DeleteRange(from, to, nil)
			}
			if err := errors.Join(err, p.it.Error()); err != nil {
				return err
			}
		}
	}
	return nil
}
