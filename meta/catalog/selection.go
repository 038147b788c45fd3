package catalog

import (
	"sync"

	"github.com/dejaq/fasti/meta/schema"
)

// Select returns a function that lists the current tables for which keep is true. It is for periodic
// jobs, because it looks at the tables again only after the catalog has changed. So keep may depend on
// nothing but the descriptor. The function is safe for concurrent use, and its result must not be changed.
func (c *Catalog) Select(keep func(*schema.Table) bool) func() []*schema.Table {
	var mu sync.Mutex
	var identity *byte
	var selected []*schema.Table
	return func() []*schema.Table {
		mu.Lock()
		defer mu.Unlock()
		if v := c.View(); v.identity != identity {
			identity, selected = v.identity, filter(v.Tables(), keep)
		}
		return selected
	}
}
