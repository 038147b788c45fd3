package etcd

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"log"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/meta/etcd/etcdserver"
)

// testMember is a node of a test that shares the store. Its port stays open while it is down, so that
// nobody else takes the address.
type testMember struct {
	t    *testing.T
	opts Options
	peer Peer
	*Store

	mu sync.Mutex
	// deafTo is the ID of a member whose requests are dropped, and conns has the connections by the
	// ID of the member that opened them.
	deafTo string
	conns  map[string][]net.Conn
	// frozen holds the addresses from which this node's client receives nothing.
	frozen sync.Map
	known  []Member // as OnMembers has last reported them
}

type connKey struct{}

// clientPath is where a test's Dial switches a connection over to the client API.
const clientPath = "/client"

// newMember serves the port of a node whose certificate is in the directory ca.
func newMember(t *testing.T, name, ca string) *testMember {
	cert := filepath.Join(ca, "node.pem")
	m := &testMember{t: t, conns: map[string][]net.Conn{}}
	m.opts = Options{Program: etcdserver.Program{}, Dir: filepath.Join(t.TempDir(), "etcd"), NodeName: name, NoSync: true, RetryFor: time.Minute}
	m.opts.OnFatal = func(err error) { t.Errorf("%s: %v", name, err) }
	pair, err := tls.LoadX509KeyPair(cert, cert)
	require.NoError(t, err)
	trusted := x509.NewCertPool()
	pemCA, err := os.ReadFile(filepath.Join(ca, "ca.pem"))
	require.NoError(t, err)
	require.True(t, trusted.AppendCertsFromPEM(pemCA))
	config := &tls.Config{
		Certificates: []tls.Certificate{pair}, RootCAs: trusted, ServerName: "fasti", ClientCAs: trusted, ClientAuth: tls.RequireAndVerifyClientCert,
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", config)
	require.NoError(t, err)
	m.peer = Peer{
		Address: l.Addr().String(), Handler: new(Handler), CA: filepath.Join(ca, "ca.pem"), Cert: cert, Key: cert, ServerName: "fasti",
		Dial: func(ctx context.Context, address string) (net.Conn, error) { return m.dial(ctx, config, address) },
		OnMembers: func(members []Member) {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.known = members
		},
	}
	server := &http.Server{
		Handler: m, ErrorLog: log.New(testWriter{}, "", 0),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) },
	}
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	t.Cleanup(func() {
		if m.Store != nil {
			require.NoError(t, m.Close())
		}
		require.NoError(t, server.Close())
		require.ErrorIs(t, <-served, http.ErrServerClosed)
	})
	return m
}

func (m *testMember) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == clientPath {
		c, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		if _, err := c.Write([]byte{0}); err != nil || !m.peer.Handler.ServeClient(c) {
			_ = c.Close()
		}
		return
	}
	from := r.Header.Get("X-Server-From")
	conn, _ := r.Context().Value(connKey{}).(net.Conn)
	m.mu.Lock()
	deaf := from != "" && from == m.deafTo
	m.conns[from] = append(m.conns[from], conn)
	m.mu.Unlock()
	if deaf {
		panic(http.ErrAbortHandler)
	}
	m.peer.Handler.ServeHTTP(w, r)
}

func (m *testMember) dial(ctx context.Context, config *tls.Config, address string) (net.Conn, error) {
	c, err := (&tls.Dialer{Config: config}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if _, err = fmt.Fprintf(c, "GET %s HTTP/1.1\r\nHost: fasti\r\n\r\n", clientPath); err == nil {
		_, err = c.Read(make([]byte, 1))
	}
	if err != nil {
		_ = c.Close()
		return nil, err
	}
	return freezable{c, func() bool { _, is := m.frozen.Load(address); return is }}, nil
}

// freezable is a connection that receives nothing while its other end counts as frozen.
type freezable struct {
	net.Conn
	frozen func() bool
}

func (c freezable) Read(p []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(p); err != nil || !c.frozen() {
			return n, err
		}
	}
}

// ignore cuts the link from another member to m, both for Raft and for m's client.
func (m *testMember) ignore(other *testMember) {
	m.frozen.Store(other.peer.Address, true)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.deafTo = fmt.Sprintf("%x", other.local.Load().id())
	for _, c := range m.conns[m.deafTo] {
		_ = c.Close()
	}
}

type testWriter struct{}

func (testWriter) Write(p []byte) (int, error) { return len(p), nil }

// makeCA writes ca.pem and node.pem into a directory.
func makeCA(t *testing.T) string {
	dir := t.TempDir()
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "test"}, DNSNames: []string{"fasti"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
		KeyUsage:    x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	der, err := x509.CreateCertificate(nil, template, template, public, private)
	require.NoError(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	require.NoError(t, err)
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	require.NoError(t, os.WriteFile(filepath.Join(dir, "ca.pem"), ca, 0o600))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "node.pem"), append(ca, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...), 0o600))
	return dir
}

// found creates a store and shares it.
func (m *testMember) found() {
	m.t.Helper()
	var err error
	m.Store, err = Open(m.t.Context(), m.opts)
	require.NoError(m.t, err)
	require.NoError(m.t, m.Share(m.t.Context(), m.peer))
}

// start opens the store of a node that looks for members at the seeds.
func (m *testMember) start(seeds ...*testMember) {
	m.t.Helper()
	o, p := m.opts, m.peer
	for _, s := range seeds {
		p.Seeds = append(p.Seeds, s.peer.Address)
	}
	o.Peer = &p
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	s, err := Open(ctx, o)
	require.NoError(m.t, err)
	m.Store = s
}

// join makes a new node a learner.
func (m *testMember) join(seed *testMember) {
	m.t.Helper()
	m.start(seed)
	require.False(m.t, m.IsMember())
	eventually(m.t, "joined", func() bool { return m.Join(m.t.Context()) == nil })
}

// promote gives a learner its vote.
func (m *testMember) promote(learner *testMember) {
	m.t.Helper()
	eventually(m.t, "promoted", func() bool {
		_ = m.Promote(m.t.Context(), learner.local.Load().id())
		members, err := m.Members(m.t.Context())
		return err == nil && slices.ContainsFunc(members, func(x Member) bool { return x.Name == learner.opts.NodeName && !x.Learner })
	})
}

func (m *testMember) stop() {
	m.t.Helper()
	require.NoError(m.t, m.Close())
	m.Store = nil
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	require.Eventually(t, holds, time.Minute, 20*time.Millisecond, what)
}

// leaderFirst moves the member that leads to the front.
func leaderFirst(t *testing.T, all []*testMember) {
	eventually(t, "a leader", func() bool {
		for i, m := range all {
			if m.local.Load().server.IsLeader() {
				all[0], all[i] = all[i], all[0]
				return true
			}
		}
		return false
	})
}

// put writes a key, however often that takes.
func (m *testMember) put(key string) int64 {
	m.t.Helper()
	var rev int64
	err := m.Retry(m.t.Context(), func(ctx context.Context) error {
		res, err := m.Txn(ctx, Txn{Then: []Op{Put(key, []byte(key))}})
		rev = res.Rev
		return err
	})
	require.NoError(m.t, err)
	return rev
}

// TestMembers makes a store that was alone one of three: mirrors of before go on, every member
// reads and writes, and when the one that leads is gone, the others go on until a second goes.
func TestMembers(t *testing.T) {
	gotest.Slow(t)
	t.Parallel()
	ca := makeCA(t)
	a, b, c := newMember(t, "node", ca), newMember(t, "node2", ca), newMember(t, "node3", ca)
	var err error
	a.Store, err = Open(t.Context(), a.opts)
	require.NoError(t, err)
	a.put("/k/0")
	first, err := NewMirror(t.Context(), a.Store, counting("/k/"))
	require.NoError(t, err)
	require.NoError(t, a.Share(t.Context(), a.peer))
	require.NoError(t, a.Share(t.Context(), a.peer), "a second time")

	for i, m := range []*testMember{b, c} {
		m.join(a)
		require.NoError(t, m.Join(t.Context()), "a second time")
		m.put(fmt.Sprint("/k/", i+1)) // a learner's write
	}
	members, err := b.Members(t.Context())
	require.NoError(t, err)
	require.Len(t, members, 3)
	for _, m := range members {
		require.Equal(t, m.Address != a.peer.Address, m.Learner)
	}
	c.promote(b)
	c.promote(c)

	for i, m := range []*testMember{a, b, c} {
		mirror, err := NewMirror(t.Context(), m.Store, counting("/k/"))
		require.NoError(t, err)
		rev := c.put(fmt.Sprint("/k/", 3+i))
		v, err := mirror.Wait(t.Context(), rev)
		require.NoError(t, err)
		require.Len(t, v.values, 4+i)
		v, err = first.Wait(t.Context(), rev)
		require.NoError(t, err)
		require.Len(t, v.values, 4+i, "the mirror of before")
		mirror.Close()
	}
	first.Close()

	// The claim of a manager binds all members, wherever it was made.
	_, err = a.Claim(t.Context(), Manager{Node: 1, Epoch: 1})
	require.NoError(t, err)
	_, err = b.Claim(t.Context(), Manager{Node: 2, Epoch: 5})
	require.NoError(t, err)
	err = a.Retry(t.Context(), func(ctx context.Context) error { // an election can leave a request unanswered
		_, err := a.Txn(ctx, Txn{Then: []Op{Put("/x", nil)}, Fenced: true})
		return err
	})
	require.ErrorIs(t, err, ErrNotManager)
	_, err = a.Claim(t.Context(), Manager{Node: 1, Epoch: 4})
	require.ErrorIs(t, err, ErrNotManager)

	// Whoever leads is lost, comes back, and has what it missed.
	all := []*testMember{a, b, c}
	leaderFirst(t, all)
	all[0].stop()
	rev := all[1].put("/k/lost")
	all[0].start()
	mirror, err := NewMirror(t.Context(), all[0].Store, counting("/k/"))
	require.NoError(t, err)
	v, err := mirror.Wait(t.Context(), rev)
	require.NoError(t, err)
	require.Contains(t, v.values, "/k/lost")
	mirror.Close()

	// Without a majority nothing is answered.
	all[0].stop()
	all[1].stop()
	_, err = all[2].Txn(t.Context(), Txn{Then: []Op{Put("/x", nil)}})
	require.ErrorIs(t, err, ErrUncertain)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	_, _, _, err = all[2].Get(ctx, "/k/lost")
	require.ErrorIs(t, err, context.DeadlineExceeded)
}
