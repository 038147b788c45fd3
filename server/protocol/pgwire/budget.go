package pgwire

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file bounds the memory of the large messages that all connections have received.

const (
	// freeMessage is the size up to which a message needs nothing from the budget, so that ordinary
	// statements never wait for it.
	freeMessage = 64 << 10
	// mediumMessage is the size up to which messages have a pool of their own, so that they do not
	// queue behind the largest ones.
	mediumMessage = 1 << 20
	// bindCopies and textCopies say how often the bytes of a message are in memory while it is handled.
	// Parameters are copied once. SQL text also becomes tokens, a syntax tree and a plan.
	bindCopies, textCopies = 2, 8
)

// pool is a number of bytes for which connections wait in the order of their arrival.
type pool struct {
	free *semaphore.Weighted
	size int64
	node *op.Account
	// takenAt is when a connection last got some of the bytes.
	takenAt atomic.Pointer[time.Time]
}

func newPool(node *op.Account, size int64) *pool {
	p := &pool{free: semaphore.NewWeighted(size), size: size, node: node}
	p.takenAt.Store(new(time.Now()))
	return p
}

// patience returns how long a message that arrives now may wait. The limit counts from when the pool
// last served anyone, so that clients are told soon if long statements keep its memory.
func (p *pool) patience(limit time.Duration) time.Duration {
	return max(limit-time.Since(*p.takenAt.Load()), limit/20)
}

// charge is what a connection has taken from a pool. The zero value is nothing.
type charge struct {
	pool  *pool
	bytes int64
}

// shrinkTo gives back all but the given bytes.
func (c *charge) shrinkTo(bytes int64) {
	if c.bytes > bytes {
		c.pool.node.Release(c.bytes - bytes)
		c.pool.free.Release(c.bytes - bytes)
		c.bytes = bytes
	}
}

// reserve takes the memory for a message whose header and first byte have been read.
func (c *conn) reserve(typ byte, size int, first byte) error {
	if c.skipping {
		return errNoMemory(size) // the message is dropped anyway
	}
	// The message is about to replace the unnamed portal. Keeping that portal's parameters meanwhile
	// would let a few connections that send one large message after another block each other.
	if c.portal.bytes > 0 && (typ == 'Q' || typ == 'B' && first == 0) {
		c.handler.ClosePortal("")
		c.portal.shrinkTo(0)
	}
	c.message.pool = c.server.mediumMessages
	if size > mediumMessage {
		c.message.pool = c.server.largeMessages
	}
	copies := textCopies
	if typ == 'B' {
		copies = bindCopies
	}
	return c.run(func(ctx context.Context) error { return c.grow(ctx, &c.message, size, copies) })
}

// grow raises a charge to some copies of size bytes. If the pool is empty it waits, which makes the
// client wait too. It gives up within Options.MemoryWait, because the connections that hold the memory
// may be waiting for this one.
func (c *conn) grow(ctx context.Context, of *charge, size, copies int) error {
	p := of.pool
	room := p.size // whatever is legal fits when no other connection uses the pool
	for _, own := range []*charge{&c.message, &c.portal, &c.line} {
		if own.pool == p {
			room -= own.bytes
		}
	}
	more := min(int64(size)*int64(copies)-of.bytes, room)
	if more <= 0 {
		return nil
	}
	if !p.free.TryAcquire(more) {
		if err := c.out.flush(); err != nil { // the client may be waiting for earlier replies
			return err
		}
		ctx, cancel := context.WithTimeoutCause(ctx, p.patience(c.server.opts.MemoryWait), errNoMemory(size))
		defer cancel()
		if p.free.Acquire(ctx, more) != nil {
			return context.Cause(ctx)
		}
	}
	if !p.node.Take(more) {
		p.free.Release(more)
		return errNoMemory(size).WithDetail("There is no room for a message of %d kB, because other work holds the node's memory.", size>>10)
	}
	of.bytes += more
	p.takenAt.Store(new(time.Now()))
	return nil
}

// Hold tells the connection how large the buffer is in which the caller assembles a line of the data.
// A large one counts as a message until the statement ends. Hold fails with 53200 (out_of_memory) if
// there is no room for it.
func (in *CopyIn) Hold(bytes int) error {
	if bytes <= mediumMessage {
		return nil
	}
	c := in.w.c
	c.line.pool = c.server.largeMessages
	return c.grow(in.ctx, &c.line, bytes, bindCopies)
}

// settle follows the handling of a message. It gives back the message's memory, except for the
// parameters that the unnamed portal keeps. The session's own limits cover named portals.
func (c *conn) settle(typ byte, body []byte, isHandled bool) {
	isUnnamed := len(body) > 0 && body[0] == 0
	switch {
	case !isHandled:
	case typ == 'B' && isUnnamed:
		c.portal.shrinkTo(0)
		c.portal, c.message = c.message, charge{}
		c.portal.shrinkTo(int64(len(body)))
	case typ == 'Q', typ == 'C' && string(body) == "P\x00":
		c.portal.shrinkTo(0)
	}
	c.message.shrinkTo(0)
	c.line.shrinkTo(0)
}

// releaseMemory gives back all that a connection has taken from the pools.
func (c *conn) releaseMemory() {
	c.settle(0, nil, false)
	c.portal.shrinkTo(0)
}

func errNoMemory(size int) *sqlerr.Error {
	return sqlerr.New(sqlerr.OutOfMemory, "out of memory").
		WithDetail("There is no room for a message of %d kB, because other connections hold large messages.", size>>10).
		WithHint("Try again, send fewer or smaller values at once, or raise --max-memory.")
}

// refuseLarge stands in for conn.reserve where no large message is legal: before the login, and during COPY.
func refuseLarge(byte, int, byte) error { return errLength }
