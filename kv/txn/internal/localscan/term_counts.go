package localscan

import (
	"context"
	"encoding/binary"
	"errors"
	"hash/maphash"
	"math"
	"sync/atomic"

	"github.com/dejaq/fasti/internal/optimization"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/mvcc"
)

// termCounts remembers how many entries were counted for the terms of inverted indexes. For a short
// search, counting them costs more than the search itself. A slot has a count in its low 16 bits, and
// above them a hash of what was counted. A collision can only lead to the slower way of scanning.
type termCounts [8192]atomic.Uint64

var termSeed = maphash.MakeSeed()

// countTerm counts the entries of a unit, which are those of one term, up to a limit.
func (sn *Snapshot) countTerm(sc *Scan, u *read.Unit, limit int64) (entries int64, err error) {
	return sn.rememberCount(sc, u, u.From, limit, func() (int64, error) {
		err := sn.countEntries(sc, u, func() bool { entries++; return entries < limit })
		return entries, err
	})
}

// countCommonRows counts the rows of a unit that have all the terms, up to a limit. It also returns the
// limit if that takes more than maxMoves entries.
func (sn *Snapshot) countCommonRows(sc *Scan, u *read.Unit, terms []vector.Datum, limit, maxMoves int64) (int64, error) {
	cursors, name := make([]termCursor, len(terms)), binary.AppendVarint(nil, maxMoves)
	for i, term := range terms {
		cursors[i].prefix = termPrefix(sc.index.index, u, term)
		name = append(name, cursors[i].prefix...)
	}
	return sn.rememberCount(sc, u, name, limit, func() (rows int64, err error) {
		for i := range cursors {
			c := &cursors[i]
			if c.entries, err = mvcc.NewScanner(sn.Env.Host.Rows().Live(), sc.codec, sc.at, true); err != nil {
				return 0, err
			}
			defer func() { err = errors.Join(err, c.entries.Close()) }()
			from, to := keys.Bounds(c.prefix)
			c.entries.Seek(from, to, nil)
			if err := c.advance(); err != nil {
				return 0, err
			}
		}
		return countMatches(sc.ctx, cursors, limit, maxMoves)
	})
}

func countMatches(ctx context.Context, cursors []termCursor, limit, maxMoves int64) (rows int64, err error) {
	for cursors[0].row != nil && rows < limit && err == nil {
		moves := int64(0)
		for i := range cursors {
			moves += cursors[i].moves
		}
		if moves > maxMoves || ctx.Err() != nil {
			return limit, context.Cause(ctx)
		}
		var isMatch bool
		if isMatch, err = alignTerms(cursors); isMatch {
			rows, err = rows+1, cursors[0].advance()
		}
	}
	return rows, err
}

// rememberCount calls count, unless it remembers the result for the name and the limit.
func (sn *Snapshot) rememberCount(sc *Scan, u *read.Unit, name []byte, limit int64, count func() (int64, error)) (int64, error) {
	const countMask = math.MaxUint16
	g, err := sn.Env.Group(u.Group)
	if err != nil {
		return 0, err
	}
	stat, _ := g.Shard(u.First) // any commit in the shard outdates its counts
	hash := maphash.Comparable(termSeed, [...]uint64{maphash.Bytes(termSeed, name), uint64(min(stat.LastTS, sc.at)), uint64(limit)})
	slot := &sn.Env.termCounts[hash%uint64(len(sn.Env.termCounts))]
	if known := slot.Load(); known&^countMask == hash&^countMask {
		optimization.TermCounts.Count()
		return int64(known & countMask), nil
	}
	entries, err := count()
	if err == nil && entries <= countMask && sn.Env.Data.Cache().Allows(optimization.TermCounts) {
		slot.Store(hash&^countMask | uint64(entries))
	}
	return entries, err
}
