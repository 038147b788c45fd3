package pgwire

import (
	"encoding/binary"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// bindOf returns a Bind of the unnamed statement with one parameter of the given size.
func bindOf(portal string, size int) []byte {
	length := binary.BigEndian.AppendUint32(nil, uint32(size))
	return frame('B', portal+"\x00\x00\x00\x00\x00\x01"+string(length)+strings.Repeat("x", size)+"\x00\x00")
}

// holdParameter binds a parameter and leaves its portal open.
func holdParameter(t *testing.T, c net.Conn, size int) {
	send(t, c, bindOf("", size), frame('H', ""))
	require.Equal(t, "2", kinds([]reply{next(t, c)}))
}

// One connection holds most of the memory for large messages. Another one's large messages are refused
// and leave it usable, its smaller ones pass, and all pass again however the first gives its portal up.
func TestMessageMemory(t *testing.T) {
	const large = 3 << 20
	for name, release := range map[string][]byte{
		"sync": frame('S', ""), "close": frame('C', "P\x00"), "bind": bindOf("", 1), "query": query("select"), "leave": frame('X', ""),
	} {
		t.Run(name, func(t *testing.T) {
			s, dial := serve(t, Options{MessageMemory: 8 << 20, MemoryWait: time.Millisecond})
			holder, _ := dial()
			other, _ := dial()
			for range 3 { // each one replaces the last
				holdParameter(t, holder, large)
			}
			for _, message := range [][]byte{append(bindOf("", large), frame('S', "")...), query(strings.Repeat(" ", large))} {
				send(t, other, message)
				require.Equal(t, "E(ERROR 53200) Z", kinds(read(t, other)))
			}
			send(t, other, bindOf("", mediumMessage/2), frame('S', ""))
			require.Equal(t, "2 Z", kinds(read(t, other)))

			send(t, holder, release)
			require.Eventually(t, func() bool { return s.largeMessages.free.TryAcquire(8 << 20) }, time.Minute, time.Millisecond)
			s.largeMessages.free.Release(8 << 20)
			send(t, other, bindOf("named", 3*large), frame('S', "")) // more than the whole pool
			require.Equal(t, "2 Z", kinds(read(t, other)))
		})
	}
}

// A pool that has served nobody for a while lets messages wait only briefly.
func TestPoolPatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPool(nil, 1)
		time.Sleep(5 * time.Second)
		require.Equal(t, 15*time.Second, p.patience(20*time.Second))
		time.Sleep(time.Hour)
		require.Equal(t, time.Second, p.patience(20*time.Second))
	})
}

// A long line of COPY takes from the same pool until the statement ends.
func TestCopyLineMemory(t *testing.T) {
	s := NewServer(nil, Options{MessageMemory: 8 << 20, MemoryWait: time.Millisecond})
	defer s.Close(t.Context())
	unused, _ := net.Pipe()
	first, second := newConn(s, unused), newConn(s, unused)
	hold := func(c *conn, bytes int) error { return (&CopyIn{w: &c.writer, ctx: t.Context()}).Hold(bytes) }
	require.NoError(t, hold(first, 2<<20))
	require.NoError(t, hold(first, 64<<20), "a line that is alone always fits")
	require.NoError(t, hold(second, mediumMessage))
	require.ErrorContains(t, hold(second, 2<<20), "out of memory")
	first.settle('Q', nil, true)
	require.NoError(t, hold(second, 2<<20))
}

// A message that finds no room waits until another connection is done.
func TestMessageWaitsForMemory(t *testing.T) {
	_, dial := serve(t, Options{MessageMemory: 4 << 20, MemoryWait: time.Hour})
	holder, _ := dial()
	waiter, _ := dial()
	holdParameter(t, holder, 2<<20)
	// The reply to the first message is sent when the second one begins to wait.
	send(t, waiter, bindOf("first", 1), bindOf("", 2<<20), frame('S', ""))
	require.Equal(t, "2", kinds([]reply{next(t, waiter)}))
	send(t, holder, frame('S', ""))
	require.Equal(t, "2 Z", kinds(read(t, waiter)))
}
