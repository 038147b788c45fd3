package trigger

import (
	"context"
	"maps"
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// Deferred is the state of constraint triggers that a rollback to a savepoint restores. Copies share
// their memory, so the events are only ever appended to, and the modes are replaced as a whole.
type Deferred struct {
	events []deferredEvent
	bytes  int64
	// SET CONSTRAINTS ALL sets hasAll and all, and names go into modes. True means DEFERRED.
	hasAll, all bool
	modes       map[constraint]bool
}

type constraint struct {
	table   schema.TableID
	trigger uint32
}

type deferredEvent struct {
	relation
	trigger *schema.Trigger
	rowEvent
}

// size estimates the memory of the event.
func (e *deferredEvent) size() int64 { return int64(256 + len(e.old.S) + len(e.now.S)) }

// HasModes reports whether the transaction has run SET CONSTRAINTS.
func (q *Queue) HasModes() bool { return q.deferred.hasAll || len(q.deferred.modes) > 0 }

// IsDeferring reports whether the transaction has modes, or events to fire at its end.
func (q *Queue) IsDeferring() bool { return q.HasModes() || len(q.deferred.events) > 0 }

// Save returns the state for a savepoint.
func (q *Queue) Save() Deferred { return q.deferred }

// Restore returns to a saved state, which stays valid.
func (q *Queue) Restore(d Deferred) {
	d.events = slices.Clip(d.events)
	q.deferred = d
}

// EndTransaction forgets the deferred events and the modes of SET CONSTRAINTS.
func (q *Queue) EndTransaction() {
	q.BeginStatement()
	q.deferredMemory.Close()
	q.deferred, q.deferredMemory, q.memory = Deferred{}, nil, nil
}

func (q *Queue) isDeferred(table schema.TableID, g *schema.Trigger) bool {
	if !g.Deferrable {
		return false
	}
	if deferred, ok := q.deferred.modes[constraint{table, g.ID}]; ok {
		return deferred
	}
	if q.deferred.hasAll {
		return q.deferred.all
	}
	return g.Deferred
}

func (q *Queue) postpone(e deferredEvent) error {
	if err := q.session.CheckMayDefer(); err != nil {
		return err
	}
	if q.deferredMemory == nil {
		q.deferredMemory = q.account("queue of deferred triggers")
	}
	q.deferred.events = append(q.deferred.events, e)
	q.deferred.bytes += e.size()
	return q.deferredMemory.Set(q.deferred.bytes)
}

// SetAllModes is SET CONSTRAINTS ALL. The caller must call FireDeferred afterwards.
func (q *Queue) SetAllModes(deferred bool) {
	q.deferred.hasAll, q.deferred.all, q.deferred.modes = true, deferred, nil
}

// SetMode is SET CONSTRAINTS of one trigger. The caller must call FireDeferred afterwards.
func (q *Queue) SetMode(table schema.TableID, g *schema.Trigger, deferred bool) {
	modes := map[constraint]bool{}
	maps.Copy(modes, q.deferred.modes)
	modes[constraint{table, g.ID}] = deferred
	q.deferred.modes = modes
}

// HasDeferred reports whether events of a table are waiting for the commit.
func (q *Queue) HasDeferred(id schema.TableID) bool {
	return slices.ContainsFunc(q.deferred.events, func(e deferredEvent) bool { return e.table.ID == id })
}

// FireDeferred fires the postponed events: all before a commit, and otherwise those that are no
// longer deferred. It goes on with the events that their functions add.
func (q *Queue) FireDeferred(ctx context.Context, all bool) error {
	for len(q.deferred.events) > 0 {
		var due, kept []deferredEvent
		for _, e := range q.deferred.events {
			if all || !q.isDeferred(e.table.ID, e.trigger) {
				due = append(due, e)
			} else {
				kept = append(kept, e)
			}
		}
		if len(due) == 0 {
			break
		}
		q.deferred.events = kept
		for _, e := range due {
			q.deferred.bytes -= e.size()
			if !q.exists(&e) {
				continue
			}
			if _, err := q.call(ctx, e.relation, e.trigger, e.rowEvent, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// exists reports whether the trigger of an event has not been dropped since.
func (q *Queue) exists(e *deferredEvent) bool {
	t := q.session.View().TableByID(e.table.ID)
	return t != nil && slices.ContainsFunc(t.Triggers, func(g schema.Trigger) bool {
		return g.ID == e.trigger.ID && g.Function == e.trigger.Function
	})
}
