package txn

import (
	"errors"
	"fmt"
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/txn/internal/txnerr"
	"github.com/dejaq/fasti/meta/schema"
)

// The errors of a transaction. Unless an error's comment says otherwise, the transaction is still open,
// and the caller must roll it back.
var (
	// ErrConflict is what a ConflictError unwraps to (SQLSTATE 40001). After Commit
	// returned it the transaction is rolled back.
	ErrConflict = txnerr.ErrConflict
	// ErrDuplicateKey is what a DuplicateKeyError unwraps to (23505).
	ErrDuplicateKey = errors.New("txn: duplicate key")
	// ErrTooLarge is what a TooLargeError unwraps to (54000).
	ErrTooLarge = errors.New("txn: transaction too large")
	// ErrTooManyKeys is returned by a write beyond Options.MaxTxnKeys (53200).
	ErrTooManyKeys = errors.New("txn: transaction writes too many keys")
	// ErrUnknown is returned by Commit when it could not learn in time whether the transaction has
	// committed (08007, transaction_resolution_unknown).
	ErrUnknown = errors.New("txn: outcome of the commit unknown")
	// ErrNoGroup is returned when a group that a statement needs has no leader that this
	// node can reach (57P03).
	ErrNoGroup = txnerr.ErrNoGroup
	// ErrLost is returned by statements and Commit when what a group had granted the
	// transaction, such as its locks, has ended with the term of the group's leader. Nothing
	// was committed (40001).
	ErrLost = txnerr.ErrLost
	// ErrTableGone is returned by statements and Commit when a table that they write was dropped or
	// changed meanwhile. The statement must be planned again (40001, serialization_failure).
	ErrTableGone = txnerr.ErrTableGone
	// ErrIndexNewer is returned by a scan in the order of an index that is newer than the transaction's
	// snapshot. The caller may use a plan without that index. Otherwise the transaction has to be run
	// again (40001, serialization_failure).
	ErrIndexNewer = txnerr.ErrIndexNewer
	// ErrDone is returned by every method of a transaction that has committed or
	// rolled back.
	ErrDone = errors.New("txn: transaction is over")
	// ErrClosed is returned after DB.Close.
	ErrClosed = txnerr.ErrClosed
)

// ConflictError says that another transaction changed a row that this one changes
// too, after this one's statement had read it.
type ConflictError struct {
	Table *schema.Table
	Key   []vector.Datum // primary key; nil for a table without one
	Gone  bool           // the row was removed
}

func (e *ConflictError) Error() string {
	return fmt.Sprintf("txn: write conflict in table %s", e.Table.Name)
}

// Unwrap lets errors.Is(err, ErrConflict) hold.
func (e *ConflictError) Unwrap() error { return ErrConflict }

// LockedError says that another transaction has locked a row for which this one did not
// want to wait (55P03).
type LockedError struct{ Table *schema.Table }

func (e *LockedError) Error() string {
	return fmt.Sprintf("txn: row of table %s is locked", e.Table.Name)
}

// UnverifiedError says that a table refuses writes until a recovery has verified its unique keys (57P03).
type UnverifiedError struct{ Table *schema.Table }

func (e *UnverifiedError) Error() string {
	return fmt.Sprintf("txn: the unique keys of table %s are not verified yet", e.Table.Name)
}

// DuplicateKeyError says that a row with this primary key, or these keys of a unique
// index, exists.
type DuplicateKeyError struct {
	Table *schema.Table
	Index *schema.Index  // nil for the primary key
	Key   []vector.Datum // in the order of Table.Key, or of Index.Keys
	// Row is the row's position in the batch that was being written, if InBatch is set. A
	// duplicate that only the commit finds has no position, except after ExpectOnlyInsert.
	Row     int
	InBatch bool
}

func (e *DuplicateKeyError) Error() string {
	if e.Index != nil {
		return fmt.Sprintf("txn: duplicate key in index %s of table %s", e.Index.Name, e.Table.Name)
	}
	names := make([]string, len(e.Table.Key))
	for i, c := range e.Table.Key {
		names[i] = e.Table.Columns[c].Name
	}
	return fmt.Sprintf("txn: duplicate key (%s) in table %s", strings.Join(names, ", "), e.Table.Name)
}

// Unwrap lets errors.Is(err, ErrDuplicateKey) hold.
func (e *DuplicateKeyError) Unwrap() error { return ErrDuplicateKey }

// TooLargeError says that the transaction writes more than it may.
type TooLargeError struct {
	What  string // "row" or "key"; empty for all writes together
	Size  int    // of the row or key, in bytes
	Limit int64  // bytes
}

func (e *TooLargeError) Error() string {
	if e.What != "" {
		return fmt.Sprintf("txn: %s of %d bytes, more than %d", e.What, e.Size, e.Limit)
	}
	return fmt.Sprintf("txn: transaction writes more than %d bytes", e.Limit)
}

// Unwrap lets errors.Is(err, ErrTooLarge) hold.
func (e *TooLargeError) Unwrap() error { return ErrTooLarge }
