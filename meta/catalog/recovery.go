package catalog

import (
	"context"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/etcd"
	"github.com/dejaq/fasti/meta/schema"
)

// SalvagedView returns the catalog that a salvaged store contains.
func SalvagedView(s *etcd.Salvage) (*View, error) {
	return reset(slices.DeleteFunc(slices.Clone(s.KVs), func(kv etcd.KV) bool {
		return kv.Key != revisionKey && kv.Key != postgresKey && !strings.HasPrefix(kv.Key, tablePrefix) && !strings.HasPrefix(kv.Key, objectPrefix)
	}), s.Revision)
}

// SkipIDs leaves out the IDs up to seen and margin more. It keeps I2 after a recovery, in which the
// record of the last assigned IDs may have been lost.
func (c *Catalog) SkipIDs(ctx context.Context, seen schema.TableID, margin int) error {
	next, err := c.nextIDs(ctx, 1)
	if err == nil {
		_, err = c.nextIDs(ctx, max(0, int(seen)-int(next))+margin)
	}
	return err
}
