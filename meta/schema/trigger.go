package schema

import (
	"fmt"
	"slices"
)

// Trigger names a function that is called when rows of a table or view change.
type Trigger struct {
	// ID tells the trigger from the others of its relation, also after it has been renamed.
	ID     uint32
	Name   string
	Timing TriggerTiming
	Events TriggerEvent
	// ForEachRow is false for a trigger that fires once for each statement.
	ForEachRow bool
	// UpdateOf are the columns of UPDATE OF. If there are none, every UPDATE fires the trigger.
	UpdateOf []ColumnID
	// When is the normalized SQL text of the WHEN condition, "" for none. WhenColumns are the
	// columns that it names, and Depends are the other objects that it needs.
	When        string
	WhenColumns []ColumnID
	Depends     []Dependency
	Function    ObjectID
	Args        []string
	// OldTable and NewTable are the names of the transition tables, "" for none.
	OldTable, NewTable string
	Firing             TriggerFiring
	// Constraint is set by CREATE CONSTRAINT TRIGGER. Only such a trigger can be Deferrable.
	// Deferred means INITIALLY DEFERRED.
	Constraint, Deferrable, Deferred bool
	Comment                          string
}

// TriggerTiming says when a trigger fires. The numbers are stored.
type TriggerTiming uint8

// A trigger fires after a change, before it, or on a view instead of it.
const (
	After TriggerTiming = iota
	Before
	InsteadOf
)

// String returns the timing as SQL spells it.
func (t TriggerTiming) String() string { return [...]string{"AFTER", "BEFORE", "INSTEAD OF"}[t] }

// TriggerEvent is a set of the kinds of change that fire a trigger. The bits are stored, and are
// those of PostgreSQL's pg_trigger.tgtype.
type TriggerEvent uint8

// The events, in the order in which PostgreSQL prints them.
const (
	OnInsert TriggerEvent = 4 << iota
	OnDelete
	OnUpdate
	OnTruncate
)

// Split returns the single events of the set.
func (e TriggerEvent) Split() []TriggerEvent {
	return slices.DeleteFunc([]TriggerEvent{OnInsert, OnDelete, OnUpdate, OnTruncate}, func(one TriggerEvent) bool { return e&one == 0 })
}

// String returns the events as SQL spells them, such as "INSERT OR UPDATE".
func (e TriggerEvent) String() string {
	switch e {
	case 0:
		return ""
	case OnInsert:
		return "INSERT"
	case OnDelete:
		return "DELETE"
	case OnUpdate:
		return "UPDATE"
	case OnTruncate:
		return "TRUNCATE"
	}
	if all := e.Split(); len(all) > 1 {
		return all[0].String() + " OR " + (e &^ all[0]).String()
	}
	return fmt.Sprintf("event %d", uint8(e))
}

// TriggerFiring says under which session_replication_role a trigger fires. The numbers are stored.
type TriggerFiring uint8

// The states that ALTER TABLE sets with ENABLE, DISABLE, ENABLE REPLICA and ENABLE ALWAYS.
const (
	FiresOnOrigin TriggerFiring = iota
	FiresNever
	FiresOnReplica
	FiresAlways
)

// Fires reports whether the trigger fires in a session, which may have the replica role.
func (f TriggerFiring) Fires(replica bool) bool {
	return f == FiresAlways || f == FiresOnOrigin && !replica || f == FiresOnReplica && replica
}

// TriggerNamed returns the trigger of a list that has the name, or nil.
func TriggerNamed(list []Trigger, name string) *Trigger {
	for i := range list {
		if list[i].Name == name {
			return &list[i]
		}
	}
	return nil
}

func cloneTriggers(list []Trigger) []Trigger {
	list = slices.Clone(list)
	for i := range list {
		t := &list[i]
		t.UpdateOf, t.WhenColumns = slices.Clone(t.UpdateOf), slices.Clone(t.WhenColumns)
		t.Depends, t.Args = slices.Clone(t.Depends), slices.Clone(t.Args)
	}
	return list
}

func validateTriggers(list []Trigger) error {
	const allEvents = OnInsert | OnDelete | OnUpdate | OnTruncate
	for i := range list {
		t := &list[i]
		if t.Name == "" || t.Timing > InsteadOf || t.Firing > FiresAlways || t.Events == 0 || t.Events&^allEvents != 0 {
			return fmt.Errorf("trigger %q", t.Name)
		}
	}
	return nil
}

// Needs calls f with every object that the trigger cannot be without.
func (t *Trigger) Needs(f func(Dependency)) {
	f(Dependency{ID: t.Function})
	for _, d := range t.Depends {
		f(d)
	}
}

// renumberTriggers calls set with every object ID in the triggers.
func renumberTriggers(list []Trigger, set func(*ObjectID)) {
	for i := range list {
		set(&list[i].Function)
		for k := range list[i].Depends {
			set(&list[i].Depends[k].ID)
		}
	}
}
