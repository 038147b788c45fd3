package session

import (
	"context"
	"time"

	"github.com/dejaq/fasti/kv/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/physical"
	"github.com/dejaq/fasti/server/expiry"
	"github.com/dejaq/fasti/server/foreignkey"
)

// advanceExpiry follows each new statement snapshot. Rows expire between snapshots and never
// within one, so a REPEATABLE READ transaction keeps the instant of its first statement.
func (s *Session) advanceExpiry() {
	if s.tx.expiry.IsZero() || !s.tx.keepsSnapshot(s) {
		s.tx.expiry = s.engine.Clock()
	}
}

// expiryTime returns the instant by which the current statement judges whether a row has expired.
func (s *Session) expiryTime() time.Time {
	switch {
	case !s.tx.asOf.IsZero():
		return s.tx.asOf
	case s.tx.expiry.IsZero():
		return s.engine.Clock()
	}
	return s.tx.expiry
}

func (k keySession) ExpiryTime() time.Time { return k.s.expiryTime() }

// beginWithoutExpired is begin for a statement that may be DDL. DDL works on stored rows, so it
// first deletes the expired rows that would change its outcome. The deletes belong to the
// statement's transaction, which holds the locks of the tables.
func (s *Session) beginWithoutExpired(ctx context.Context, st *statement) (*plan, error) {
	p, err := s.begin(ctx, st)
	if err != nil || !p.DDL {
		return p, err
	}
	tables := s.tablesToPurge(p)
	if len(tables) == 0 {
		return p, nil
	}
	if err := s.writable(p); err != nil {
		return nil, err
	}
	if err := s.permitted(p.Prepared); err != nil {
		return nil, err
	}
	if _, err := s.data(ctx); err != nil { // it advances the expiry time
		return nil, err
	}
	for _, t := range tables {
		purge := foreignkey.Statement{Text: "DELETE FROM " + expiry.TableAs(t) + " WHERE " + expiry.Condition(t, s.expiryTime())}
		if err := s.runInternal(ctx, func() foreignkey.Statement { return purge }, func(*vector.Batch) {}); err != nil {
			return nil, err
		}
	}
	return s.begin(ctx, st) // the catalog may have changed meanwhile
}

// tablesToPurge returns the tables whose expired rows a DDL plan would check or copy, or would make
// visible again by changing the option.
func (s *Session) tablesToPurge(p *plan) (tables []*schema.Table) {
	var changed []*schema.Table
	readsRows := false
	switch n := p.Plan.(type) {
	case *physical.Change:
		changed, readsRows = n.Change.Tables, len(n.Checks)+len(n.Rewrites)+len(p.Validate) > 0
	case *physical.CreateIndex:
		// An expression or a predicate can fail for a row.
		changed, readsRows = []*schema.Table{n.Table}, n.Index().Unique || len(n.Derived) > 0
	}
	for _, after := range changed {
		before := s.view().TableByID(after.ID)
		if before == nil {
			continue
		}
		was, expired := before.TTL()
		now, expires := after.TTL()
		if expired && (readsRows || !expires || was.Unit != now.Unit || before.Columns[was.Column].ID != after.Columns[now.Column].ID) {
			tables = append(tables, before)
		}
	}
	return tables
}
