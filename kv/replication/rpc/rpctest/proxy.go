// Package rpctest has a network for tests that can be broken.
package rpctest

import (
	"net"
	"sync"
	"testing"
)

// Proxy passes TCP connections on, until it is told not to.
type Proxy struct {
	l  net.Listener
	to func() string
	wg sync.WaitGroup

	mu     sync.Mutex
	closed bool
	conns  map[net.Conn]struct{}
	hold   Filter        // nil while all bytes pass
	change chan struct{} // closed when hold changes
}

// Filter reports whether a proxy holds back bytes of the connection that it has accepted as client.
// reply is true for the bytes that travel towards the client.
type Filter func(client net.Conn, reply bool) bool

// NewProxy returns a proxy on 127.0.0.1 that connects to the address which to returns then.
// It ends with the test.
func NewProxy(t testing.TB, to func() string) *Proxy {
	t.Helper()
	return NewProxyAt(t, "127.0.0.1:0", to)
}

// NewProxyAt is NewProxy on a given address.
func NewProxyAt(t testing.TB, address string, to func() string) *Proxy {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	p := &Proxy{l: l, to: to, conns: map[net.Conn]struct{}{}, change: make(chan struct{})}
	p.wg.Go(p.run)
	t.Cleanup(p.close)
	return p
}

// Addr returns the address of the proxy.
func (p *Proxy) Addr() string { return p.l.Addr().String() }

// Break closes all connections; new ones are passed on.
func (p *Proxy) Break() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.conns {
		_ = c.Close()
	}
}

// Cut holds back all bytes, of new connections too, and tells nobody.
func (p *Proxy) Cut() { p.Hold(func(net.Conn, bool) bool { return true }) }

// Heal lets the bytes pass again, those held back first.
func (p *Proxy) Heal() { p.Hold(nil) }

// Hold is Cut for only the bytes that f selects. It replaces the previous filter.
func (p *Proxy) Hold(f Filter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.change)
	p.hold, p.change = f, make(chan struct{})
}

func (p *Proxy) run() {
	for {
		in, err := p.l.Accept()
		if err != nil {
			return
		}
		if !p.add(in) {
			continue
		}
		p.wg.Go(func() {
			defer p.remove(in)
			p.wait(in, false)
			out, err := net.Dial("tcp", p.to())
			if err != nil || !p.add(out) {
				return
			}
			defer p.remove(out)
			back := make(chan struct{})
			go func() {
				defer close(back)
				p.copy(in, out, func() { p.wait(in, true) })
			}()
			p.copy(out, in, func() { p.wait(in, false) })
			<-back
		})
	}
}

// copy passes bytes on until one side ends, and then ends both.
func (p *Proxy) copy(to, from net.Conn, wait func()) {
	defer to.Close()
	defer from.Close()
	b := make([]byte, 32<<10)
	for {
		n, err := from.Read(b)
		wait()
		if n > 0 {
			if _, err := to.Write(b[:n]); err != nil {
				return
			}
		}
		if err != nil {
			return
		}
	}
}

// wait returns when the filter lets bytes of a connection pass in the given direction.
func (p *Proxy) wait(client net.Conn, reply bool) {
	for {
		p.mu.Lock()
		hold, change := p.hold, p.change
		p.mu.Unlock()
		if hold == nil || !hold(client, reply) {
			return
		}
		<-change
	}
}

// add makes c end with the proxy; after that it closes c.
func (p *Proxy) add(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		_ = c.Close()
		return false
	}
	p.conns[c] = struct{}{}
	return true
}

func (p *Proxy) remove(c net.Conn) {
	_ = c.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.conns, c)
}

func (p *Proxy) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	_ = p.l.Close()
	p.Break()
	p.Heal()
	p.wg.Wait()
}
