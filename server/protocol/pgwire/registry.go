package pgwire

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/binary"
	"errors"
	"sync"
)

// registry finds a connection by its backend key, to cancel what it runs.
type registry struct {
	mu    sync.Mutex
	conns map[uint32]*conn // guarded by mu; bounded by Options.MaxConnections
	last  uint32           // guarded by mu
	node  uint16           // from 1
}

// A process id has the node, counted from 0, above a counter of pidBits bits. So it is unique in the
// cluster and positive as an int32.
const (
	pidBits = 15
	pidMask = 1<<pidBits - 1
	// BackgroundPIDs is how many of a node's process ids are never given to connections.
	BackgroundPIDs = 256
	clientPIDs     = pidMask - BackgroundPIDs
)

// BackgroundPID returns a node's process id for background work with the index i < BackgroundPIDs.
func BackgroundPID(node uint16, i uint32) uint32 {
	return uint32(max(node, 1)-1)<<pidBits | (pidMask - i)
}

// NodeOfPID returns the Options.Node of the server that has given out a process id.
func NodeOfPID(pid uint32) uint16 { return uint16(pid>>pidBits) + 1 }

// add gives c a free process id and a random secret.
func (r *registry) add(c *conn) error {
	var secret [4]byte
	if _, err := rand.Read(secret[:]); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.conns) >= clientPIDs {
		return errors.New("pgwire: all process ids are in use")
	}
	for taken := true; taken; {
		r.last = r.last%clientPIDs + 1
		c.pid = uint32(max(r.node, 1)-1)<<pidBits | r.last
		_, taken = r.conns[c.pid]
	}
	c.secret = binary.BigEndian.Uint32(secret[:])
	r.conns[c.pid] = c
	return nil
}

func (r *registry) remove(c *conn) {
	r.mu.Lock()
	delete(r.conns, c.pid)
	r.mu.Unlock()
}

// all returns the connections there are now.
func (r *registry) all() []*conn {
	r.mu.Lock()
	defer r.mu.Unlock()
	conns := make([]*conn, 0, len(r.conns))
	for _, c := range r.conns {
		conns = append(conns, c)
	}
	return conns
}

// cancel cancels the running statement of connection pid if the secret is
// right, and reports whether it was. The client gets no answer, whatever happened.
func (r *registry) cancel(pid, secret uint32) bool {
	r.mu.Lock()
	c := r.conns[pid]
	r.mu.Unlock()
	if c == nil {
		return false
	}
	var want, got [4]byte
	binary.BigEndian.PutUint32(want[:], c.secret)
	binary.BigEndian.PutUint32(got[:], secret)
	if subtle.ConstantTimeCompare(want[:], got[:]) != 1 {
		return false
	}
	c.interrupt(errCanceled())
	return true
}

// running has the context of what a connection executes. One serves message after message until it is
// cancelled: to make each its own would take the lock of the server's twice.
type running struct {
	mu     sync.Mutex // guards all
	active bool
	ctx    context.Context
	cancel context.CancelCauseFunc
	watch  clientWatch
}

// begin returns the context of a message, which interrupt may cancel until end.
func (r *running) begin(server context.Context) context.Context {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx == nil || r.ctx.Err() != nil {
		r.ctx, r.cancel = context.WithCancelCause(server)
	}
	r.active = true
	r.watch.arm()
	return r.ctx
}

func (r *running) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.active = false
}

// interrupt cancels what runs, if anything does.
func (r *running) interrupt(cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.active {
		r.cancel(cause)
	}
}

// close lets the server's context forget this one.
func (r *running) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cancel != nil {
		r.cancel(nil)
	}
	if r.watch.timer != nil {
		r.watch.timer.Stop()
	}
}
