package replica

import (
	"context"
	"time"

	"github.com/dejaq/fasti/meta/schema"
)

const (
	// MaxInline is the most bytes of a write set in one request, and of a chunk with several writes.
	MaxInline = 1 << 20
	// MaxChunk is the greatest size of a chunk, which only a very long row needs. Its log entry has a
	// small header in addition. All later commits of the group wait for that entry.
	MaxChunk = 24<<20 + 64<<10
)

// Oracle hands out timestamps; kv/replication/tso implements it.
type Oracle interface {
	// Now reserves n ≥ 1 consecutive timestamps, all above every one handed out
	// before the call, and returns the first of them and a revision of the metadata
	// at or above that of every change finished before the call.
	Now(ctx context.Context, n int) (first schema.Timestamp, metaRev int64, err error)
}

// Guard has the last word on a commit, once the commit has its timestamp.
type Guard interface {
	// Check verifies a transaction against the metadata revision that came with its commit timestamp, or
	// a later one. It returns ErrSchemaChanged if a table is gone or has another version, ErrAborted if
	// the coordinator has died, and ErrLocksLost if a term in held has ended.
	Check(ctx context.Context, rev int64, txn TxnID, tables []TableVersion, held []HeldLocks) error
	// CheckBasis returns ErrSchemaChanged if the metadata at that revision, or a later one, differs
	// from what the statement has used.
	CheckBasis(ctx context.Context, rev int64, b *Basis) error
	// CheckReferences is Group.CheckReferences for rows of other groups. It does not wait long, and
	// reports false for the rows of a group that gives no answer.
	CheckReferences(ctx context.Context, locators [][]byte, ts schema.Timestamp) []bool
}

// HeldLocks names a group in which a transaction holds locks, and the term in which they are valid.
type HeldLocks struct {
	Group schema.GroupID
	Term  uint64
}

// TableVersion is a table as a transaction knew it.
type TableVersion struct {
	Table   schema.TableID
	Version uint32
}

// Write is what Commit and Prepare have in common: the writes of one transaction in
// one group.
type Write struct {
	Txn TxnID
	// ReadTS is what "unchanged since" in the write set's checks refers to.
	ReadTS schema.Timestamp
	// AttemptTS is the newest timestamp the coordinator knew when it first tried to
	// commit the transaction anywhere. 0: this call is the only attempt there will
	// ever be in this group, so that no record of an earlier one can be missed.
	AttemptTS schema.Timestamp
	// LockTerm is the term of the locks that Locks.Lock gave the transaction here, 0 if
	// it has none. A provisional statement names the term in which it has read.
	LockTerm uint64
	// Session is the session that waits for locks. LockTimeout bounds each wait, and 0 means no limit.
	Session     SessionID
	LockTimeout time.Duration
	// Again means that the caller reruns the transaction after a conflict. The request then does not wait
	// for keys that others have locked with Locks.Lock, and returns ErrLocked instead.
	Again bool
	// Staged counts the chunks 0, 1, … that Stage has stored before.
	Staged uint32
	// WriteSet is a mvcc.WriteSet of at most MaxInline bytes; it may be empty. It
	// must not change until the call returns.
	WriteSet []byte
	// Tables lists the tables written, for the Guard.
	Tables []TableVersion
	// Client is the node of the client, if that is not the transaction's. It only guides moves, and is not sent to other nodes.
	Client schema.NodeID
}

// CommitRequest asks a group to commit a transaction that wrote nowhere else.
type CommitRequest struct {
	Write
	// Basis, unless it is nil, is checked by the Guard.
	Basis *Basis
	// References has the locators of at most MaxReferences rows, of any groups. The commit fails with
	// ErrLocked unless they pass Group.CheckReferences.
	References [][]byte
	// OracleTerm, unless it is 0, is a term in which this node leads the system group. The commit fails with
	// ErrLocksLost unless its timestamp comes from that term. The field is not sent to other nodes, so
	// LockTerm must name a term of the leader on this node.
	OracleTerm uint64
}

// PrepareRequest asks a group to prepare its part of a two-phase commit.
type PrepareRequest struct {
	Write
	// Anchor is the participant whose record decides. It has all writes of the kind mvcc.Record.
	Anchor schema.GroupID
	// Participants lists all groups of the transaction in ascending order, Anchor
	// included. At most 256.
	Participants []schema.GroupID
	// IsScheduled says that the commit timestamp may lie in the future.
	IsScheduled bool
}

// Outcome says whether a transaction has committed, and when. The zero value is an abort.
type Outcome struct {
	Committed bool
	TS        schema.Timestamp // commit timestamp; 0 when aborted
}

// Status is what a group knows of a transaction.
type Status uint8

// The states of a transaction in a group. StatusUnknown means that the group has neither an outcome
// record nor a prepare record. A reader treats that as pending.
const (
	StatusUnknown Status = iota
	StatusPending
	StatusCommitted
	StatusAborted
)

func (s Status) String() string {
	return [...]string{"unknown", "pending", "committed", "aborted"}[s]
}

// ShardOpen asks for a shard to take writes.
type ShardOpen struct {
	ID schema.ShardID
	// MaxRows is the row cap, 0 for none.
	MaxRows int64
}

// ShardStat is what the group's leader knows of a shard.
type ShardStat struct {
	ID    schema.ShardID
	State schema.ShardState // ShardOpen or ShardFull
	// Rows counts the live rows, Reserved what running transactions may still add.
	Rows, Reserved, MaxRows int64
	// Bytes is about the size of the keys and values of the live rows and entries.
	Bytes int64
	// LastTS is the newest commit timestamp of the shard, 0 before the first.
	LastTS schema.Timestamp
	// Changed: something in it has been replaced or removed.
	Changed bool
	// OpenRev is the metadata revision of the first OpenShards.
	OpenRev int64
}

// ReplicaInfo describes one replica of a group as its leader sees it.
type ReplicaInfo struct {
	ID      uint64 // replica id inside the group, never reused
	Learner bool
	Match   uint64 // raft index up to which its log equals the leader's
	Active  bool   // heard of lately
	// IsAppendOnly says that it would have to rebuild shards before it could answer reads (checkpoint.go).
	IsAppendOnly bool
	// IsBehind says that it lacks entries that were committed a second or two ago. Commits would stall
	// if the majority depended on it.
	IsBehind bool
}

// GroupInfo describes a group as this node's replica sees it.
type GroupInfo struct {
	ID      schema.GroupID
	Replica uint64 // this replica
	Leader  uint64 // replica id of the leader, 0 when unknown
	Leading bool   // this replica leads and serves
	Term    uint64
	// First and Last bound the raft log held; Committed and Applied are raft
	// indexes; Durable is the applied index a crash cannot undo.
	First, Last, Committed, Applied, Durable uint64
	LogBytes                                 int64
	Shards                                   int
	Prepared                                 int // transactions prepared and not resolved
	Records                                  int // transaction records held
	Replicas                                 []ReplicaInfo
}
