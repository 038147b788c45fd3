package raftlog

import (
	"encoding/binary"
	"errors"
	"fmt"

	pb "go.etcd.io/raft/v3/raftpb"
)

// EncodeMembers encodes the ID of a replica and the members of its group.
func EncodeMembers(replica uint64, c *pb.ConfState) []byte {
	b := binary.AppendUvarint(nil, replica)
	for _, ids := range [][]uint64{c.Voters, c.Learners, c.VotersOutgoing, c.LearnersNext} {
		b = binary.AppendUvarint(b, uint64(len(ids)))
		for _, id := range ids {
			b = binary.AppendUvarint(b, id)
		}
	}
	if c.GetAutoLeave() {
		return append(b, 1)
	}
	return append(b, 0)
}

// DecodeMembers decodes what EncodeMembers has returned.
func DecodeMembers(b []byte) (replica uint64, c *pb.ConfState, err error) {
	next := func() uint64 {
		v, n := binary.Uvarint(b)
		if n <= 0 {
			b = nil
			return 0
		}
		b = b[n:]
		return v
	}
	replica, c = next(), &pb.ConfState{}
	for _, ids := range []*[]uint64{&c.Voters, &c.Learners, &c.VotersOutgoing, &c.LearnersNext} {
		for n := next(); n > 0 && len(b) > 0; n-- {
			*ids = append(*ids, next())
		}
	}
	// Exactly the last byte is left, unless the input was too short, too long or had a bad number.
	if len(b) != 1 {
		return 0, nil, errors.New("raftlog: corrupt encoding of members")
	}
	if leave := b[0] == 1; leave {
		c.AutoLeave = &leave
	}
	return replica, c, nil
}

// takeUint64s splits the exact encoding of len(out) integers.
func takeUint64s(b []byte, out ...*uint64) error {
	if len(b) != 8*len(out) {
		return fmt.Errorf("raftlog: %d bytes where %d integers are expected", len(b), len(out))
	}
	for i, p := range out {
		*p = binary.LittleEndian.Uint64(b[8*i:])
	}
	return nil
}
