package localscan

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// This file cuts a scan into the pieces of a read.PieceScan. Each piece is one scan window.

// noPiece marks a window whose rows belong to no piece.
const noPiece = -1

// Piece implements read.PieceScan.
func (s *Scan) Piece(seq uint64) (rows int64, ok bool) {
	if s.pieceRows == nil || s.pieceRows[seq] == noPiece {
		return 0, false
	}
	return s.pieceRows[seq], true
}

// foreignSlices returns the starts of the scan's slices of which other sites read shards, in order.
func (sn *Snapshot) foreignSlices(sc *Scan) (starts []int64) {
	if sn.Scope == nil {
		return nil
	}
	lo, hi, _ := sc.spec.Times()
	for _, sh := range sn.View.Shards(sc.spec.Table.Storage(), lo, hi, false) {
		if _, isOwn := sn.Scope.Witnesses[sh.Group]; !isOwn {
			starts = append(starts, sh.ID.Start)
		}
	}
	return starts
}

// cutPieces is like cutRows, but combines neighbouring slices into pieces. foreign is the result of
// foreignSlices. A piece can neither include such a slice nor reach across it.
func (s *Scan) cutPieces(shards []schema.Shard, foreign []int64) {
	set := listedSet(shards)
	null, queue := set.bySlices(false)
	s.kept, s.windows, s.pieceRows = len(shards), []int{}, []int64{}
	s.addLooseShards(null)
	var neighbours []schema.Shard
	passed := 0 // foreign slices
	for slice := queue.take(1); len(slice) > 0; slice = queue.take(1) {
		before, isShared := slices.BinarySearch(foreign, slice[0].ID.Start)
		isLoose := isShared || s.storedRows(slice) > s.spec.Pieces.MaxRows
		if isLoose || before > passed {
			s.addPieces(neighbours)
			neighbours = neighbours[:0]
		}
		if passed = before; isLoose {
			s.addLooseShards(slice)
		} else {
			neighbours = append(neighbours, slice...)
		}
	}
	s.addPieces(neighbours)
}

// addPieces divides whole slices, between which the table has no others.
func (s *Scan) addPieces(shards []schema.Shard) {
	size := s.spec.Pieces
	for left := s.storedRows(shards); len(shards) > 0; {
		most := size.Rows
		if longer := min(size.Rows*3/2, size.MaxRows); left <= longer { // a short last piece would be of little use
			most = longer
		}
		end, rows := 0, int64(0)
		for end < len(shards) {
			next := end + sliceTo(shards[end:])
			more := s.storedRows(shards[end:next])
			if end > 0 && rows+more > most {
				break
			}
			end, rows = next, rows+more
		}
		s.addWindow(func() { s.addUnits(shards[:end], s.env.UnitShards) })
		s.pieceRows, shards, left = append(s.pieceRows, rows), shards[end:], left-rows
	}
}

// addLooseShards adds shards that belong to no piece. Each is a window, so that Readers can share them.
func (s *Scan) addLooseShards(shards []schema.Shard) {
	for i := range shards {
		s.addWindow(func() { s.addUnits(shards[i:i+1], 1) })
		s.pieceRows = append(s.pieceRows, noPiece)
	}
}

// storedRows returns how many committed rows this node has in some shards.
func (s *Scan) storedRows(shards []schema.Shard) (rows int64) {
	for i := range shards {
		if g := s.env.Host.Group(shards[i].Group); g != nil {
			stat, _ := g.Shard(shards[i].ID)
			rows += stat.Rows
		}
	}
	return rows
}
