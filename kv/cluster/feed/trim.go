package feed

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/meta/schema"
)

const (
	// MaintainEvery is how often a node calls Maintain.
	MaintainEvery = time.Second
	// Each deleted range slows the store's readers. So a group is trimmed when that frees trimBytes, and
	// otherwise once in trimRounds.
	trimBytes, trimRounds = 4 << 20, 30
)

// Maintain invalidates the slots that keep too much on this node, and deletes the records that no slot
// needs in the groups that it leads. One goroutine calls it.
func (s *Service) Maintain(ctx context.Context) error {
	s.unreleased.Range(func(key, _ any) bool {
		if h, ok := key.(*Handle); ok {
			h.Release(ctx)
		}
		return true
	})
	groups := slices.DeleteFunc(s.opts.Host.Groups(), func(g *replica.Group) bool { return !g.Feed().HasRecords() })
	s.rounds++
	if len(groups) == 0 {
		var err error
		if len(s.Known()) > 0 || s.rounds%trimRounds == 0 {
			_, err = s.List(ctx) // for Known
		}
		return err
	}
	bound, err := s.oldestPosition(ctx)
	if err != nil {
		return err
	}
	for _, g := range groups {
		// After an error, trimming is still safe, and may remove a corrupt block.
		all, unreadable := g.Feed().Bytes(0)
		kept, _ := g.Feed().Bytes(bound)
		if g.Serving() != 0 && (all-kept >= trimBytes || s.rounds%trimRounds == 0 && (all != kept || unreadable != nil)) {
			err = errors.Join(err, g.Feed().Trim(ctx, bound))
		}
	}
	return err
}

// oldestPosition returns a position at or before those of all valid slots, including future ones.
func (s *Service) oldestPosition(ctx context.Context) (schema.Timestamp, error) {
	oldest, err := s.Now(ctx)
	if err != nil {
		return 0, err
	}
	slots, err := s.List(ctx)
	for _, slot := range slots {
		if slot.LostBecause != "" {
			continue
		}
		oldest = min(oldest, slot.Position) // if it is invalidated now, the next round sees that
		if u := s.LocalUsage(slot); u.Bytes > u.Limit {
			reason := fmt.Sprintf("it needed %d bytes on node %d, which had room for %d", u.Bytes, s.Node(), u.Limit)
			err = errors.Join(err, s.Invalidate(ctx, reason, func(now Slot) bool { return now.Name == slot.Name && now.Position == slot.Position }))
		}
	}
	return oldest, err
}
