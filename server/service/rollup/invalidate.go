package rollup

import (
	"context"

	"github.com/dejaq/fasti/meta/schema"
)

// Invalidate marks all buckets of a continuous aggregate as stale, except the frozen ones. Reads then
// compute them from the source until the next refresh. A recovery needs that, because the writes
// that it loses leave no trace from which to find the stale buckets.
func (s *Service) Invalidate(ctx context.Context, id schema.ObjectID) error {
	return s.update(ctx, id, 1, func(c *change) error {
		c.now.current = nil
		return c.writeState(ctx, c.rollup, &c.now)
	})
}
