package route

import (
	"context"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/store"
	"github.com/dejaq/fasti/meta/schema"
)

const methodEcho, methodOtherEcho = "test.echo", "test.other-echo"

// leaders is a network whose nodes 2 and 3 lead the groups 1 to 3 and 4 to 6. The caller's node has no replica.
type leaders struct {
	wire.Network
	groups []*Group
	// serve, unless nil, runs before a leader answers with the group's id.
	serve func(ctx context.Context, id schema.GroupID) error

	mu     sync.Mutex
	leader map[schema.GroupID]leadership
	sent   map[string]int
}

func newLeaders(t *testing.T, mayBundle bool) *leaders {
	closeLater := func(c io.Closer) { t.Cleanup(func() { require.NoError(t, c.Close()) }) }
	log, err := raftlog.OpenStore(raftlog.Options{Dir: "log", FS: store.MemFS()})
	require.NoError(t, err)
	closeLater(log)
	data, err := store.Open(store.Options{Dir: "data", FS: store.MemFS()})
	require.NoError(t, err)
	closeLater(data)
	host, err := replica.Open(replica.Options{Log: log, Data: data, Node: 1, Epoch: 1})
	require.NoError(t, err)
	closeLater(host)

	l := &leaders{leader: map[schema.GroupID]leadership{}, sent: map[string]int{}}
	muxes := map[schema.NodeID]*wire.Mux{2: l.newNode(2), 3: l.newNode(3)}
	l.Network = wire.Loopback(func(node schema.NodeID) *wire.Mux { return muxes[node] })
	router := New(Options{
		Host: host, Self: 1, Network: l, MayBundle: func() bool { return mayBundle },
		Replicas: func(schema.GroupID) []schema.NodeID { return []schema.NodeID{2, 3} },
	})
	l.groups = router.Groups([]schema.GroupID{1, 2, 3, 4, 5, 6})
	for i, g := range l.groups {
		first := leadership{schema.NodeID(2 + i/3), 1}
		l.leader[g.id] = first
		g.hint.Store(&first)
	}
	return l
}

func (l *leaders) newNode(self schema.NodeID) *wire.Mux {
	mux := new(wire.Mux)
	echo := func(ctx context.Context, request []byte) ([]byte, error) {
		id, _ := ReadTarget(wire.NewReader(request))
		if l.leaderOf(id).node != self {
			return nil, Errors().Encode(replica.ErrNotLeader)
		}
		var err error
		if l.serve != nil {
			err = l.serve(ctx, id)
		}
		return []byte{byte(id)}, Errors().Encode(err)
	}
	mux.Handle(methodEcho, echo)
	mux.Handle(methodEcho+BundleSuffix, serveBundle(echo))
	var router Router
	router.handlers.Store(methodEcho, wire.Handler(echo))
	router.handlers.Store(methodOtherEcho, wire.Handler(echo))
	mux.Handle(methodMixed+BundleSuffix, serveBundle(router.serveNamed))
	mux.Handle(methodLeader, func(_ context.Context, request []byte) ([]byte, error) {
		var w wire.Writer
		current := l.leaderOf(ReadGroupID(wire.NewReader(request)))
		w.Uint(uint64(current.node))
		w.Uint(current.term)
		return w.B, nil
	})
	return mux
}

func (l *leaders) leaderOf(id schema.GroupID) leadership {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.leader[id]
}

func (l *leaders) elect(id schema.GroupID, node schema.NodeID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.leader[id] = leadership{node, l.leader[id].term + 1}
}

// Call implements wire.Network. It counts the requests other than those that look for a leader.
func (l *leaders) Call(ctx context.Context, node schema.NodeID, method string, request []byte) ([]byte, error) {
	if method != methodLeader {
		l.mu.Lock()
		l.sent[method]++
		l.mu.Unlock()
	}
	return l.Network.Call(ctx, node, method, request)
}

// echo calls a group, and fails if the answer is another group's.
func (l *leaders) echo(ctx context.Context, i int, m Method, padding int) error {
	return l.groups[i].Call(ctx, m, func(w *wire.Writer) { w.Raw(make([]byte, padding)) }, func(r *wire.Reader) {
		if ReadGroupID(r) != l.groups[i].id {
			r.Fail("the answer of another group")
		}
	})
}

func (l *leaders) echoAll(ctx context.Context, m Method) []error {
	return ForAll(ctx, l.groups, func(ctx context.Context, i int) error { return l.echo(ctx, i, m, 0) })
}

func (l *leaders) requireSent(t *testing.T, bundles, singles int) {
	t.Helper()
	require.Equal(t, [2]int{bundles, singles}, [2]int{l.sent[methodEcho+BundleSuffix], l.sent[methodEcho]}, "bundles and single calls")
}

// A step over six groups on two nodes takes two requests, and each call keeps its own outcome.
func TestBundles(t *testing.T) {
	none := make([]error, 6)
	for name, test := range map[string]func(*testing.T, *leaders){
		"all succeed": func(t *testing.T, l *leaders) {
			began := time.Now()
			require.Equal(t, none, l.echoAll(t.Context(), once(methodEcho)))
			require.Zero(t, time.Since(began))
			l.requireSent(t, 2, 0)
		},
		"one group refuses": func(t *testing.T, l *leaders) {
			l.serve = func(_ context.Context, id schema.GroupID) error {
				return map[schema.GroupID]error{2: replica.ErrLocked}[id]
			}
			errs := l.echoAll(t.Context(), once(methodEcho))
			require.ErrorIs(t, errs[1], replica.ErrLocked)
			errs[1] = nil
			require.Equal(t, none, errs)
			l.requireSent(t, 2, 0)
		},
		"one leader has changed": func(t *testing.T, l *leaders) {
			l.elect(2, 3)
			require.Equal(t, none, l.echoAll(t.Context(), once(methodEcho)))
			l.requireSent(t, 2, 1)
		},
		"a node freezes, and loses its groups": func(t *testing.T, l *leaders) {
			l.serve = func(ctx context.Context, id schema.GroupID) error {
				if l.leaderOf(id).node == 2 {
					l.elect(id, 3)
					<-ctx.Done()
				}
				return ctx.Err()
			}
			require.Equal(t, none, l.echoAll(t.Context(), repeatable(methodEcho)))
			l.requireSent(t, 2, 3)
		},
		"the outcome of a cancelled bundle is unknown": func(t *testing.T, l *leaders) {
			l.serve = func(ctx context.Context, _ schema.GroupID) error {
				<-ctx.Done()
				return replica.ErrLocked
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			for _, err := range l.echoAll(ctx, once(methodEcho)) {
				require.ErrorIs(t, err, replica.ErrUnknown)
			}
			l.requireSent(t, 2, 0)
		},
		"absent and large calls delay nobody": func(t *testing.T, l *leaders) {
			began := time.Now()
			require.NoError(t, ForEach(t.Context(), l.groups, func(ctx context.Context, i int) error {
				if i == 0 {
					return nil
				}
				return l.echo(ctx, i, once(methodEcho), i/5*maxBundledBytes)
			}))
			require.Zero(t, time.Since(began))
			l.requireSent(t, 2, 1)
		},
		"a call may wait for the others": func(t *testing.T, l *leaders) {
			answered := make(chan struct{})
			require.NoError(t, ForEach(t.Context(), l.groups, func(ctx context.Context, i int) error {
				switch i {
				case 0:
					<-answered
				case 1:
					defer close(answered)
				}
				return l.echo(ctx, i, once(methodEcho), 0)
			}))
			l.requireSent(t, 2, 1)
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { test(t, newLeaders(t, true)) }) })
	}
}

// Calls of different methods share a bundle too.
func TestMixedBundles(t *testing.T) {
	l := newLeaders(t, true)
	require.NoError(t, ForEach(t.Context(), l.groups, func(ctx context.Context, i int) error {
		if i == 1 {
			return l.echo(ctx, i, once(methodOtherEcho), 0)
		}
		return l.echo(ctx, i, once(methodEcho), 0)
	}))
	require.Equal(t, map[string]int{methodMixed + BundleSuffix: 1, methodEcho + BundleSuffix: 1}, l.sent)
}

// Beside an earlier release, each call travels alone.
func TestNoBundlesBelowTheirLevel(t *testing.T) {
	l := newLeaders(t, false)
	require.Equal(t, make([]error, 6), l.echoAll(t.Context(), once(methodEcho)))
	l.requireSent(t, 0, 6)
}

// No message makes either end of a bundle panic, and the answer to a valid one has a result for each call.
func FuzzBundle(f *testing.F) {
	f.Add([]byte{2, 1, 'a', 0})
	f.Add(writeResults([]callResult{{response: []byte("a")}, {err: Errors().Encode(replica.ErrLocked)}}))
	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = readResults(b, 2)
		response, err := serveBundle(func(_ context.Context, request []byte) ([]byte, error) { return request, nil })(t.Context(), b)
		if err == nil {
			_, err = readResults(response, wire.NewReader(b).Len())
			require.NoError(t, err)
		}
	})
}
