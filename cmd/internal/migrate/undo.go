package migrate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file takes steps back. If the source has changed or dropped an object, its step is missing from
// the new plan. The target then drops that object and all that need it, and the plan creates them again.

// A reversal is what the journal must know to take a step back after the source has lost its object.
type reversal struct {
	// Undo is the SQL that does so.
	Undo string `json:",omitempty"`
	// Needs and Holder are keys of steps. The holder is dropped instead if Undo is empty or fails.
	Needs  []string `json:",omitempty"`
	Holder string   `json:",omitempty"`
	// Table names the table that the step creates, if that has rows.
	Table string `json:",omitempty"`
	// Grants are the statements of a step that grants privileges.
	Grants                []string `json:",omitempty"`
	IsFinal, IsForeignKey bool     `json:",omitempty"`
}

func (s *step) reversal() *reversal {
	r := &reversal{Undo: s.undo, Table: s.table, Grants: s.grants, IsFinal: s.phase == afterVerification, IsForeignKey: s.isForeignKey}
	for _, needed := range s.needs {
		r.Needs = append(r.Needs, needed.key())
	}
	slices.Sort(r.Needs)
	if s.holder != nil {
		r.Holder = s.holder.key()
	}
	return r
}

// reopen removes the last objects of a run that has not completed, because triggers, publications and
// unvalidated checks would interfere with further rows. Jobs stay, since they are paused.
func (m *migration) reopen(ctx context.Context) error {
	if !m.journal.has(completion()) {
		return nil
	}
	keys := m.journal.keysWhere(func(r *reversal) bool { return r.IsFinal && r.Undo != "" })
	return m.undo(ctx, append(keys, completion().key()))
}

// undoOutdated removes the objects that the source no longer has in the same form.
func (m *migration) undoOutdated(ctx context.Context) error {
	outdated, err := m.journal.outdated(m.plan)
	if err != nil {
		return err
	}
	if len(outdated) > 0 {
		for _, key := range outdated {
			m.printf("note: the source has changed or dropped %s, so the target does too", m.journal.steps[key].label)
		}
		if err := m.rememberWithdrawals(ctx, outdated); err != nil {
			return err
		}
		if err := m.undo(ctx, outdated); err != nil {
			return err
		}
		// The order of the steps depends on which objects the target has.
		if err := m.makePlan(ctx); err != nil {
			return err
		}
		if err := m.journal.resume(m.plan); err != nil {
			return err
		}
		if err := m.reportPlan(); err != nil {
			return err
		}
	}
	return m.journal.refresh(ctx, m.plan)
}

// outdated returns the keys of the steps that the target has done, but that the plan lacks.
func (j *journal) outdated(p *plan) (keys []string, err error) {
	isPlanned := p.keys()
	for key, r := range j.steps {
		switch {
		case isPlanned[key] || r.refusal != "":
		case r.Reversal != nil && (r.Reversal.Undo != "" || r.Reversal.Holder != ""):
			keys = append(keys, key)
		case strings.HasPrefix(key, definitionPrefix), strings.Contains(key, membershipPrefix) && r.Reversal == nil:
			return nil, fmt.Errorf("the source has changed or dropped %s since the migration began; undo that, or start again with a new target database", r.label)
		}
	}
	slices.Sort(keys)
	return keys, nil
}

func (j *journal) keysWhere(holds func(*reversal) bool) (keys []string) {
	for key, r := range j.steps {
		if r.Reversal != nil && holds(r.Reversal) {
			keys = append(keys, key)
		}
	}
	return keys
}

func (j *journal) foreignKeys() []string {
	return j.keysWhere(func(r *reversal) bool { return r.IsForeignKey })
}

// withDependents adds the steps that cannot stay without the given ones. It puts each before those that it needs.
func (j *journal) withDependents(keys []string) (all []string) {
	dependents := map[string][]string{}
	for _, key := range slices.Sorted(maps.Keys(j.steps)) {
		for _, needed := range j.reversalOf(key).Needs {
			dependents[needed] = append(dependents[needed], key)
		}
	}
	seen := map[string]bool{}
	var visit func(key string)
	visit = func(key string) {
		if _, isDone := j.steps[key]; seen[key] || !isDone {
			return
		}
		seen[key] = true
		for _, dependent := range dependents[key] {
			visit(dependent)
		}
		all = append(all, key)
		if r := j.reversalOf(key); r.Undo == "" {
			visit(r.Holder)
		}
	}
	for _, key := range keys {
		visit(key)
	}
	return all
}

func (j *journal) reversalOf(key string) *reversal { return cmp.Or(j.steps[key].Reversal, &reversal{}) }

// undo takes steps back, together with their dependents. If the target refuses, it takes more away:
// first the foreign keys, and then the tables that hold the objects.
func (m *migration) undo(ctx context.Context, keys []string) error {
	j := m.journal
	for keys = j.withDependents(keys); ; {
		for _, key := range keys {
			if name := j.reversalOf(key).Table; name != "" && m.state != nil {
				if err := m.state.unfollowTable(ctx, name); err != nil {
					return err
				}
			}
		}
		refused, err := j.undoTogether(ctx, keys)
		if len(refused) == 0 {
			return err
		}
		more := j.withDependents(slices.Concat(keys, j.foreignKeys()))
		if len(more) == len(keys) {
			for _, key := range refused {
				more = append(more, j.reversalOf(key).Holder)
			}
			more = j.withDependents(more)
		}
		if len(more) == len(keys) {
			return err
		}
		keys = more
	}
}

// undoTogether takes steps back in one transaction. If the target refuses some, it changes nothing,
// and returns those with the reason for one. It avoids CASCADE, which could drop an object that
// stays in the journal.
func (j *journal) undoTogether(ctx context.Context, keys []string) (refused []string, err error) {
	if err := j.target.exec(ctx, "BEGIN"); err != nil {
		return nil, err
	}
	// Some objects, such as the indexes of partitions, only vanish with another. A later pass finds them gone.
	for pending := keys; len(pending) > 0; pending, refused = refused, nil {
		var refusal error
		for _, key := range pending {
			err := j.target.attempt(ctx, j.reversalOf(key).Undo)
			if err == nil || isUndefined(err) {
				continue
			}
			refused, refusal = append(refused, key), fmt.Errorf("failed to remove %s from the target: %w", j.steps[key].label, err)
			if refusalOf(err) == "" {
				return nil, refusal
			}
		}
		if len(refused) == len(pending) {
			return refused, cmp.Or(j.target.exec(ctx, "ROLLBACK"), refusal)
		}
	}
	var sql strings.Builder
	for _, key := range keys {
		if name := j.reversalOf(key).Table; name != "" {
			sql.WriteString("DELETE FROM fasti_migration.batches WHERE relation = " + literal(name) + ";")
		}
		sql.WriteString(j.forget(key))
	}
	return nil, j.target.exec(ctx, sql.String()+"COMMIT")
}

// isUndefined reports whether a statement has missed its table, column, function, schema or other object.
func isUndefined(err error) bool { return hasState(err, "42P01", "42703", "42883", "3F000", "42704") }
