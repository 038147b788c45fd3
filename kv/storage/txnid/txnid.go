package txnid

import (
	"encoding/binary"
	"encoding/hex"
	"sync/atomic"

	"github.com/dejaq/fasti/meta/schema"
)

// ID names a transaction for ever:
//
//	offset  bytes  field
//	0       2      node id of the coordinator, big-endian
//	2       6      boot epoch of that node, big-endian: grows with every boot
//	8       8      counter of that boot, big-endian
type ID [16]byte

// MaxEpoch is the largest boot epoch that fits into a ID.
const MaxEpoch = 1<<48 - 1

// New returns the id of the n-th transaction of a boot of a node; epoch is at
// most MaxEpoch.
func New(node schema.NodeID, epoch, n uint64) ID {
	var id ID
	binary.BigEndian.PutUint64(id[:], epoch&MaxEpoch)
	binary.BigEndian.PutUint16(id[:], uint16(node))
	binary.BigEndian.PutUint64(id[8:], n)
	return id
}

// Node returns the coordinator's node.
func (t ID) Node() schema.NodeID { return schema.NodeID(binary.BigEndian.Uint16(t[:])) }

// Epoch returns the boot of the coordinator.
func (t ID) Epoch() uint64 { return binary.BigEndian.Uint64(t[:]) & MaxEpoch }

// String returns the id in hexadecimal.
func (t ID) String() string { return hex.EncodeToString(t[:]) }

// Source hands out the ids of one boot of one node. It may be used by any number of
// goroutines.
type Source struct {
	node  schema.NodeID
	epoch uint64
	last  atomic.Uint64
}

// NewSource returns a source of ids; no other source has the same node and epoch.
func NewSource(node schema.NodeID, epoch uint64) *Source { return &Source{node: node, epoch: epoch} }

// Next returns an id that was never returned before.
func (s *Source) Next() ID { return New(s.node, s.epoch, s.last.Add(1)) }

// Session names who waits for locks and holds them, so that a circle of waits can be
// found and told: a session has one transaction at a time, and locks of its own beside.
// It is below 1<<63; 0 stands for a transaction that is its own session.
type Session uint64

// Or returns s, or what stands for the session of a transaction that has none.
func (s Session) Or(txn ID) Session {
	if s == 0 {
		const counterBits = 47 // leaves room for the node
		s = 1<<63 | Session(txn.Node())<<counterBits | Session(binary.BigEndian.Uint64(txn[8:]))&(1<<counterBits-1)
	}
	return s
}
