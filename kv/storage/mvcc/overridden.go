package mvcc

import (
	"bytes"
	"encoding/binary"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// This file tells what has changed in a shard since a segment became its only copy. Sealing removed
// all versions of the shard, and a tombstone stays as long as its part. So the versions that the shard
// has now are exactly the changes.

// SealedEnd checks that a shard begins with sealed parts for all rows that a segment has of it, and
// that they are visible at the timestamp. It then returns the bound of row keys after those parts, and
// whether other parts follow. Otherwise the bound is nil. It does not read the segment.
func (p *Parts) SealedEnd(id segment.ID, sh *segment.Shard) (bound []byte, hasMore bool, err error) {
	from, to := keys.ShardBounds(id.Group, sh.ID)
	if journaled, _, _ := p.dir.Overlap(from, to, false); journaled != nil {
		return nil, false, nil
	}
	p.group = p.group[:0]
	p.it.SetBounds(PartBound(from), PartBound(to))
	rows := 0
	for ok := p.it.First(); ok; ok = p.it.Next() {
		v, err := p.it.ValueAndErr()
		if err != nil || len(v) <= partValueLen || !isSealed(v[partValueLen:]) {
			return nil, false, err
		}
		ref, err := decodeSealed(v[partValueLen:])
		// A part that is newer than the header refers to a later generation of the segment.
		if err != nil || ref.Block != id.Block || schema.Timestamp(binary.LittleEndian.Uint64(v)) > min(p.at, sh.LastTS) {
			return nil, false, err
		}
		// Sealed parts refer to distinct rows of the segment, so equal counts mean equal rows.
		if rows += ref.Rows; rows == int(sh.Rows) {
			last := append(keys.AppendRowPrefix(nil, id.Group, sh.ID), ref.Key.Last...)
			if len(ref.Key.Columns) == 0 {
				last = binary.BigEndian.AppendUint64(last, ref.Last)
			}
			return keys.AppendAfter(nil, last), p.it.Next(), p.it.Error()
		}
	}
	return nil, false, p.it.Error()
}

// EachVersion calls visit with the visible version of each row in the range [from, to) of a shard
// that has parts. That may be a tombstone or a stub. The arguments are valid during the call.
func (p *Parts) EachVersion(from, to []byte, visit func(locator, value []byte) error) error {
	if none, err := p.noneStored(from, to); none || err != nil {
		return err
	}
	p.looked = nil
	for it := p.versions; p.more && bytes.Compare(it.Key(), to) < 0; {
		key := it.Key()
		n := len(key) - keys.VersionLen
		if n <= keys.RowOffset {
			return &CorruptError{0, "row key without version"}
		}
		if binary.BigEndian.Uint64(key[n+1:]) > uint64(p.at) {
			p.more = it.Next()
			continue
		}
		value, err := it.ValueAndErr()
		if err == nil {
			err = visit(key[:n], value)
		}
		if err != nil {
			return err
		}
		p.more = it.NextPrefix()
	}
	p.looked = bytes.Clone(to)
	return p.versions.Error()
}

// SegmentRow returns the position in its segment of a row with a primary key. ok is false if no
// sealed part has the row.
func (p *Parts) SegmentRow(locator []byte) (row int, ok bool, err error) {
	part, row, err := p.Find(locator)
	if part == nil || !part.Sealed() {
		return 0, false, err
	}
	return part.sealed.first + row, true, nil
}
