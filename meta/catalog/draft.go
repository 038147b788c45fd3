package catalog

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/live"
	"github.com/dejaq/fasti/meta/schema"
)

// DraftKey returns the key of the descriptor of a table, or sequence, of a change that
// is not committed: rows can be written to the table, which no view shows.
func DraftKey(id schema.TableID) string { return draftPrefix + string(idText(id)) }

func draftOwnerKey(id schema.TableID) string { return draftOwnerPrefix + string(idText(id)) }

// appendDraft appends the operations that store a draft and its owner.
func (c *Catalog) appendDraft(ops []etcd.Op, id schema.TableID, descriptor []byte) []etcd.Op {
	if c.owner.Node != 0 {
		ops = append(ops, etcd.Put(draftOwnerKey(id), strconv.AppendInt(nil, c.owner.CreateRev(), 10)))
	}
	return append(ops, etcd.Put(DraftKey(id), descriptor))
}

// write does what may be done again, in as many steps as it needs.
func (c *Catalog) write(ctx context.Context, ops []etcd.Op) error {
	for len(ops) > 0 {
		// Operations come in pairs that must stay together, such as a draft and its owner.
		n, size := 0, 0
		for pair := range slices.Chunk(ops, 2) {
			for _, op := range pair {
				size += op.Size()
			}
			if n > 0 && (n+len(pair) > etcd.MaxTxnOps || size > etcd.MaxTxnBytes) {
				break
			}
			n += len(pair)
		}
		err := c.store.Retry(ctx, func(ctx context.Context) error {
			_, err := c.send(ctx, c.store.Txn, etcd.Txn{Then: ops[:n]})
			return err
		})
		if err != nil {
			return err
		}
		ops = ops[n:]
	}
	return nil
}

// discard removes drafts, from which on their tables take no more shards, and where
// their sequences stand.
func (c *Catalog) discard(ctx context.Context, ids []schema.ObjectID) error {
	slices.Sort(ids)
	var ops []etcd.Op
	for _, id := range ids {
		ops = append(ops, etcd.Delete(DraftKey(schema.TableID(id))), etcd.DeletePrefix(countersPrefix(id)))
	}
	if err := c.write(ctx, ops); err != nil {
		return fmt.Errorf("catalog: discard: %w", err)
	}
	return nil
}

// SweepDrafts removes the drafts of coordinators that have died. The shards of their tables are
// the caller's business, afterwards.
func (c *Catalog) SweepDrafts(ctx context.Context) error {
	kvs, _, err := c.store.List(ctx, live.Prefix, draftPrefix, draftOwnerPrefix)
	if err != nil {
		return fmt.Errorf("catalog: sweep drafts: %w", err)
	}
	alive := map[string]bool{}
	orphaned := map[schema.ObjectID]bool{} // has all drafts
	var stale []etcd.Op
	for _, kv := range kvs { // in the order of the prefixes
		if strings.HasPrefix(kv.Key, live.Prefix) {
			alive[strconv.FormatInt(kv.CreateRev, 10)] = true
			continue
		}
		prefix := kv.Key[:strings.LastIndexByte(kv.Key, '/')+1]
		n, err := parseID(kv.Key, prefix)
		if err != nil {
			return err
		}
		switch id := schema.ObjectID(n); {
		case prefix == draftPrefix:
			orphaned[id] = true
		case orphaned[id]:
			orphaned[id] = !alive[string(kv.Value)]
		default: // the draft was committed or discarded, which leaves its owner behind
			stale = append(stale, etcd.Delete(kv.Key))
		}
	}
	maps.DeleteFunc(orphaned, func(_ schema.ObjectID, is bool) bool { return !is })
	return errors.Join(c.discard(ctx, slices.Collect(maps.Keys(orphaned))), c.write(ctx, stale))
}

// Abandoned returns those of the storages that belong neither to a table nor to a draft. The
// storages must have had shards before the call: then nothing will ever use these again.
func (c *Catalog) Abandoned(ctx context.Context, storages []schema.TableID) ([]schema.TableID, error) {
	storages = slices.DeleteFunc(slices.Clone(storages), c.View().Stores)
	if len(storages) == 0 {
		return nil, nil
	}
	// Drafts are read first, because a commit turns a draft into a table and never the other way.
	drafts, rev, err := c.store.List(ctx, draftPrefix)
	if err != nil {
		return nil, fmt.Errorf("catalog: list drafts: %w", err)
	}
	v, err := c.mirror.Wait(ctx, rev)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(storages, func(id schema.TableID) bool {
		return v.Stores(id) || slices.ContainsFunc(drafts, func(kv etcd.KV) bool { return kv.Key == DraftKey(id) })
	}), nil
}
