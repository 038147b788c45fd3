package rowstore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/storage/mvcc"
)

// ReadAhead returns the visible versions of the rows that a busy shard has only on disk, in the caller's order.
func TestReadAhead(t *testing.T) {
	const rows, deleted, changed, journaled = 100, 10, 20, 30
	o := newOwner(t)
	o.stopRun() // the background work would load the busy shard's rows into memory
	o.stopRun = func() {}
	var locators, want [][]byte
	name := func(i int) string { return fmt.Sprintf("%02d", i*37%rows) }
	for i := range rows {
		locators = append(locators, append(keys.AppendRowPrefix(nil, o.id, regular), name(i)...))
		want = append(want, fmt.Append(nil, "value ", i))
		o.put(mvcc.Insert, name(i), string(want[i]))
	}
	at := o.put(mvcc.Delete, name(deleted), "")
	o.put(mvcc.Replace, name(changed), strings.Repeat("x", bytesPerReader+1))
	require.Nil(t, o.s.ReadAhead(locators, at), "the shard is not busy")

	o.makeBusy(regular)
	now := o.put(mvcc.Replace, name(journaled), "new")
	want[deleted], want[journaled] = nil, nil
	require.Equal(t, fmt.Sprintf("%q", want), fmt.Sprintf("%q", o.s.ReadAhead(locators, at)))
	require.Empty(t, o.s.ReadAhead(locators, now)[changed], "the value exceeds the bound on memory")
}
