package txn

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/wire"
)

// A long transaction writes, rolls back and scans through messages, while the site sometimes loses its
// index or a request. Each scan must equal a local one, and most requests must stay small.
func TestSiteIndex(t *testing.T) {
	const rounds = 120
	for seed := range uint64(2) {
		s, rng := newTestSite(t, seed), rand.New(rand.NewPCG(seed, 1))
		tx, small, refused := s.tx, 0, 0
		tx.id = s.point.txn // under which the site looks for staged pieces
		s.db.peers.shared.Store(false)
		scanRemotely := func() ([][]byte, error) {
			request := s.scanRequest(sendRows, Order{})
			if len(request) < siteIndexBytes {
				small++
			}
			s.db.peers.shared.Store(true)
			defer s.db.peers.shared.Store(false)
			return s.serveScan(bg, request)
		}
		require.NoError(t, tx.Insert(bg, s.tbl, batchOf([]row{{0, 99, strings.Repeat("x", siteIndexBytes), 0}})))
		mark := tx.Savepoint()
		for i := range int64(rounds) {
			text := strings.Repeat("y", 500)
			switch i {
			case 30:
				s.db.siteIndexes.evict(0)
			case 60:
				s.scanRequest(sendRows, Order{})
			case 100, 110: // such a row is staged, and ends the piece before it
				text = strings.Repeat("z", 1<<20)
			}
			require.NoError(t, tx.Insert(bg, s.tbl, batchOf([]row{{0, 100 + i, text, i}})))
			switch rng.IntN(8) {
			case 0:
				require.NoError(t, tx.RollbackTo(mark))
			case 1, 2:
				mark = tx.Savepoint()
			}
			require.NoError(t, tx.Statement(bg))
			messages, err := scanRemotely()
			if errors.Is(Errors().Decode(err), errNoSiteIndex) {
				refused++
				tx.forgetSiteIndexes(s.tbl.Storage(), s.db.allGroups())
				messages, err = scanRemotely()
			}
			require.NoError(t, err)
			got, err := s.readRows(messages...)
			require.NoError(t, err)
			require.ElementsMatch(t, rowsOf(scan(t, tx, Spec{Table: s.tbl})), got)
		}
		require.Equal(t, 2, refused)
		require.Greater(t, small, rounds/2)
		require.NoError(t, tx.Rollback(bg))
		s.db.siteIndexes.evict(0)
		require.Zero(t, s.db.sorted.Used())
	}
}

// FuzzIndexUpdate applies arbitrary updates, which must not make a site panic.
func FuzzIndexUpdate(f *testing.F) {
	s := newTestSite(f, 1)
	read, err := s.tx.encodeRead(&s.point, nil)
	require.NoError(f, err)
	l := s.tx.lists[0]
	parts, err := l.partsAfter(position{}, s.tbl.Storage())
	require.NoError(f, err)
	var w wire.Writer
	w.Len(1)
	(&indexUpdate{group: l.group.ID(), seen: l.seen, parts: parts}).write(&w)
	f.Add(w.B)
	f.Fuzz(func(_ *testing.T, updates []byte) {
		if visit, err := s.db.Visit(bg, slices.Concat(read, updates)); err == nil {
			visit.endVisit()
		}
		s.db.siteIndexes.evict(0)
	})
}
