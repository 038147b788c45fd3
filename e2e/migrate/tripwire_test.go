package migrate

import (
	"bytes"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// A tripwire stands between the command and its target, and holds up the first statement that contains a text.
type tripwire struct {
	text       string
	hasTripped atomic.Bool
	// outcome decides what becomes of that statement.
	outcome chan outcome
}

type outcome int

const (
	dropStatement outcome = iota
	failStatement
	passStatement
)

// withTripwire returns a pair whose commands reach the target through a new tripwire.
func (p pair) withTripwire(t *testing.T, text string) (pair, *tripwire) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	w, target := &tripwire{text: text, outcome: make(chan outcome, 1)}, p.target.conn.Conn().RemoteAddr().String()
	var group sync.WaitGroup
	t.Cleanup(func() {
		_ = listener.Close()
		close(w.outcome)
		group.Wait()
	})
	group.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			if w.hasTripped.Load() { // a command that starts again must get no further
				_ = client.Close()
				continue
			}
			server, err := net.Dial("tcp", target)
			if err != nil {
				_ = client.Close()
				continue
			}
			group.Go(func() {
				defer client.Close()
				_, _ = io.Copy(client, server) // either side may hang up
			})
			group.Go(func() {
				defer server.Close()
				w.forward(client, server)
			})
		}
	})
	p.target.dsn = strings.Replace(p.target.dsn, target, listener.Addr().String(), 1)
	return p, w
}

func (w *tripwire) forward(client, server net.Conn) {
	buffer := make([]byte, 1<<16)
	for n, err := client.Read(buffer); err == nil; n, err = client.Read(buffer) {
		if bytes.Contains(buffer[:n], []byte(w.text)) && !w.hasTripped.Swap(true) {
			switch <-w.outcome {
			case dropStatement:
				return
			case failStatement:
				buffer[6] = ')' // both a Query and an unnamed Parse have their SQL here
			case passStatement:
			}
		}
		if _, err := server.Write(buffer[:n]); err != nil {
			return
		}
	}
}
