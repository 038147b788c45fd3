package catalog

import (
	"sync/atomic"

	"github.com/dejaq/fasti/meta/schema"
)

// perView returns a function that gives the result of compute for the present view, and keeps it until the view changes.
func perView[T any](c *Catalog, compute func(*View) T) func() T {
	type result struct {
		identity *byte
		value    T
	}
	var last atomic.Pointer[result]
	return func() T {
		v, r := c.View(), last.Load()
		if r == nil || r.identity != v.identity {
			r = &result{v.identity, compute(v)}
			last.Store(r)
		}
		return r.value
	}
}

// Quotas returns a function that gives the MaxSize of the storages that currently have one. That function takes no
// lock, and its result must not be changed.
func (c *Catalog) Quotas() func() map[schema.TableID]int64 {
	return perView(c, func(v *View) map[schema.TableID]int64 {
		quotas := map[schema.TableID]int64{}
		for _, t := range v.Tables() {
			if t.MaxSize > 0 {
				quotas[t.Storage()] = t.MaxSize
			}
		}
		return quotas
	})
}
