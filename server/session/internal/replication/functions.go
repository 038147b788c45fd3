package replication

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/cluster/feed"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/server/protocol/pgoutput"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Set returns the code of a SQL function on slots, or nil for another function.
func (s *Session) Set(name string) func(*op.Context, []vector.Datum, func([]vector.Datum) error) error {
	var run func(*call) error
	switch name {
	case "pg_create_logical_replication_slot":
		run = s.createByFunction
	case "pg_copy_logical_replication_slot":
		run = s.copySlot
	case "pg_drop_replication_slot":
		run = func(c *call) error { return s.drop(c.q.Go, &c.Command, c.role) }
	case "pg_replication_slot_advance":
		run = s.advance
	case "pg_logical_slot_get_binary_changes", "pg_logical_slot_peek_binary_changes":
		run = s.listChanges
	case "pg_create_physical_replication_slot":
		run = func(*call) error { return errPhysical() }
	default:
		return nil
	}
	return func(q *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
		s.mu.Lock()
		defer s.mu.Unlock()
		c := &call{Command{Tag: name, slot: strings.Clone(args[0].S)}, q, s.tx.View().Object(schema.RoleObject, "", q.Session.User), args, add}
		if err := checkRole(c.role); err != nil {
			return err
		}
		return slotError(c.slot, run(c))
	}
}

// call is a call of such a function. Its first argument is the slot.
type call struct {
	Command
	q    *op.Context
	role *schema.Object
	args []vector.Datum
	add  func([]vector.Datum) error
}

func (c *call) addPosition(position schema.Timestamp, err error) error {
	if err != nil {
		return err
	}
	return c.add([]vector.Datum{vector.StringDatum(c.slot), value.LSNDatum(position)})
}

func (s *Session) createByFunction(c *call) error {
	if c.plugin, c.isTemporary = c.args[1].S, c.args[2].I != 0; c.args[3].I != 0 {
		return sqlerr.NotSupported("the replication option two_phase")
	}
	return c.addPosition(s.create(c.q.Go, &c.Command, s.engine.Feeds.Now))
}

// copySlot makes a slot at the position of another, which a consumer may be using.
func (s *Session) copySlot(c *call) error {
	source, err := s.findCopyable(c.q.Go, c.slot)
	if err != nil {
		return err
	}
	c.slot, c.plugin, c.isTemporary = strings.Clone(c.args[1].S), "pgoutput", source.IsTemporary
	if len(c.args) > 2 {
		c.isTemporary = c.args[2].I != 0
	}
	if len(c.args) > 3 {
		c.plugin = c.args[3].S
	}
	if _, err := s.create(c.q.Go, &c.Command, func(context.Context) (schema.Timestamp, error) { return source.Position, nil }); err != nil {
		return slotError(c.slot, err)
	}
	// Until the copy was stored, only the source kept the records. It may have moved meanwhile, and freed some.
	if source, err = s.findCopyable(c.q.Go, source.Name); err == nil {
		err = s.withSlot(c.q.Go, &c.Command, false, func(h *feed.Handle) error { return h.Confirm(c.q.Go, source.Position) })
	}
	if err != nil {
		return errors.Join(slotError(c.slot, err), s.drop(context.WithoutCancel(c.q.Go), &c.Command, c.role))
	}
	return c.addPosition(source.Position, nil)
}

// findCopyable returns a valid slot of the session's database, without taking it.
func (s *Session) findCopyable(ctx context.Context, name string) (feed.Slot, error) {
	slots, err := s.engine.Feeds.List(ctx)
	i := slices.IndexFunc(slots, func(slot feed.Slot) bool { return slot.Name == name })
	switch {
	case err != nil:
	case i < 0:
		err = feed.ErrNoSlot
	case slots[i].LostBecause != "":
		err = &feed.LostError{Because: slots[i].LostBecause}
	case slots[i].Database != s.backend.DatabaseID:
		err = sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "replication slot \"%s\" was not created in this database", name)
	default:
		return slots[i], nil
	}
	return feed.Slot{}, slotError(name, err)
}

// upTo returns the position in a call's second argument, but no future one.
func (s *Session) upTo(c *call) (schema.Timestamp, error) {
	now, err := s.engine.Feeds.Now(c.q.Go)
	if c.args[1].Null {
		return now, err
	}
	return min(now, schema.Timestamp(value.LSNOf(c.args[1]))), err
}

func (s *Session) advance(c *call) error {
	return s.withSlot(c.q.Go, &c.Command, false, func(h *feed.Handle) error {
		switch to, err := s.upTo(c); {
		case err != nil:
			return err
		case to < h.Slot().Position:
			return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "cannot advance replication slot to %s, minimum is %s", value.FormatLSN(to), value.FormatLSN(h.Slot().Position))
		default:
			return c.addPosition(to, h.Confirm(c.q.Go, to))
		}
	})
}

// listChanges returns the messages of whole transactions as rows.
func (s *Session) listChanges(c *call) error {
	options := map[string]string{}
	for pair := range slices.Chunk(c.args[3:], 2) {
		if len(pair) < 2 {
			return sqlerr.New(sqlerr.InvalidParameterValue, "array must have even number of elements")
		}
		options[pair[0].S] = pair[1].S
	}
	var current *feed.Record
	var rows int64
	output, _, err := s.openOutput(options, func(position schema.Timestamp, message []byte) error {
		rows++
		xid := pgoutput.XID(current.End)
		if len(message) > 1 && message[0] == 'M' && message[1] == 0 { // it belongs to no transaction
			xid = 0
		}
		return c.add([]vector.Datum{value.LSNDatum(cmp.Or(position, current.Begin)), vector.IntDatum(int64(xid)), vector.StringDatum(string(message))})
	})
	end, failure := s.upTo(c)
	if err = cmp.Or(err, failure); err != nil {
		return err
	}
	return s.withSlot(c.q.Go, &c.Command, false, func(h *feed.Handle) error {
		for reader := h.NewReader(s.consumedUpTo(h)); reader.Position() < end; {
			records, err := reader.Read(c.q.Go, nil)
			for i := 0; i < len(records) && records[i].End <= end && err == nil; i++ {
				current = &records[i]
				if err = output.Write(current); c.args[2].I > 0 && rows >= c.args[2].I {
					end = current.End
				}
			}
			if err = cmp.Or(err, c.q.Check()); err != nil {
				return err
			}
		}
		if !strings.Contains(c.Tag, "peek") {
			s.consume(h, end)
		}
		return h.Confirm(c.q.Go, 0) // fails if the slot has been lost meanwhile
	})
}
