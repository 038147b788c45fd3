package json

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// An object of several pages of members, each key twice and none in order, keeps the later values.
func TestLongObject(t *testing.T) {
	const n = 2*pageNodes + 1
	var b Builder
	b.BeginObject()
	for i := range 2 * n {
		key := fmt.Appendf(nil, "%d", n-1-i%n)
		b.Key(key)
		b.BeginArray()
		b.String(key)
		b.Bool(i >= n)
		b.End()
	}
	b.End()
	built, err := b.Append(nil)
	require.NoError(t, err)
	v := Value(built)
	require.Equal(t, n, v.Len())
	for i := range n {
		require.Equal(t, fmt.Sprintf(`%d ["%[1]d", true]`, i), fmt.Sprintf("%s %s", v.KeyAt(i), v.Elem(i).AppendText(nil)))
	}

	// When Progress has ended the work, nothing more is kept.
	stop := errors.New("stop")
	b.Progress = func(int) error { return stop }
	Concat(&b, v, v)
	require.Less(t, b.Size(), (progressNodes+1)*nodeSize)
	_, err = b.Append(nil)
	require.ErrorIs(t, err, stop)
}
