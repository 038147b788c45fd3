package store

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// Two tables are loaded together, and no compaction fits. The space of the dropped table comes back,
// but not while a snapshot still reads it, and not at the cost of a row that is written there later.
func TestReclaimWithoutCompactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rows, rowBytes = 400, 32 << 10
		fs := MemFS()
		s, err := Open(Options{Dir: "data", FS: fs, CheckCompactionSpace: func() error { return errors.New("full") }, MemTableSize: 8 << 20})
		require.NoError(t, err)
		defer func() { require.NoError(t, s.Close()) }()
		value, random := make([]byte, rowBytes), rand.NewChaCha8([32]byte{})
		put := func(table schema.TableID) {
			_, _ = random.Read(value)
			key := binary.BigEndian.AppendUint64(keys.AppendRowPrefix(nil, 1, schema.ShardID{Table: table}), random.Uint64())
			b := s.NewBatch()
			require.NoError(t, errors.Join(b.Set(keys.AppendVersion(key, 1), value, nil), s.Apply(b), b.Close()))
		}
		drop := func() {
			from, to := keys.TableBounds(1, keys.KindRow, 1)
			b := s.NewBatch()
			require.NoError(t, errors.Join(b.DeleteRange(from, to, nil), s.Apply(b), b.Close()))
		}
		reclaimAndCount := func(r Reader) (n int) {
			s.Reclaim()
			time.Sleep(compactionPause / 4)
			it, err := r.NewIter(nil)
			require.NoError(t, err)
			for ok := it.First(); ok; ok = it.Next() {
				n++
			}
			require.NoError(t, it.Close())
			return n
		}
		for range rows {
			put(1)
			put(2)
		}
		snapshot := s.NewSnapshot()
		drop()
		require.Equal(t, 2*rows, reclaimAndCount(snapshot))
		require.NoError(t, snapshot.Close())
		put(1)
		require.Equal(t, rows+1, reclaimAndCount(s.Reader()))
		drop()
		require.Equal(t, rows, reclaimAndCount(s.Reader()))

		names, err := fs.List("data")
		require.NoError(t, err)
		var size int64
		for _, name := range names {
			if info, err := fs.Stat("data/" + name); err == nil && strings.HasSuffix(name, ".sst") {
				size += info.Size()
			}
		}
		require.Less(t, size, int64(rows*rowBytes*5/4))
	})
}
