package replication

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/tick"
	"github.com/dejaq/fasti/server/protocol/pgoutput"
	"github.com/dejaq/fasti/sql/sqlerr"
)

const (
	// A slot is released a moment after its client has left, so a new client waits up to releaseGrace for it.
	releaseGrace, acquireEvery = time.Second, 20 * time.Millisecond
	maxNameBytes               = 63
)

// MayReplicate reports whether a role may use slots.
func MayReplicate(role *schema.Object) bool {
	return role != nil && (role.Role.Replication || role.Role.Superuser)
}

func checkRole(role *schema.Object) error {
	if !MayReplicate(role) {
		return sqlerr.New(sqlerr.InsufficientPrivilege, "permission denied to use replication slots").
			WithDetail("Only roles with the REPLICATION attribute may use replication slots.")
	}
	return nil
}

func (s *Session) holder() feed.Holder {
	return feed.Holder{Node: s.engine.Feeds.Node(), Epoch: s.engine.Epoch, PID: s.backend.PID}
}

// create makes a slot at the timestamp that snapshot takes, and returns that.
func (s *Session) create(ctx context.Context, c *Command, snapshot func(context.Context) (schema.Timestamp, error)) (schema.Timestamp, error) {
	switch {
	case c.slot == "" || len(c.slot) > maxNameBytes || strings.Trim(c.slot, "abcdefghijklmnopqrstuvwxyz0123456789_") != "":
		return 0, sqlerr.New(sqlerr.InvalidName, "invalid replication slot name \"%s\"", c.slot).
			WithHint("A name has 1 to %d lower case letters, digits and underscores.", maxNameBytes)
	case c.plugin != "pgoutput":
		return 0, sqlerr.NotSupported("the output plugin \"%s\"", c.plugin).WithHint("Use pgoutput.")
	}
	h, err := s.engine.Feeds.Create(ctx, feed.Slot{Name: c.slot, Database: s.backend.DatabaseID, IsTemporary: c.isTemporary, Holder: s.holder()}, snapshot)
	if err != nil {
		return 0, err
	}
	if c.isTemporary {
		s.held[c.slot] = h
	} else {
		h.Release(ctx)
	}
	return h.Slot().Position, nil
}

// withSlot holds a slot during f. It must be of the session's database, unless anywhere is set.
func (s *Session) withSlot(ctx context.Context, c *Command, anywhere bool, f func(*feed.Handle) error) error {
	if h := s.held[c.slot]; h != nil {
		return f(h)
	}
	h, err := s.engine.Feeds.Acquire(ctx, c.slot, s.holder())
	for began := time.Now(); errors.As(err, new(*feed.ActiveError)) && (c.waits || time.Since(began) < releaseGrace); {
		if err = tick.Sleep(ctx, acquireEvery); err == nil {
			h, err = s.engine.Feeds.Acquire(ctx, c.slot, s.holder())
		}
	}
	if err != nil {
		return err
	}
	defer func() {
		if s.held[c.slot] != h {
			h.Release(ctx)
		}
	}()
	if !anywhere && h.Slot().Database != s.backend.DatabaseID {
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "replication slot \"%s\" was not created in this database", c.slot)
	}
	return f(h)
}

func (s *Session) drop(ctx context.Context, c *Command, role *schema.Object) error {
	return s.withSlot(ctx, c, role.Role.Superuser, func(h *feed.Handle) error {
		err := h.Drop(ctx)
		if err == nil {
			delete(s.held, c.slot)
		}
		return err
	})
}

// slotError gives the errors of package feed their SQLSTATEs.
func slotError(slot string, err error) error {
	var active *feed.ActiveError
	var lost *feed.LostError
	switch {
	case errors.Is(err, feed.ErrNoSlot):
		return sqlerr.New(sqlerr.UndefinedObject, "replication slot \"%s\" does not exist", slot)
	case errors.Is(err, feed.ErrSlotExists):
		return sqlerr.New(sqlerr.DuplicateObject, "replication slot \"%s\" already exists", slot)
	case errors.Is(err, feed.ErrTooManySlots):
		return sqlerr.New(sqlerr.ConfigurationLimitExceeded, "all replication slots are in use").WithDetail("A cluster has at most %d.", feed.MaxSlots)
	case errors.Is(err, feed.ErrNotHeld):
		return sqlerr.New(sqlerr.ObjectInUse, "this session no longer holds replication slot \"%s\"", slot)
	case errors.Is(err, pgoutput.ErrCorrupt):
		return sqlerr.New(sqlerr.DataCorrupted, "replication slot \"%s\" has an invalid change record", slot)
	case errors.As(err, &active):
		return sqlerr.New(sqlerr.ObjectInUse, "replication slot \"%s\" is active for PID %d", slot, active.PID)
	case errors.As(err, &lost):
		return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "cannot read from logical replication slot \"%s\"", slot).
			WithDetail("This slot has been invalidated because %s.", lost.Because).WithHint("Drop the slot, and copy the tables again with a new one.")
	}
	return err
}
