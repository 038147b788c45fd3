package wal

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/store"
)

// A flipped bit in any byte of any file is found, also in the last batch before a crash.
func TestFindFlips(t *testing.T) {
	disk := store.NewCrashableMem()
	l, _ := open(t, small(disk))
	lengths := map[string]uint32{"log/" + controlName: controlSize}
	for range 6 {
		require.NoError(t, commit(l, "first", "second"))
		lengths[l.path(l.End().File())] = l.End().offset()
	}
	for path, length := range lengths {
		for offset := range length {
			fs := disk.CrashClone(store.CrashCloneCfg{})
			edit(t, fs, path, flip(offset))
			flips, err := FindFlips(fs, "log")
			require.NoError(t, err)
			require.Equal(t, []store.Flip{{Path: path, Bit: int64(8*offset + offset%8)}}, flips)
		}
	}
}
