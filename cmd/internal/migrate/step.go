package migrate

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"
)

// A phase says when a step runs.
type phase int

const (
	beforeRows phase = iota
	afterRows
	// afterVerification is for whatever changes rows by itself: retention, jobs and triggers.
	afterVerification
)

// A step creates one object on the target.
type step struct {
	label string
	phase phase
	// sql may hold a password's verifier, so it is never printed or stored.
	sql string
	// undo drops a foreign key, which would prevent a TRUNCATE. It is empty for other steps.
	undo  string
	needs []*step
	// followers run right after this step, because they decide how a table stores its rows.
	followers []*step
	// isDefinition means that a migration cannot resume if the source has changed the object.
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
	return fmt.Sprintf("%s%x", definitionPrefix, sha256.Sum256([]byte(s.label+"\x00"+s.sql)))
}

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
		if s.phase != p || s.refusal != "" || m.journal.has(s) {
			continue
		}
		if s.inheritRefusal(); s.refusal == "" {
			err := m.journal.run(ctx, s)
			if err == nil {
				continue
			}
			// The trial had no rows, and has not seen the objects that the source has gained since.
			if s.refusal = refusalOf(err); s.refusal == "" || !m.SkipUnsupported && !s.isOptional {
				return fmt.Errorf("failed to create %s: %w", s.label, err)
			}
		}
		m.printRefusal(s)
	}
	return nil
}
