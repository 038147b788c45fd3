package socket

import (
	"net"
	"testing"

	"golang.org/x/net/nettest"
)

// A wrapped connection passes the conformance tests for net.Conn: transfers, deadlines and concurrent Close.
func TestWrap(t *testing.T) {
	nettest.TestConn(t, func() (client, server net.Conn, stop func(), err error) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, nil, nil, err
		}
		defer l.Close()
		if client, err = net.Dial("tcp", l.Addr().String()); err != nil {
			return nil, nil, nil, err
		}
		if server, err = l.Accept(); err != nil {
			return nil, nil, nil, err
		}
		client, server = Wrap(client), Wrap(server)
		return client, server, func() { _, _ = client.Close(), server.Close() }, nil
	})
}
