package replication

import (
	"log/slog"
	"slices"

	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/session/statement"
)

// This file implements statement.Slots. pg_logical_slot_get_binary_changes must not move its slot at once: if its
// statement restarted after a write conflict, the changes that the first attempt has read would be lost silently.

// consumption says that the running statement has read a slot up to a position.
type consumption struct {
	slot     *feed.Handle
	position schema.Timestamp
}

// consume moves a slot when the statement can no longer restart. The session holds the slot until then.
func (s *Session) consume(h *feed.Handle, position schema.Timestamp) {
	s.held[h.Slot().Name] = h
	s.consumed = append(s.consumed, consumption{h, max(position, s.consumedUpTo(h))})
}

// consumedUpTo returns the position that a slot will get, or 0.
func (s *Session) consumedUpTo(h *feed.Handle) schema.Timestamp {
	for _, c := range slices.Backward(s.consumed) {
		if c.slot == h {
			return c.position
		}
	}
	return 0
}

// Mark implements statement.Slots.
func (s *Session) Mark() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.consumed)
}

// RollbackTo implements statement.Slots.
func (s *Session) RollbackTo(mark int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.consumed = s.consumed[:min(mark, len(s.consumed))]
}

// Confirm implements statement.Slots.
func (s *Session) Confirm() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, h := range s.held {
		ctx, cancel := s.r.DetachedContext(statement.EndTimeout)
		if position := s.consumedUpTo(h); position != 0 {
			// After a failure, the client gets those changes again, as after a crash of PostgreSQL.
			if err := h.Confirm(ctx, position); err != nil {
				s.engine.Logger.Warn("failed to store the position of a replication slot", slog.String("slot", name), slog.Any("error", err))
			}
		}
		if !h.Slot().IsTemporary {
			h.Release(ctx)
			delete(s.held, name)
		}
		cancel()
	}
	s.consumed = nil
}
