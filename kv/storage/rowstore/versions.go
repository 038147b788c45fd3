package rowstore

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/kv/storage/mvcc"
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
