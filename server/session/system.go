package session

import (
	"context"
	"sort"

	"github.com/dejaq/fasti/server/service/syscat"
)

// Statements is syscat.Session's: the named prepared statements.
func (s *Session) Statements() []syscat.Statement { return s.runner.Prepared.List() }

// Cursors is syscat.Session's: the open portals.
func (s *Session) Cursors() []syscat.Cursor {
	var list []syscat.Cursor
	for name, p := range s.portals {
		if p.cursor != nil {
			c := syscat.Cursor{Name: name, Text: p.statement.Text, At: p.at}
			if d := p.declared; d != nil {
				c.Hold, c.Binary, c.Both = d.hold, d.binary, d.scroll
			}
			list = append(list, c)
		}
	}
	sort.Slice(list, func(i, j int) bool { return list[i].Name < list[j].Name })
	return list
}

// HasFrozenRows is syscat.Session's.
func (s *Session) HasFrozenRows(ctx context.Context) (bool, error) {
	ranges, err := s.runner.Engine.Rollups.Frozen(ctx, s.runner.Tx.CurrentTxn(), s.runner.Tx.View())
	return len(ranges) > 0, err
}

// ServerVersion is syscat.Session's.
func (s *Session) ServerVersion() int { return s.runner.Vars.Values().ServerVersion }

// DumpPhase is syscat.Session's.
func (s *Session) DumpPhase() syscat.DumpPhase {
	switch v := s.runner.Vars.Values(); {
	case v.IsDump:
		return syscat.DumpReads
	case v.IsDumpSearch:
		return syscat.DumpSearches
	}
	return syscat.NoDump
}
