package keyfilter

import (
	"context"

	"github.com/dejaq/fasti/planner/physical"
)

// Filter is a Target with the keys of one execution of its join.
type Filter struct {
	Target
	Set *Set
}

// scope has the filters of one join, and leads to those of the joins above it.
type scope struct {
	filters []Filter
	outer   *scope
}

type (
	scopeKey  struct{}
	unreadKey struct{}
)

func scopeOf(ctx context.Context) *scope {
	s, _ := ctx.Value(scopeKey{}).(*scope)
	return s
}

// With returns a context that has these filters in addition to those of ctx.
func With(ctx context.Context, filters []Filter) context.Context {
	return context.WithValue(ctx, scopeKey{}, &scope{filters, scopeOf(ctx)})
}

// Of returns the filters that ctx has for a scan, that of the lowest join first.
func Of(ctx context.Context, scan *physical.Scan) (filters []Filter) {
	for s := scopeOf(ctx); s != nil; s = s.outer {
		for _, f := range s.filters {
			if f.Scan == scan {
				filters = append(filters, f)
			}
		}
	}
	return filters
}

// Unread returns a context for operators that are opened but will probably not be asked for rows.
func Unread(ctx context.Context) context.Context { return context.WithValue(ctx, unreadKey{}, true) }

// IsUnread reports whether ctx comes from Unread. Making filters would be wasted work then.
func IsUnread(ctx context.Context) bool { return ctx.Value(unreadKey{}) != nil }
