package txn

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/scan/read"
	"github.com/dejaq/fasti/kv/txn/internal/writebuf"
)

// A long transaction writes, rolls back and scans through messages, while the site sometimes loses its
// index or a request. Each scan must equal a local one, and most requests must stay small.
func TestSiteIndex(t *testing.T) {
	const rounds = 120
	for seed := range uint64(2) {
		s, rng := newTestSite(t, seed), rand.New(rand.NewPCG(seed, 1))
		tx, small, refused := s.tx, 0, 0
		tx.id, tx.buffered.Txn = s.point.Txn, s.point.Txn // under which the site looks for staged chunks
		s.db.peers.shared.Store(false)
		s.network.serveScan = func(ctx context.Context, request []byte) ([][]byte, error) {
			if len(request) < writebuf.SiteIndexBytes {
				small++
			}
			s.db.peers.shared.Store(true)
			defer s.db.peers.shared.Store(false)
			messages, err := s.serveScan(ctx, request)
			if errors.Is(Errors().Decode(err), writebuf.ErrNoSiteIndex) {
				refused++
			}
			return messages, err
		}
		require.NoError(t, tx.Insert(bg, s.tbl, batchOf([]row{{0, 99, strings.Repeat("x", writebuf.SiteIndexBytes), 0}})))
		mark := tx.Savepoint()
		for i := range int64(rounds) {
			text := strings.Repeat("y", 500)
			switch i {
			case 30:
				s.db.buffers.EvictSiteIndexes(0)
			case 60:
				s.visitRequest()
			case 100, 110: // such a row is staged, and ends the chunk before it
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
			got, err := s.scanRemotely(read.NoOrder)
			require.NoError(t, err)
			require.ElementsMatch(t, rowsOf(scan(t, tx, read.Spec{Table: s.tbl})), got)
		}
		require.Equal(t, 2, refused)
		require.Greater(t, small, rounds/2)
		require.NoError(t, tx.Rollback(bg))
		s.db.buffers.EvictSiteIndexes(0)
		require.Zero(t, s.db.buffers.Space.Used())
	}
}

// FuzzIndexUpdate applies arbitrary updates, which must not make a site panic.
func FuzzIndexUpdate(f *testing.F) {
	s := newTestSite(f, 1)
	// Only a large transaction sends updates, and only after some scans.
	s.db.peers.shared.Store(false)
	s.must(s.tx.Insert(bg, s.table(nil), batchOf([]row{{host: strings.Repeat("x", writebuf.SiteIndexBytes)}})))
	s.db.peers.shared.Store(true)
	var whole []byte
	for range s.db.opts.sortWalks {
		whole = s.visitRequest()
	}
	// The two kinds of request differ first in the byte that ends the list of whole buffers.
	request, head := s.visitRequest(), 1
	require.NotEqual(f, whole, request)
	for request[head-1] == whole[head-1] {
		head++
	}
	f.Add(request[head:])
	f.Fuzz(func(_ *testing.T, updates []byte) {
		if visit, err := s.db.Visit(bg, slices.Concat(request[:head], updates)); err == nil {
			visit.Close()
		}
		s.db.buffers.EvictSiteIndexes(0)
	})
}
