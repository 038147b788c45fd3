package replica

import (
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/kv/storage/txnid"
	"github.com/dejaq/fasti/meta/schema"
)

// Requests are made of these types of lower packages, so callers need not import those too.
type (
	// TxnID names a transaction.
	TxnID = txnid.ID
	// TxnIDs hands out the IDs of one coordinator.
	TxnIDs = txnid.Source
	// SessionID names the owner of locks.
	SessionID = txnid.Session
	// Strength is how a key is locked.
	Strength = rowlock.Strength
)

// The strengths of locks; see package rowlock.
const (
	KeyShare    = rowlock.KeyShare
	Share       = rowlock.Share
	NoKeyUpdate = rowlock.NoKeyUpdate
	Update      = rowlock.Update
)

// MaxEpoch is the largest epoch that fits into a TxnID.
const MaxEpoch = txnid.MaxEpoch

// NewTxnID is txnid.New.
func NewTxnID(node schema.NodeID, epoch, n uint64) TxnID { return txnid.New(node, epoch, n) }

// NewTxnIDs is txnid.NewSource.
func NewTxnIDs(node schema.NodeID, epoch uint64) *TxnIDs { return txnid.NewSource(node, epoch) }
