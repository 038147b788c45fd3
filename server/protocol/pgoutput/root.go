package pgoutput

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// This file implements publish_via_partition_root. A record names the ancestor for each such publication, so
// that a change keeps its name even if the partition is detached or dropped before the consumer reads it.

// relationHeadLen is the length of the tag and the ID with which Relation and row messages begin.
const relationHeadLen = 5

// encodePublication returns the name of a publication, followed by the root if it has one for the table.
func encodePublication(p schema.Published) []byte {
	if p.Root.Height == 0 {
		return []byte(p.Name)
	}
	return appendName(binary.BigEndian.AppendUint32(append([]byte(p.Name), 0), p.Root.Height), p.Root.ID, p.Root.Namespace, p.Root.Name)
}

// publishesTruncation reports whether a publication names t when t is truncated. As in PostgreSQL, one that
// publishes via the root names only that.
func publishesTruncation(p schema.Published, t *schema.Table) bool {
	return p.Root.Height == 0 && (p.IsViaRoot || t.Partitioning == nil)
}

// renameRelation returns the Type and Relation messages of a partition under the ID and the name of a root. The
// columns stay those of the partition, and a consumer matches them by name.
func renameRelation(messages [][]byte, root []byte) (id uint32, _ [][]byte, _ error) {
	const heightLen, idLen = 4, 4
	last := len(messages) - 1
	if len(root) < heightLen+idLen || len(messages[last]) < relationHeadLen {
		return 0, nil, ErrCorrupt
	}
	parts := bytes.SplitN(messages[last][relationHeadLen:], []byte{0}, 3) // the schema, the name and the rest
	if len(parts) < 3 {
		return 0, nil, ErrCorrupt
	}
	messages[last] = slices.Concat([]byte{'R'}, root[heightLen:], parts[2])
	return binary.BigEndian.Uint32(root[heightLen:]), messages, nil
}
