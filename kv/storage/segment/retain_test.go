package segment

import (
	"runtime"
	"testing"
	"weak"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

// The sealer keeps the header of every segment, so a header must not keep its writer's buffers alive.
func TestHeaderDoesNotRetainWriter(t *testing.T) {
	s, err := store.Open(store.Options{Dir: "data", FS: store.MemFS()})
	require.NoError(t, err)
	defer s.Close()
	w, err := NewWriter(s, func(b *store.Batch) error { return s.Apply(b) }, ID{}, &schema.Table{})
	require.NoError(t, err)
	header, err := w.Finish()
	require.NoError(t, err)
	require.NoError(t, w.Close())
	writer := weak.Make(w)
	runtime.GC()
	require.Nil(t, writer.Value())
	runtime.KeepAlive(header)
}
