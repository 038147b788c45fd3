package mvcc

import (
	"github.com/dejaq/fasti/meta/schema"
)

// WriteKind says what a write does to its key and to the shard's count of rows.
type WriteKind uint8

const (
	Insert  WriteKind = iota // a value where there was none: one row more, or an entry
	Replace                  // a value in place of a value, or a stub: no more rows
	Delete                   // a tombstone: one row less
	Retract                  // a tombstone over a stub: no row less
	Lock                     // nothing is written, the key is locked and checked
	Pack                     // a part: its rows more; the key is the id of the first
	Record                   // a piece of a record for change feeds; it has the zero shard (record.go)
	writeKinds
)

func (k WriteKind) String() string {
	return [...]string{"insert", "replace", "delete", "retract", "lock", "pack", "record"}[k]
}

// Tombstone reports whether the write removes the key's value.
func (k WriteKind) Tombstone() bool { return k == Delete || k == Retract }

// HasValue reports whether the write carries a value.
func (k WriteKind) HasValue() bool { return k <= Replace || k >= Pack }

// Check is what must hold for the newest committed version of the key while the
// group's leader holds the lock on it.
type Check uint8

const (
	// None: nothing is checked and the key needs no lock. The key is new for sure
	// (it ends with a row id of this transaction), or an earlier write of this
	// transaction in the same group has locked and checked it.
	None Check = iota
	// Absent: there is none, or it is a tombstone; else the key is a duplicate. Who writes
	// has seen that it was so at the check timestamp, and a tombstone above that is a conflict;
	// 0 says that nobody has looked.
	Absent
	// Unchanged: it is at or below the check timestamp; else there is a conflict.
	Unchanged
	checks
)

func (c Check) String() string { return [...]string{"none", "absent", "unchanged"}[c] }

// Write is one write of a write set. Key and Value alias the set.
type Write struct {
	Shard   schema.ShardID
	CheckTS schema.Timestamp // what Check compares with
	Kind    WriteKind
	Check   Check
	// Index: Key is that of an index's entry, in keys.KindIndex, and not of a row.
	Index bool
	Key   []byte // row key or entry, without group, shard and version
	Value []byte // empty unless Kind.HasValue
	// Growth is what WriteSet.NoteGrowth has attached to the write.
	Growth int64
}

// Delta returns by how much the write changes the shard's count of rows.
func (w *Write) Delta() int64 {
	if w.Index {
		return 0
	}
	switch w.Kind {
	case Pack:
		return int64(partRows(w.Value))
	case Insert:
		return 1
	case Delete:
		return -1
	}
	return 0
}
