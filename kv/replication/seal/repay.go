package seal

import (
	"errors"
	"time"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/copies"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/segment"
	"github.com/dejaq/fasti/meta/schema"
)

// This file decides when a released shard that has changed is packed again. Scans lay the changes over
// the segment at a small cost for each, whereas packing rewrites every row.

// negligibleShare: changes to less than this fraction of a shard's rows stay until VACUUM.
const negligibleShare = 1024

// changeCount is about how many rows of a released shard have changed, as of a commit.
type changeCount struct {
	commit schema.Timestamp
	rows   int64
}

// repackDelay returns how long a shard must be idle before it is packed again, given how many of its
// sealed rows have changed. The fewer they are, the longer it waits for more. ok is false for never.
func repackDelay(quiet time.Duration, rows, changed int64) (delay time.Duration, ok bool) {
	if changed*negligibleShare < rows {
		return 0, false
	}
	return quiet * time.Duration(max(1, rows/max(1, changed*sealGrowth))), true
}

// changedRows returns about how many rows of a shard differ from those in its segment. If scans cannot
// use the segment as it is, all rows count.
func (s *Sealer) changedRows(g *replica.Group, t *schema.Table, id segment.ID, sealed *segment.Shard, now *replica.ShardStat) (rows int64, err error) {
	key, all := shardIn{id.Group, now.ID}, int64(sealed.Rows)
	if known := s.changed[key]; now.LastTS == 0 || copies.Latest(now.LastTS).Copy(known.commit) == copies.Current {
		return known.rows, nil
	}
	parts, err := mvcc.NewParts(g.Rows().Live(), mvcc.MaxTimestamp)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, parts.Close()) }()
	end, _, err := parts.SealedEnd(id, sealed)
	if end == nil || err != nil {
		return all, err
	}
	// The parts of a changed shard get the positions for a new index only by being packed again.
	if first, err := parts.FirstSealed(id.Group, now.ID); first == nil || first.LacksPositions() && sealed.Rows >= s.positionRows(t) {
		return all, err
	}
	from, to := keys.ShardBounds(id.Group, now.ID)
	errEnough := errors.New("seal: enough changes")
	err = parts.EachVersion(from, to, func(_, _ []byte) error {
		if rows++; rows*sealGrowth > all {
			return errEnough
		}
		return nil
	})
	if err != nil && !errors.Is(err, errEnough) {
		return 0, err
	}
	rows = max(rows, now.Rows-all) // late rows may be in parts
	if len(s.changed) > packedMax {
		clear(s.changed)
	}
	s.changed[key] = changeCount{now.LastTS, rows}
	return rows, nil
}

// maxFewChanges keeps the changes that stay beside a copy within what scans can cache.
const maxFewChanges = 4096

// hasFewChanges reports whether a shard whose segment is only a copy has changed too little to count
// towards a rewrite. Otherwise one row in each of two shards would rewrite a whole regular table.
func hasFewChanges(g *replica.Group, sealed *segment.Shard) bool {
	writes, ok := g.Churn(sealed.ID, sealed.LastTS)
	return ok && writes <= maxFewChanges && writes*negligibleShare < int64(sealed.Rows)
}
