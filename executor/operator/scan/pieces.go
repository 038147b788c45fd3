package scan

import "github.com/dejaq/fasti/kv/scan/read"

// AskForPieces sets read.Spec.Pieces. It must be called before Open.
func (s *Source) AskForPieces(size *read.PieceSize) { s.pieces = size }

// Piece implements read.PieceScan for the batches of an open Source. A nil Source has no pieces.
func (s *Source) Piece(seq uint64) (rows int64, ok bool) {
	if s != nil {
		if scan, ok := s.rows.(read.PieceScan); ok {
			return scan.Piece(seq)
		}
	}
	return 0, false
}
