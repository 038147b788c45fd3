package store

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/meta/schema"
)

// Short rows are deleted in several flushes. Their space comes back, unless they lie among so many bytes
// of other rows that rewriting those would cost far more than the deletions did.
func TestTombstonesAreCompactedIfThatPays(t *testing.T) {
	const shortRows, longRows, flushes = 24_000, 100, 4
	for name, c := range map[string]struct {
		longBytes int
		pays      bool
	}{
		"each flush pays":      {10, true},
		"all flushes together": {20_000, true},
		"among long rows":      {60_000, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, err := Open(Options{Dir: "data", FS: MemFS()})
				require.NoError(t, err)
				defer func() { require.NoError(t, s.Close()) }()
				key := func(i int) []byte {
					return keys.AppendVersion(binary.BigEndian.AppendUint64(keys.AppendRowPrefix(nil, 1, schema.ShardID{Table: 1}), uint64(i)), 1)
				}
				b, random := s.NewBatch(), rand.NewChaCha8([32]byte{})
				for i := range shortRows + longRows {
					value := make([]byte, 20)
					if i >= shortRows {
						value = make([]byte, c.longBytes)
					}
					_, _ = random.Read(value)
					require.NoError(t, b.Set(key(i), value, nil))
				}
				require.NoError(t, errors.Join(s.Apply(b), b.Close(), s.Flush()))
				for flush := range flushes {
					b = s.NewBatch()
					for i := range shortRows / flushes {
						require.NoError(t, b.Delete(key(flush*shortRows/flushes+i), nil))
					}
					require.NoError(t, errors.Join(s.Apply(b), b.Close(), s.Flush()))
				}
				time.Sleep(10 * statsDelay)

				if m := s.Metrics(); c.pays {
					require.Less(t, m.Total().TablesSize, int64(longRows*c.longBytes+20_000))
				} else {
					require.Zero(t, m.Compact.Count)
				}
			})
		})
	}
}
