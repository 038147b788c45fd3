package metrics

import (
	"iter"
	"strings"

	"github.com/dejaq/fasti/kv/cluster/feed"
)

func (c *Collector) addSlots(slots iter.Seq2[feed.Slot, feed.Usage]) {
	count := c.gauge("fasti_slots", "Replication slots by state, as this node sees them.", "state")
	size := c.gauge("fasti_slot_bytes", "Bytes of changes that the slowest replication slot keeps on this node.")
	share := c.gauge("fasti_slot_limit_ratio", "The same as a share of the limit, beyond which the slot is lost.")
	c.addReader(func(s *samples) {
		counts, largest := map[string]int{"active": 0, "inactive": 0, "at risk": 0, "lost": 0}, feed.Usage{}
		for slot, usage := range slots {
			if counts[slot.State(usage)]++; usage.Bytes > largest.Bytes {
				largest = usage
			}
		}
		for state, n := range counts {
			s.add(count, float64(n), strings.ReplaceAll(state, " ", "_"))
		}
		s.add(size, float64(largest.Bytes))
		s.add(share, largest.Share())
	})
}
