package replica

import (
	"errors"
	"fmt"

	"github.com/dejaq/fasti/meta/schema"
)

// The errors of a Group. All except ErrUnknown and ErrExpired mean that the request has had no effect.
var (
	// ErrNotLeader is returned by the operations of a Group whose local replica is not the leader. Info
	// names the leader.
	ErrNotLeader = errors.New("replica: not the leader")
	// ErrUnknown is returned when the leadership or the process has ended while the request was in the
	// log. The request may or may not take effect. Repeating it with the same transaction returns the
	// outcome.
	ErrUnknown = errors.New("replica: outcome unknown")
	// ErrExpired is returned by Commit, Prepare and Decide for a transaction whose record may have been
	// dropped. The group can no longer tell whether it has committed.
	ErrExpired = errors.New("replica: transaction too old, outcome unknown")
	// ErrDataBehindLog says that a stopped node's data store lacks entries which its log no longer has.
	ErrDataBehindLog = errors.New("the data is lost or of another node; if the end of its manifest is damaged, restore a backup")
	// ErrConflict is what a ConflictError unwraps to.
	ErrConflict = errors.New("replica: write conflict")
	// ErrLocked is what a LockedError unwraps to.
	ErrLocked = errors.New("replica: locked")
	// ErrLockTimeout is returned by Lock, Commit and Prepare after a wait for a lock
	// that was longer than allowed.
	ErrLockTimeout = errors.New("replica: lock timeout")
	// ErrTooManyLocks is returned by Lock when a group holds Options.LocksMax, and by Commit and
	// Prepare beyond Options.CommitLocksMax.
	ErrTooManyLocks = errors.New("replica: too many locks")
	// ErrLocksLost is returned by Commit and Prepare when the term is over in which the
	// transaction had locked keys.
	ErrLocksLost = errors.New("replica: locks lost")
	// ErrDuplicateKey is what a DuplicateKeyError unwraps to.
	ErrDuplicateKey = errors.New("replica: duplicate key")
	// ErrAborted is returned by Commit, Prepare and Decide(commit) for a
	// transaction that has an ABORT record.
	ErrAborted = errors.New("replica: transaction aborted")
	// ErrTxnUnknown is returned by Decide(commit) for a transaction that is not
	// prepared at its anchor, and by Commit and Prepare that name staged chunks
	// which are not there.
	ErrTxnUnknown = errors.New("replica: transaction unknown")
	// ErrShardFull is returned by Commit and Prepare for inserts that neither
	// Reserve has granted nor the shard has room for.
	ErrShardFull = errors.New("replica: shard full")
	// ErrShardNotOpen is returned for a shard that OpenShards has not opened in
	// this group, or that was dropped.
	ErrShardNotOpen = errors.New("replica: shard not open")
	// ErrSchemaChanged is returned by Commit and Decide when a table of the
	// transaction changed before its commit timestamp; see Guard.
	ErrSchemaChanged = errors.New("replica: schema changed")
	// ErrTooLarge is returned for a write set above MaxInline, which has to be staged in
	// chunks, and for a chunk above MaxChunk.
	ErrTooLarge = errors.New("replica: write set too large for one entry")
	// ErrTooOld is returned for a read below the horizon: versions that it would have
	// to see may be gone.
	// It is also returned for a part whose row IDs are below the horizon.
	ErrTooOld = errors.New("replica: timestamp too old")
	// ErrNoQuorum is returned by Change when too few of the new voters are alive.
	ErrNoQuorum = errors.New("replica: a majority of the new voters is not reachable")
	// ErrClosed is returned after Close, and after a fatal error.
	ErrClosed = errors.New("replica: closed")
)

// ConflictError says that another transaction wrote, or is about to write, a key
// that this one read at an older timestamp. It unwraps to ErrConflict.
type ConflictError struct {
	Shard schema.ShardID
	Key   []byte // row key, or with Index that of an index's entry
	Index bool
}

func (e *ConflictError) Error() string {
	return fmt.Sprintf("replica: write conflict on key %x of table %d", e.Key, e.Shard.Table)
}

// Unwrap lets errors.Is(err, ErrConflict) hold.
func (e *ConflictError) Unwrap() error { return ErrConflict }

// DuplicateKeyError says that a row to be inserted exists already. It unwraps to
// ErrDuplicateKey.
type DuplicateKeyError struct {
	Shard schema.ShardID
	Key   []byte // row key, or with Index that of an index's entry
	Index bool
}

func (e *DuplicateKeyError) Error() string {
	return fmt.Sprintf("replica: duplicate key %x in table %d", e.Key, e.Shard.Table)
}

// Unwrap lets errors.Is(err, ErrDuplicateKey) hold.
func (e *DuplicateKeyError) Unwrap() error { return ErrDuplicateKey }
