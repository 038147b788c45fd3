//go:build !race

package socket

import (
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// A held write arrives, in order, whether another write follows it, or nothing, or the end of the connection.
func TestHeldWrite(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer l.Close()
	dialed, err := net.Dial("tcp", l.Addr().String())
	require.NoError(t, err)
	reader, err := l.Accept()
	require.NoError(t, err)
	defer reader.Close()
	writer, ok := Wrap(dialed).(*conn)
	require.True(t, ok)
	write := func(text string) {
		_, err := io.WriteString(writer, text)
		require.NoError(t, err)
	}
	for i, next := range []func(){func() { write("!") }, func() {}, func() { require.NoError(t, writer.Close()) }} {
		writer.HoldNextWrite()
		write("held")
		next()
		got := make([]byte, []int{5, 4, 4}[i])
		_, err := io.ReadFull(reader, got)
		require.NoError(t, err)
		require.Equal(t, "held!"[:len(got)], string(got))
	}
}
