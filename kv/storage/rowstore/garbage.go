package rowstore

import (
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// This file remembers which keys have garbage.

// missed is a shard to scan.
type missed struct {
	by   schema.Timestamp // the newest commit that has superseded a key
	next schema.Timestamp // the horizon at which a scan is worth it even if that is below by
	done schema.Timestamp // nothing that is not in the list is left to collect at or below it
	// imported is set if the shard may have come from another group, with garbage from below
	// collector.clean. That lasts until a scan at this timestamp.
	imported schema.Timestamp
	// within contains the missed keys. It is nil if they may be anywhere in the shard.
	within *keyHulls
	// oldestNew is the oldest commit that was missed since the running scan took its ranges from within.
	oldestNew schema.Timestamp
}

func (m missed) due(at schema.Timestamp) bool { return min(m.by, m.next) <= at }

// superseded lists keys to which applied entries have given a newer version or a
// tombstone: when no read is older than that, what is below can go.
type superseded struct {
	items []supersededKey
	keys  []byte // store keys without their versions, one after the other
	// oldest has, by storage, the oldest commit of an item; the collector's list alone has it.
	oldest map[schema.TableID]schema.Timestamp
}

type supersededKey struct {
	by       schema.Timestamp // the commit that superseded it
	from, to uint32           // in keys
}

func (l *superseded) key(i supersededKey) []byte { return l.keys[i.from:i.to] }

func (l *superseded) size() int { return len(l.keys) + 16*len(l.items) }

func (l *superseded) append(k supersededKey, key []byte) {
	k.from = uint32(len(l.keys))
	l.keys = append(l.keys, key...)
	k.to = uint32(len(l.keys))
	l.items = append(l.items, k)
}

// take moves the keys of a part into the list; mu is held.
func (c *collector) take(part *superseded) {
	for _, i := range part.items {
		c.superseded(i, part.key(i))
	}
	part.items, part.keys = part.items[:0], part.keys[:0]
}

// superseded notes that a commit has superseded a key; mu is held.
func (c *collector) superseded(k supersededKey, key []byte) {
	id, by := shardOf(key), k.by
	if c.list.size() >= supersededMax {
		c.miss(by, 0, key)
		return
	}
	c.list.append(k, key)
	if old, ok := c.list.oldest[id.Table]; ok && old <= by {
		return
	}
	if c.list.oldest == nil {
		c.list.oldest = map[schema.TableID]schema.Timestamp{}
	}
	c.list.oldest[id.Table] = by
}

// shardOf returns the shard that a store key is of.
func shardOf(key []byte) schema.ShardID { return keys.Shard(key[keys.RowOffset-keys.ShardLen:]) }

// miss notes that a commit has superseded a key, and when its shard is to be scanned unless
// that is known already.
func (c *collector) miss(by, next schema.Timestamp, key []byte) {
	id := shardOf(key)
	m, known := c.missed[id]
	if !known {
		m.next, m.done, m.within = next, by-1, new(keyHulls)
	}
	if m.within != nil {
		m.within.add(key)
	}
	m.by, m.done, m.oldestNew = max(m.by, by), min(m.done, by-1), min(m.oldestNew, by)
	c.missed[id] = m
}
