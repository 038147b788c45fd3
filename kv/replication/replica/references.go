package replica

import (
	"context"
	"errors"
	"slices"

	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/kv/storage/rowlock"
	"github.com/dejaq/fasti/kv/storage/rowstore"
	"github.com/dejaq/fasti/meta/schema"
)

// A commit may refer to rows through foreign keys without locking them. Their leaders then check them after
// the commit has its timestamp. docs/commit-protocol.md has the proof, under "References without locks".

// MaxReferences bounds the rows to which one commit refers in this way. Later commits of its group wait
// for the check.
const MaxReferences = 16

// CheckReferences reports for each of some rows of this group whether a commit at ts may refer to it.
// It may if the row exists, has not changed since ts, and is not locked for removal. ts must have been
// reserved before the call, and before any witness in ctx was taken. The call waits for no transaction.
func (g *Group) CheckReferences(ctx context.Context, locators [][]byte, ts schema.Timestamp) ([]bool, error) {
	l, err := g.current(ctx)
	if err == nil {
		err = l.confirm(ctx) // a deposed leader would not know the locks of its successor
	}
	if err != nil {
		return nil, err
	}
	areSafe := make([]bool, len(locators))
	for i, locator := range locators {
		if areSafe[i], err = l.mayReferTo(locator, ts); err != nil {
			return nil, err
		}
	}
	return areSafe, nil
}

// mayReferTo is CheckReferences for one row, without the confirmation of the term.
func (l *leader) mayReferTo(locator []byte, ts schema.Timestamp) (bool, error) {
	g := l.g
	group, shard, key, err := mvcc.SplitLocator(locator)
	if err != nil || group != g.id || g.Moves().readOnly(shard) {
		return false, err
	}
	// The locks come first. A writer keeps its lock until its version is applied, so one of the two steps sees it.
	hash := l.locks.Hash(&mvcc.Write{Shard: shard, Kind: mvcc.Lock, Key: key})
	g.m.mu.Lock()
	// A lock that excludes KeyShare belongs to a transaction that may delete the row or change its key.
	isFree := l.alive() && g.m.shards.has(shard) && !l.locks.Any(hash, func(o *rowlock.Owner) bool { return o.Strength.Excludes(KeyShare) })
	g.m.mu.Unlock()
	if !isFree {
		return false, nil
	}
	// A version above ts could belong to a row that did not exist at ts.
	written, err := g.h.newestRow(locator)
	return written != 0 && written < ts && g.Holds(l.term), err
}

// preloadReferences reads the referenced rows whose groups this node leads, before a commit joins the queue.
// The check then finds them in the cache. No timeout could interrupt its wait for the disk.
func (h *Host) preloadReferences(locators [][]byte) {
	for _, locator := range locators {
		id, _, _, err := mvcc.SplitLocator(locator)
		if g := h.Group(id); err == nil && g != nil && g.Serving() != 0 {
			_, _ = h.newestRow(locator) // the check will meet any error again
		}
	}
}

// newestRow returns the commit timestamp of a row's newest version, or 0 if the row does not exist.
func (h *Host) newestRow(locator []byte) (ts schema.Timestamp, err error) {
	lookup := h.rows.NewLookup(rowstore.One)
	v, err := lookup.Get(locator, mvcc.Query{At: mvcc.MaxTimestamp, Since: mvcc.MaxTimestamp})
	if mvcc.IsRow(v.Value) {
		ts = v.TS
	}
	return ts, errors.Join(err, lookup.Close())
}

// hasRow reports whether a locator names a row of this group.
func (l *leader) hasRow(locator []byte) bool {
	group, _, _, err := mvcc.SplitLocator(locator)
	return err == nil && group == l.g.id
}

// checkReferences ends the commits that may not refer to their rows, and returns the others. The batch has
// its timestamps, in ascending order.
func (l *leader) checkReferences(ctx context.Context, batch []*commitRequest) []*commitRequest {
	var isSafe map[string]bool // by locator
	var foreign [][]byte
	for _, c := range batch {
		for _, locator := range c.references {
			if _, isKnown := isSafe[string(locator)]; isKnown {
				continue
			}
			if isSafe == nil {
				isSafe = map[string]bool{}
			}
			if !l.hasRow(locator) {
				isSafe[string(locator)], foreign = false, append(foreign, locator)
				continue
			}
			// The batch's own entry confirms this term. After an error, the retry with locks will meet it again.
			safe, err := l.mayReferTo(locator, batch[0].d.ts)
			isSafe[string(locator)] = safe && err == nil
		}
	}
	if isSafe == nil {
		return batch
	}
	if guard := l.g.h.guard.Load(); guard != nil && foreign != nil {
		for i, safe := range (*guard).CheckReferences(ctx, foreign, batch[0].d.ts) {
			isSafe[string(foreign[i])] = safe
		}
	}
	return slices.DeleteFunc(batch, func(c *commitRequest) bool {
		isRefused := slices.ContainsFunc(c.references, func(locator []byte) bool { return !isSafe[string(locator)] })
		if isRefused {
			l.endCommits([]*commitRequest{c}, func(int) commitResult { return commitResult{err: ErrLocked} })
		}
		return isRefused
	})
}
