package rollup

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// contents returns the sorted rows of every view.
func (r *run) contents(c *client) map[string][]string {
	all := map[string][]string{}
	for _, v := range views {
		rows, err := c.rows(r.t.Context(), fmt.Sprintf(everyRow, v.name), nil)
		r.check(c, err)
		slices.Sort(rows)
		all[v.name] = rows
	}
	return all
}

// Once slices are dropped, a view has more than its query can compute. Three things still hold under
// random writes: dropping slices changes no view, even with changes that were never refreshed; a
// refresh changes no view; and a view on another view equals its query of that view.
func TestViewsOutliveDroppedSlices(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	server := fastitest.Start(t, "--in-memory")
	eachSeed(t, 1, func(r *run) {
		ctx := r.t.Context()
		c := r.create(server.DSN())
		r.check(c, c.exec(ctx, "SET fasti.late_rows = 'discard'"))
		dropped := 0
		for round := range 6 {
			for range 6 {
				r.check(c, ignore(c.write(ctx), uniqueViolation))
			}
			before := r.contents(c)
			// The limit moves forward, and late writes create slices again behind it.
			limit := windowStart.AddDate(0, 0, 20*round+c.rng.IntN(20))
			chunks, err := c.rows(ctx, "SELECT drop_chunks('readings', older_than => "+literal(limit)+")", nil)
			r.check(c, err)
			dropped += len(chunks)
			r.check(c, c.refresh(ctx, pick(c.rng, views...)))
			require.Equal(r.t, before, r.contents(c), "the last statements:\n%s", c.lastStatements())
			for _, v := range views {
				if v.on != "" {
					r.check(c, c.compareReads(ctx, view{name: v.name, query: v.query}, everyRow, nil, true))
				}
			}
		}
		require.Positive(r.t, dropped)
		r.check(c, c.exec(ctx, "DROP SCHEMA "+r.schema()+" CASCADE"))
	})
}
