package statement

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner"
	"github.com/dejaq/fasti/planner/estimate"
)

// A basis holds while only other tables change, or its own by a few rows.
func TestBasisFollowsItsTables(t *testing.T) {
	read, other := &schema.Table{ID: 1}, &schema.Table{ID: 2}
	rows, samples := map[*schema.Table]int64{read: 1000}, map[*schema.Table]*estimate.Statistics{}
	now := estimate.Source{
		Rows:       func(t *schema.Table) (int64, bool) { n, ok := rows[t]; return n, ok },
		Statistics: func(t *schema.Table) *estimate.Statistics { return samples[t] },
	}
	o := planner.Options{Level: 3, Rows: now.Rows, Statistics: now.Statistics}
	alone := clusterBasis{level: 3}
	b := recordBasis(&o, alone)
	o.Rows(read)

	rows[other], samples[other] = 5, &estimate.Statistics{}
	for count, holds := range map[int64]bool{0: false, 800: false, 950: true, 1100: true, 1200: false} {
		rows[read] = count
		require.Equal(t, holds, b.holds(alone, now), count)
	}
	rows[read] = 1000
	require.False(t, b.holds(clusterBasis{level: 4}, now))
	require.False(t, b.holds(clusterBasis{level: 3, hasPeers: true}, now))
	samples[read] = &estimate.Statistics{}
	require.False(t, b.holds(alone, now))
}

// The plans that a node shares stay within their bounds, however many texts and variants come.
func TestSharedPlansAreBounded(t *testing.T) {
	var c sharedPlans
	for i := range 1000 {
		key := sharedKey{start: i % 10 * (i % 3)}
		c.add(catalog.Stamp{}, key, &sharedPlan{origin: origin{bytes: maxSharedPlan}}, func(*sharedPlan) bool { return false })
		require.NotEmpty(t, c.variants(catalog.Stamp{}, key))
		var bytes int64
		for key, list := range c.plans {
			require.LessOrEqual(t, len(list), maxVariants)
			bytes += key.bytesWith(list)
		}
		require.Equal(t, bytes, c.bytes)
		require.LessOrEqual(t, bytes, int64(maxSharedBytes))
	}
}
