package writebuf

import (
	"bytes"
	"context"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/store"
)

// Version is what a transaction has last written under a key.
type Version struct {
	Value []byte // empty for a tombstone
	Found bool
	// Unseen is set by Lookup.FillLatest for a value that the statement does not see.
	Unseen bool
}

// Overlay returns the version in the form that scanners take, or nil if there is none.
func (v Version) Overlay(key []byte) *mvcc.Overlay {
	if !v.Found {
		return nil
	}
	return mvcc.NewOverlay([]mvcc.OverlayEntry{{Key: key, Value: v.Value}})
}

// Lookup finds many keys among a transaction's writes in one pass. The caller calls Want for each
// key, then Fill, and then Get.
type Lookup struct {
	places map[string]int // place in values of a store key without its version
	values []Version
	of     []int // place, by the number given to Want
}

// Want asks for a key under a number; numbers come in order, from 0.
func (o *Lookup) Want(locator []byte, number int) {
	if o.places == nil {
		o.places = make(map[string]int)
	}
	p, ok := o.places[string(locator)]
	if !ok {
		p = len(o.values)
		o.places[string(locator)] = p
		o.values = append(o.values, Version{})
	}
	for len(o.of) <= number {
		o.of = append(o.of, -1)
	}
	o.of[number] = p
}

// Get returns what the transaction wrote last for the key under a number.
func (o *Lookup) Get(number int) Version {
	if number >= len(o.of) || o.of[number] < 0 {
		return Version{}
	}
	return o.values[o.of[number]]
}

// Fill looks the wanted keys up among the writes.
func (o *Lookup) Fill(all Views) error {
	for _, w := range all {
		for key, at := range o.places {
			value, ok, err := w.older.Get([]byte(key))
			if err != nil {
				return err
			}
			if ok {
				o.values[at] = Version{Value: value, Found: true}
			}
		}
		err := w.each(func(key []byte, k *mvcc.Write) {
			if at, ok := o.places[string(key)]; ok {
				o.values[at] = Version{Value: k.Value, Found: true}
			}
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// FillLatest is Fill for all writes to a table, including those that the statement does not see. It
// marks the keys that have got their present value since the statement began.
func (o *Lookup) FillLatest(ctx context.Context, s *Set, tbl Table) error {
	seen := make([]Position, len(s.Buffers))
	for i, buf := range s.Buffers {
		seen[i], buf.Seen = buf.Seen, buf.End()
	}
	err := o.FillSeen(ctx, s, tbl)
	for i, buf := range s.Buffers {
		buf.Seen = seen[i]
	}
	if err != nil || !slices.ContainsFunc(o.values, func(v Version) bool { return len(v.Value) > 0 }) {
		return err
	}
	before := Lookup{places: o.places, values: make([]Version, len(o.values))}
	if err := before.FillSeen(ctx, s, tbl); err != nil {
		return err
	}
	for i := range o.values {
		o.values[i].Unseen = !bytes.Equal(o.values[i].Value, before.values[i].Value)
	}
	return nil
}

// FillSeen is Fill with the writes to a table that the current statement sees.
func (o *Lookup) FillSeen(ctx context.Context, s *Set, tbl Table) error {
	all, err := s.Views(ctx, tbl)
	if err != nil {
		return err
	}
	return o.Fill(all)
}

// LookUp looks the locators up among the transaction's writes. It makes one pass for all of
// them, because each pass reads the staged chunks back from their leaders.
func (all Views) LookUp(locators [][]byte) (*Lookup, error) {
	own := &Lookup{}
	if len(all) == 0 {
		return own, nil
	}
	for i, l := range locators {
		own.Want(l, i)
	}
	if len(locators) > 1 {
		return own, own.Fill(all)
	}
	// A single key needs only the chunks that write its shard.
	for i, l := range locators {
		group, shard, _, err := mvcc.SplitLocator(l)
		if err == nil {
			own.values[i].Value, own.values[i].Found, err = all[group].Value(l, shard)
		}
		if err != nil {
			return nil, err
		}
	}
	return own, nil
}

// RowFinder finds rows among a transaction's writes one by one, for a caller that does not know
// them in advance. It sorts the writes that the index lacks when it first meets their group. The zero
// value is ready for use.
type RowFinder struct {
	newer map[*View]*mvcc.Overlay
}

// Find returns the newest write of a row. c and r are as for View.Overlay.
func (f *RowFinder) Find(v *View, c *ChunkCache, r store.Reader, locator []byte) (own Version, err error) {
	if v == nil {
		return own, nil
	}
	newer, ok := f.newer[v]
	if !ok {
		all := read.Unit{First: leastShard, Last: greatestShard}
		all.From, all.To = keys.KindBounds(v.buffer.Group.ID(), keys.KindRow)
		if newer, err = v.Newer(c, r, &all); err != nil {
			return own, err
		}
		if f.newer == nil {
			f.newer = make(map[*View]*mvcc.Overlay)
		}
		f.newer[v] = newer
	}
	if own.Value, own.Found = newer.Get(locator); !own.Found {
		own.Value, own.Found, err = v.older.Get(locator)
	}
	return own, err
}
