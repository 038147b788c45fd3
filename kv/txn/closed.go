package txn

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/layout"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/txn/internal/remotescan"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// This file looks primary keys up in closed shards, of whose rows the uniqueness shard knows nothing.
// A closed shard gets no new keys. So a key that it lacks needs neither a lock nor a check at commit.

// closedKey is the key of a loaded row in a closed shard whose bounds admit it.
type closedKey struct {
	row     uint16
	shard   schema.Shard
	locator []byte
}

// appendClosedKeys appends the keys that have to be looked up for loaded rows of one place. There are
// rarely any if rows arrive in order.
func (w *table) appendClosedKeys(dst []closedKey, at layout.Place, rows []uint16) []closedKey {
	id := at.FirstShard(w.tbl.Storage())
	bounds := w.route.closed.Beside(id)
	for i := range bounds {
		id.Sequence = uint16(i)
		var shard schema.Shard
		for _, row := range rows {
			key := w.enc.Key(int(row))
			if us, _ := w.route.RowTime(w.enc.Columns()[w.tbl.Time], int(row)); !bounds[i].Admit(w.t.Snapshot.readTS, key, us) {
				continue
			}
			if shard.ID != id {
				shard, _ = w.t.Snapshot.view.Shard(id)
			}
			dst = append(dst, closedKey{row, shard, append(keys.AppendRowPrefix(nil, shard.Group, id), key...)})
		}
	}
	return dst
}

// announceClosing makes sure that a transaction which sees a write to a slice also knows which of its
// shards are closed. Otherwise it would look for a forwarding entry. The manager announces a closing
// itself before it records the bounds, but it may have lost its table lock in between.
func (w *table) announceClosing(ctx context.Context, id schema.ShardID) error {
	bounds := w.route.closed.Beside(id)
	if w.hasAnnounced || !slices.ContainsFunc(bounds, func(b cluster.KeyBounds) bool { return b.Since == 0 }) {
		return nil
	}
	err := w.t.db.announce(ctx, w.t.Snapshot.view.PlacementRev())
	w.hasAnnounced = err == nil
	return err
}

// takenInClosed returns the locators of the committed rows in closed shards that have the keys of loaded
// rows, by the position of the latter. It leaves out the rows that the transaction has deleted.
func (w *table) takenInClosed(ctx context.Context, runs []run) (map[uint16][]byte, error) {
	var wanted []closedKey
	for _, u := range runs {
		wanted = w.appendClosedKeys(wanted, u.to.Place, u.rows)
	}
	if len(wanted) == 0 {
		return nil, nil
	}
	if w.unseen { // the commit checks only the uniqueness shard
		w.unseen, w.uncheckedRows = false, nil
		if err := w.t.provisional.beforeRead(ctx); err != nil {
			return nil, err
		}
	}
	found, err := w.committedInClosed(ctx, wanted)
	if len(found) > 0 && err == nil && w.t.Early {
		// Another transaction may be deleting such a row. The insert waits for it, as in any other shard.
		k := locker{w: w, strength: replica.Update}
		for i := 0; i < len(found) && err == nil; i++ {
			err = k.add(ctx, w.t.buffer(found[i].shard.Group), found[i].shard.ID, mvcc.Retract, false, found[i].locator[keys.RowOffset:])
		}
		if err == nil {
			err = k.flush(ctx)
		}
		if err = w.t.RowLocks.optional(err); err == nil {
			found, err = w.committedInClosed(ctx, found)
		}
	}
	if err != nil {
		return nil, err
	}
	return w.withoutOwnDeletes(ctx, found, true)
}

// committedInClosed returns those of the keys that have a row now.
func (w *table) committedInClosed(ctx context.Context, wanted []closedKey) ([]closedKey, error) {
	if err := w.catchUpIn(ctx, groupsOfKeys(wanted)); err != nil {
		return nil, err
	}
	seek, err := w.newKeyProber(ctx)
	if err != nil {
		return nil, err
	}
	return w.probeClosed(ctx, &seek, wanted)
}

// seenInClosed is takenInClosed for the rows that the statement sees. latest is as for lookUpOwn.
func (w *table) seenInClosed(ctx context.Context, wanted []closedKey, latest bool) (map[uint16][]byte, error) {
	if len(wanted) == 0 {
		return nil, nil
	}
	seek := w.t.statement().newProber(w.tbl.Storage())
	if !seek.Remote() {
		for group := range groupsOfKeys(wanted) {
			if err := w.t.statement().local().Barrier(ctx, group, w.tbl.Storage()); err != nil {
				return nil, err
			}
		}
		if err := seek.Run(ctx); err != nil {
			return nil, err
		}
	}
	found, err := w.probeClosed(ctx, &seek, wanted)
	if err != nil {
		return nil, err
	}
	return w.withoutOwnDeletes(ctx, found, latest)
}

func groupsOfKeys(all []closedKey) map[schema.GroupID]struct{} {
	groups := map[schema.GroupID]struct{}{}
	for i := range all {
		groups[all[i].shard.Group] = struct{}{}
	}
	return groups
}

// probeClosed returns the keys under which a prober finds a row, and closes it. A local one has run already.
func (w *table) probeClosed(ctx context.Context, seek *remotescan.Prober, wanted []closedKey) (found []closedKey, err error) {
	defer func() { err = errors.Join(err, seek.Close()) }()
	if seek.Remote() {
		for _, k := range wanted {
			seek.Want(k.shard.Group, k.locator)
		}
		if err := seek.Run(ctx); err != nil {
			return nil, err
		}
	}
	for _, k := range wanted {
		ts, value, ok, err := seek.Newest(k.locator)
		// A version without a value is a deletion, so this insert uses the key again.
		if err == nil && ok && len(value) == 0 {
			err = w.reuseKey(ts)
		}
		if err != nil {
			return nil, err
		}
		if mvcc.IsRow(value) { // the forwarding entries of a closed shard are out of date
			found = append(found, k)
		}
	}
	return found, nil
}

// withoutOwnDeletes returns the locators of the found rows that the transaction has not deleted. With
// latest, the locator is empty if the statement has written the row, as in Conflicts.
func (w *table) withoutOwnDeletes(ctx context.Context, found []closedKey, latest bool) (map[uint16][]byte, error) {
	var own writebuf.Lookup
	if len(found) > 0 && w.t.buffered.Bytes() > 0 {
		for i, k := range found {
			own.Want(k.locator, i)
		}
		if err := w.lookUpOwn(ctx, &own, latest); err != nil {
			return nil, err
		}
	}
	locators := map[uint16][]byte{}
	for i, k := range found {
		switch written := own.Get(i); {
		case written.Found && len(written.Value) == 0:
		case written.Found && written.Unseen:
			locators[k.row] = []byte{}
		default:
			locators[k.row] = k.locator
		}
	}
	return locators, nil
}
