package migrate

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"
)

// A phase says when a step runs.
type phase int

const (
	beforeRows phase = iota
	afterRows
	// afterVerification is for whatever would change or reject the rows and objects that still arrive:
	// jobs, triggers, unvalidated checks and default privileges.
	afterVerification
)

// A step creates one object on the target.
type step struct {
	label string
	phase phase
	// sql may hold a password's verifier, so it is never printed or stored.
	sql string
	// amendment sets what can change without making it another object: its owner, or a role's attributes.
	// It runs if the target has the object already, but with another amendment.
	amendment string
	// owner is set for privileges, whose statements mean something else for another owner.
	owner string
	// These become the step's reversal.
	undo, table  string
	holder       *step
	grants       []string
	isForeignKey bool

	needs []*step
	// followers run right after this step, because they decide how a table stores its rows.
	followers []*step
	// isDefinition means that the step is identified by its statements, and not only by its label.
	isDefinition bool
	// These tell some kinds of objects apart, and name is that of a function without its arguments.
	isFunction, isDomain, isExtension bool
	name                              string
	// isOptional means that leaving the step out loses no data and allows nobody more, so it needs no consent.
	isOptional bool
	// isPart means that the step only completes the object that it needs, and is not reported with it.
	isPart bool
	// refusal says why the object does not move, or is empty.
	refusal string
}

// key identifies the step in the journal.
func (s *step) key() string {
	if !s.isDefinition {
		return s.label
	}
	return definitionPrefix + digest(s.label+"\x00"+strings.TrimSuffix(s.sql, s.amendment)+s.owner)
}

func digest(text string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(text))) }

const definitionPrefix = "definition "

// inheritRefusal refuses the step if it needs a refused one.
func (s *step) inheritRefusal() {
	for _, needed := range s.needs {
		if s.refusal == "" && needed.refusal != "" {
			s.refusal = "it needs " + needed.label
		}
	}
}

// refusalOf returns the target's objection to a statement. It returns "" for errors that say
// nothing about support, such as a lost connection, a conflict, a full disk or a violated constraint.
func refusalOf(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && !hasState(err, "08", "23", "40", "53", "55P03", "57", "58", "72", "XX") {
		return e.Message
	}
	return ""
}

// apply runs the steps of a phase that no earlier run has completed.
func (m *migration) apply(ctx context.Context, p phase) error {
	for _, s := range m.plan.steps {
		if s.phase != p || s.refusal != "" {
			continue
		}
		if m.journal.has(s) {
			if err := m.journal.amend(ctx, s); err != nil {
				return fmt.Errorf("failed to alter %s: %w", s.label, err)
			}
			continue
		}
		if s.inheritRefusal(); s.refusal == "" {
			err := m.journal.run(ctx, s)
			if err == nil {
				continue
			}
			if hasState(err, "23") && m.hasPostponed.Load() { // a constraint has met a table that is not current
				if p == afterRows {
					return nil // the next round goes on from here
				}
				return fmt.Errorf("%w: %w", errTableReplaced, err)
			}
			// The trial had no rows, and has not seen the objects that the source has gained since.
			if s.refusal = refusalOf(err); s.refusal == "" || !m.SkipUnsupported && !s.isOptional {
				return fmt.Errorf("failed to create %s: %w", s.label, err)
			}
		}
		m.printRefusal(s)
	}
	if p == afterRows {
		return m.dropRoles(ctx)
	}
	return nil
}
