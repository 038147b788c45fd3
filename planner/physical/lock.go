package physical

import "github.com/dejaq/fasti/meta/schema"

// RowLock says how a Lock locks the rows of a table that column Locator names.
type RowLock struct {
	Table    *schema.Table
	Locator  int
	Strength LockStrength
	Wait     LockWait
}

// LockStrength is how rows are locked. The numbers are those of kv/replication/replica.
type LockStrength uint8

// The strengths of FOR KEY SHARE to FOR UPDATE.
const (
	KeyShare LockStrength = iota
	Share
	NoKeyUpdate
	ForUpdate
)

// LockWait is what happens to rows that others have locked. The numbers are those of
// kv/replication/replica.
type LockWait uint8

// The policies: wait, SKIP LOCKED, NOWAIT.
const (
	WaitForLock LockWait = iota
	SkipLocked
	NoWait
)
