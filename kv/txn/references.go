package txn

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/txn/internal/localscan"
	"github.com/dejaq/fasti/meta/schema"
)

// A small autocommit statement does not lock the rows that it refers to through foreign keys. Its commit
// checks them instead, which saves several round trips. docs/commit-protocol.md has the proof, under
// "References without locks".

var errReferenceRefused = errors.New("txn: a referenced row is missing, locked or unavailable")

// AllowsReferences reports whether ReferAtCommit can help for the rows of a table. It can if this node
// is in a cluster, and a row's key determines its shard.
func (db *DB) AllowsReferences(tbl *schema.Table) bool {
	return db.shared() && !tbl.Sliced() && layout.Of(tbl).KeyCheck == layout.InRowPlace
}

// ReferAtCommit makes Commit fail with ErrConflict unless the row of a primary key exists, and nobody is
// about to remove it. The conflict may be a false alarm, so the caller has to run the transaction again with locks.
//
// It reports false if the transaction is too large for this, or the row is certain to be missing. The caller
// then has to look for the row and lock it.
func (cm *Committer) ReferAtCommit(ctx context.Context, tbl *schema.Table, key []vector.Datum) (bool, error) {
	t := cm.txn
	// A large commit would lose too much work, and has to be free to take a timestamp in the future.
	if !t.CallerRetries || t.Snapshot.reads != nil || t.buffered.Bytes() > MaxProvisionalBytes || !t.db.AllowsReferences(tbl) {
		return false, nil
	}
	w, err := t.writes(ctx, tbl) // the table's lock keeps the row in its group, and holds up DDL
	if err != nil {
		return false, err
	}
	placement, sn := layout.Of(tbl), localscan.Snapshot{Env: &t.db.local, View: t.Snapshot.view}
	home, _ := sn.HomeShards(&read.Spec{Table: tbl, Key: key, Lo: math.MinInt64, Hi: math.MaxInt64, Nulls: true}, w.codec, &placement, key)
	if len(home) != 1 {
		return false, nil
	}
	locator := localscan.LocatorOf(w.codec, &home[0], key)
	if slices.ContainsFunc(cm.references, func(other []byte) bool { return bytes.Equal(other, locator) }) {
		return true, nil
	}
	if len(cm.references) == replica.MaxReferences {
		return false, nil
	}
	cm.references = append(cm.references, locator)
	return true, nil
}

// ForgetReferences takes back all calls of ReferAtCommit, because the caller will lock the rows instead.
func (cm *Committer) ForgetReferences() { cm.references = nil }

// referenceCheck returns the replica.DecideRequest.Validate of a two-phase commit with references.
func (cm *Committer) referenceCheck() func(context.Context, schema.Timestamp) error {
	router, references := cm.txn.db.router, cm.references // the anchor may call back after the transaction has ended
	return func(ctx context.Context, commit schema.Timestamp) error {
		if slices.Contains(router.CheckReferences(ctx, references, commit), false) {
			return errReferenceRefused
		}
		return nil
	}
}
