package rpc

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
)

// Raft's appends and their answers travel on a direct connection of their own. Through gRPC each
// would pass two more goroutines, and waking those takes longer than handling the message.

const (
	// purposeLog ends the greeting of such a connection. The server repeats it in its answer, which a
	// node of an earlier release does not.
	purposeLog = "log"
	// maxKeptFrame bounds the buffer that either end keeps between two frames.
	maxKeptFrame = 256 << 10
)

var errNoDirectLog = errors.New("rpc: the node takes no Raft messages on direct connections")

// logStream is a packetStream of frames. Each follows its length, which has four bytes and is big-endian.
type logStream struct {
	in   io.Reader
	conn net.Conn
	// Each direction has its own buffer, because each has its own goroutine.
	sent, received []byte
}

// SendMsg implements packetStream.
func (s *logStream) SendMsg(m any) error {
	f := m.(*frame) //nolint:errcheck // only a lane calls this
	b, err := f.appendTo(slices.Grow(s.sent[:0], 4+f.size())[:4])
	if err == nil {
		binary.BigEndian.PutUint32(b, uint32(len(b)-4))
		_, err = s.conn.Write(b)
	}
	if err != nil {
		closeNow(s.conn) // so that RecvMsg fails too
	}
	if cap(b) <= maxKeptFrame {
		s.sent = b
	}
	return err
}

// RecvMsg implements packetStream.
func (s *logStream) RecvMsg(m any) error {
	b := slices.Grow(s.received[:0], 4)[:4]
	if _, err := io.ReadFull(s.in, b); err != nil {
		return err
	}
	length := binary.BigEndian.Uint32(b)
	if length > frameMax {
		return errFrame
	}
	if b = slices.Grow(b[:0], int(length))[:length]; cap(b) <= maxKeptFrame {
		s.received = b
	}
	if _, err := io.ReadFull(s.in, b); err != nil {
		return err
	}
	return m.(*frame).decode(b) //nolint:errcheck // both callers pass a *frame
}

// dialLog opens a connection for Raft's messages, which is closed when ctx ends.
func (r *remote) dialLog(ctx context.Context) (*logStream, error) {
	timeout, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := r.p.opts.DialDirect(timeout, r.p.opts.Address(r.id))
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(timeout, func() { closeNow(conn) })()
	stream := newDirectStream(conn)
	answer, err := r.greet(stream, purposeLog)
	if err == nil && answer != purposeLog {
		err = errNoDirectLog
	}
	if err != nil {
		closeNow(conn)
		return nil, err
	}
	context.AfterFunc(ctx, func() { closeNow(conn) })
	return &logStream{in: stream.in, conn: conn}, nil
}

// receiveLog gives the Host the messages of such a connection until it ends.
func receiveLog(a *attached, stream *logStream) {
	for f := (frame{}); stream.RecvMsg(&f) == nil; clear(f) {
		if len(f) == 1 {
			a.host.ReceiveAndRun(f[0].group, f[0].m)
			continue
		}
		for _, l := range f { // the worker takes them in one turn, and writes one batch
			a.host.Receive(l.group, l.m)
		}
	}
}
