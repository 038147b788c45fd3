package read

// PieceSize says how many stored rows the pieces of a PieceScan should have.
type PieceSize struct {
	// Rows is the usual size of a piece of several slices. A scan of fewer rows has no pieces.
	Rows int64
	// MaxRows bounds a piece. The rows of a larger slice belong to no piece.
	MaxRows int64
}

// PieceScan is a Scan that may return rows in pieces. A piece has all of the statement's rows in a range
// of times, so neither another morsel nor another site has a row in that range. One Reader returns the
// morsels of a piece one after the other, and they have the same Seq.
type PieceScan interface {
	// Piece reports whether the morsels with this Seq form a piece, and about how many rows it has.
	Piece(seq uint64) (rows int64, ok bool)
}
