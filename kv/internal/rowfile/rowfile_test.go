package rowfile

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/keys"
	"github.com/dejaq/fasti/kv/store"
)

func newBudget(fs store.FS, memory, disk int64) *Budget {
	files := 0
	return &Budget{
		MaxMemory: memory, MaxDisk: disk, HasSpace: func() bool { return true },
		NewFile: func() (store.File, error) {
			files++
			return fs.Create(fmt.Sprint(files), "test")
		},
	}
}

func keyOf(n int) []byte      { return fmt.Appendf(nil, "key %d", n) }
func storeKeyOf(n int) []byte { return keys.AppendVersion(keyOf(n), 7) }

// valueOf returns the cached value of a row, or nil.
func valueOf(c *Cache, n int) []byte {
	l := c.Find(keyOf(n))
	if !l.Found() {
		return nil
	}
	return bytes.TrimPrefix(l.Read(keyOf(n)), storeKeyOf(n))
}

// The table agrees with a map, also where searches wrap around its end.
func TestTable(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	tbl, want := table{slots: make([]slot, 32)}, map[uint32]slot{}
	for step := range 20_000 {
		hash := r.Uint32N(48) << 26
		if r.IntN(2) == 0 {
			hash = ^hash
		}
		switch {
		case want[hash] != 0 && r.IntN(2) == 0:
			tbl.remove(hash)
			delete(want, hash)
		case tbl.count < tbl.capacity():
			want[hash] = newSlot(hash, address(step+1))
			tbl.put(want[hash])
		}
		if tbl.count != len(want) || tbl.get(hash) != want[hash] {
			t.Fatalf("step %d: %d slots, and %x for %x", step, tbl.count, tbl.get(hash), hash)
		}
		for hash, s := range want {
			if tbl.get(hash) != s {
				t.Fatalf("step %d has lost %x", step, hash)
			}
		}
	}
}

// Whatever its budget, a Cache returns a row's last value or nothing, and keeps its limits.
func TestRandomChanges(t *testing.T) {
	for seed := range uint64(6) {
		r := rand.New(rand.NewPCG(seed, 1))
		b := newBudget(store.MemFS(), []int64{4 << 10, 1 << 20}[seed%2], []int64{100 << 10, 1 << 30, 1 << 30}[seed%3])
		c, want, hits := New(b), map[int][]byte{}, 0
		for step := range 300 {
			for range r.IntN(10) {
				n := r.IntN(1000)
				c.Remove(keyOf(n))
				delete(want, n)
			}
			first := r.IntN(1000)
			for n := first; n < first+r.IntN(50); n++ {
				c.Remove(keyOf(n))
				want[n] = fmt.Appendf(nil, "%*d", r.IntN(1100), step)
			}
			for n := first; n < first+50; n++ {
				if want[n] != nil {
					c.Add(storeKeyOf(n), want[n])
				}
			}
			require.NoError(t, c.Flush())
			require.LessOrEqual(t, b.Memory(), b.MaxMemory)
			require.LessOrEqual(t, b.Disk(), b.MaxDisk)
			for range 20 {
				n := r.IntN(1000)
				if got := valueOf(c, n); got != nil {
					require.Equal(t, want[n], got)
					hits++
				}
			}
		}
		require.Positive(t, hits)
		c.Close()
		require.Zero(t, b.Memory()+b.Disk())
	}
}

// A queue finds every message, and its files do not grow.
func TestQueue(t *testing.T) {
	const backlog, recordBytes = 4000, 128
	b := newBudget(store.MemFS(), 1<<20, 1<<30)
	c, body := New(b), bytes.Repeat([]byte("b"), 100)
	defer c.Close()
	for n := range 6 * backlog {
		require.True(t, c.Add(storeKeyOf(n), body))
		require.NoError(t, c.Flush())
		if n >= backlog {
			require.Equal(t, body, valueOf(c, n-backlog), "message %d", n-backlog)
			c.Remove(keyOf(n - backlog))
		}
	}
	require.Less(t, b.Disk(), int64(3*backlog*recordBytes))
	require.Less(t, b.Memory(), int64(12*backlog))
}

func TestDiskFailures(t *testing.T) {
	var failing store.DiskOperation = 255
	errDisk := errors.New("the disk has failed")
	b := newBudget(store.Intercept(store.MemFS(), func(op store.DiskOperation, _ string) error {
		if op == failing {
			return errDisk
		}
		return nil
	}), 1<<20, 1<<30)
	c := New(b)
	defer c.Close()
	c.Add(storeKeyOf(1), []byte("v"))
	require.NoError(t, c.Flush())
	require.NotNil(t, valueOf(c, 1))
	failing = store.DiskRead
	require.Nil(t, valueOf(c, 1))
	failing = store.DiskWrite
	c.Add(storeKeyOf(2), []byte("v"))
	require.ErrorIs(t, c.Flush(), errDisk)
	require.False(t, c.Find(keyOf(2)).Found())
	failing = 255

	b.HasSpace = func() bool { return false }
	require.Nil(t, New(b))
	for n := range spaceCheckBytes / 1000 {
		c.Add(storeKeyOf(n), make([]byte, 1000))
	}
	require.ErrorIs(t, c.Flush(), ErrNoSpace)
}

// A record is read back whole, and not at all if a bit of it is flipped, it is cut short or it has another key.
func FuzzRecord(f *testing.F) {
	f.Add([]byte("key"), []byte("value"), uint(0))
	f.Add([]byte{}, []byte{}, uint(37))
	f.Add([]byte("k"), bytes.Repeat([]byte{0xff}, 300), uint(900))
	f.Fuzz(func(t *testing.T, key, value []byte, bit uint) {
		parseRecord(value, key)
		storeKey := keys.AppendVersion(bytes.Clone(key), 7)
		if len(storeKey)+len(value) > MaxRowBytes {
			return
		}
		record := appendRecord(nil, storeKey, value)
		require.Zero(t, len(record)%alignment)
		row := parseRecord(record, key)
		require.Equal(t, string(storeKey)+string(value), string(row))
		require.Nil(t, parseRecord(record, append(bytes.Clone(key), 0)))
		length := headerBytes + len(row)
		require.Nil(t, parseRecord(record[:length-1], key))
		record[bit/8%uint(length)] ^= 1 << (bit % 8)
		require.Nil(t, parseRecord(record, key))
	})
}
