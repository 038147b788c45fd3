package notify

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// testCluster is three hubs in simulated time. Node 1 is the first manager.
type testCluster struct {
	resign      [4]func() // stops a node's broker
	t           *testing.T
	hubs        [4]*Hub // by node ID
	muxes       [4]wire.Mux
	manager     atomic.Uint32
	dead        atomic.Uint32 // a node whose coordinator has died
	calls       atomic.Int32
	unreachable atomic.Bool
	holdsLevel  atomic.Bool
}

func withCluster(t *testing.T, f func(*testing.T, *testCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &testCluster{t: t}
		network := wire.Loopback(func(node schema.NodeID) *wire.Mux {
			if c.calls.Add(1); c.unreachable.Load() {
				return nil
			}
			return &c.muxes[node]
		})
		for node := schema.NodeID(1); node <= 3; node++ {
			c.hubs[node] = NewHub(Options{
				Self: node, Network: network, Mux: &c.muxes[node],
				Manager: func(context.Context, bool) (schema.NodeID, error) { return schema.NodeID(c.manager.Load()), nil },
				Confirm: func(context.Context, uint64) error {
					if c.manager.Load() != uint32(node) {
						return errors.New("deposed")
					}
					return nil
				},
				SharesTurns: func() bool { return !c.holdsLevel.Load() },
				Dead:        func(node schema.NodeID, _ uint64) bool { return c.dead.Load() == uint32(node) },
			})
			t.Cleanup(c.hubs[node].Close)
		}
		c.elect(1)
		settle()
		f(t, c)
	})
}

// elect starts a broker on a node. Earlier brokers keep running, as on a manager that is cut off.
func (c *testCluster) elect(node schema.NodeID) {
	c.manager.Store(uint32(node))
	c.resign[node] = sync.OnceFunc(c.hubs[node].Manage(1))
	c.t.Cleanup(c.resign[node])
}

func settle() {
	time.Sleep(time.Second)
	synctest.Wait()
}

type testSession struct {
	*Session
	t            *testing.T
	disconnected atomic.Bool
}

func (c *testCluster) session(node schema.NodeID, channels ...string) *testSession {
	s := &testSession{t: c.t}
	s.Session = c.hubs[node].NewSession(7, 1, Client{Wake: func() {}, Disconnect: func(string) { s.disconnected.Store(true) }})
	for _, channel := range channels {
		require.NoError(c.t, s.Listen(channel))
	}
	require.NoError(c.t, s.Commit(c.t.Context(), succeed))
	return s
}

func succeed() (bool, error) { return false, nil }

func (s *testSession) send(channel, payload string) {
	require.NoError(s.t, s.Notify(channel, payload))
	require.NoError(s.t, s.Commit(s.t.Context(), succeed))
}

func (s *testSession) payloads() (all []string) {
	require.NoError(s.t, s.Deliver(func(n Notification) error {
		all = append(all, n.Payload)
		return nil
	}))
	return all
}

func TestAllListenersSeeOneOrder(t *testing.T) {
	withCluster(t, func(t *testing.T, c *testCluster) {
		listeners := []*testSession{c.session(1, "a"), c.session(2, "a"), c.session(3, "a", "b")}
		other := c.session(2, "b")
		for node := schema.NodeID(1); node <= 3; node++ {
			go func() {
				for i := range 50 {
					_ = c.hubs[node].Publish(Notification{Channel: "a", Payload: strconv.Itoa(100*int(node) + i)})
				}
			}()
		}
		settle()
		first := listeners[0].payloads()
		require.Len(t, first, 150)
		require.Equal(t, first, listeners[1].payloads())
		require.Equal(t, first, listeners[2].payloads())
		require.Empty(t, other.payloads())

		other.send("b", "own")
		require.Equal(t, []string{"own"}, other.payloads(), "it is there when the commit returns")
	})
}

func TestManagerMakesNoCalls(t *testing.T) {
	withCluster(t, func(t *testing.T, c *testCluster) {
		before := c.calls.Load()
		s := c.session(1, "a")
		s.send("a", "x")
		require.Equal(t, []string{"x"}, s.payloads())
		require.Equal(t, before, c.calls.Load())
	})
}

func TestWatch(t *testing.T) {
	withCluster(t, func(t *testing.T, c *testCluster) {
		first := c.session(2, "a")
		events := make(chan string, 10)
		defer c.hubs[3].Watch(func(channel string, listened bool) { events <- channel + " " + strconv.FormatBool(listened) })()
		expect := func(want ...string) {
			t.Helper()
			settle()
			var got []string
			for len(events) > 0 {
				got = append(got, <-events)
			}
			require.Equal(t, want, got)
		}
		expect("a true")
		second := c.session(2, "a")
		expect("a true")
		first.Close()
		expect()
		second.Close()
		expect("a false")
		require.False(t, c.hubs[1].Listened("a"))
	})
}

func TestPossibleLossDisconnects(t *testing.T) {
	for name, test := range map[string]struct {
		fault       func(c *testCluster, sender *testSession)
		disconnects bool
	}{
		"the sender's node ends":        {func(c *testCluster, _ *testSession) { c.hubs[3].Close() }, true},
		"the sender's coordinator dies": {func(c *testCluster, _ *testSession) { c.dead.Store(3) }, true},
		"the sender retires first": {func(c *testCluster, _ *testSession) {
			c.hubs[3].Retire(c.t.Context())
			c.dead.Store(3)
			c.hubs[3].Close()
		}, false},
		"a commit is ambiguous": {func(c *testCluster, s *testSession) {
			require.NoError(c.t, s.Notify("a", ""))
			require.Error(c.t, s.Commit(c.t.Context(), func() (bool, error) { return true, errors.New("unknown") }))
		}, true},
		"a commit fails": {func(c *testCluster, s *testSession) {
			require.NoError(c.t, s.Notify("a", ""))
			require.Error(c.t, s.Commit(c.t.Context(), func() (bool, error) { return false, errors.New("conflict") }))
		}, false},
		"Publish gives up": {func(c *testCluster, _ *testSession) {
			c.hubs[3].Retire(c.t.Context())
			c.unreachable.Store(true)
			require.ErrorIs(c.t, c.hubs[3].Publish(Notification{Channel: "a"}), ErrUnavailable)
			c.unreachable.Store(false)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(t *testing.T, c *testCluster) {
				listeners, sender := []*testSession{c.session(1, "a"), c.session(2, "a")}, c.session(3)
				sender.send("other", "")
				test.fault(c, sender)
				settle()
				for _, l := range listeners {
					require.Equal(t, test.disconnects, l.disconnected.Load())
					require.Empty(t, l.payloads())
				}
			})
		})
	}
}

func TestDeposedManagerPassesNothingOn(t *testing.T) {
	withCluster(t, func(t *testing.T, c *testCluster) {
		old, sender := c.session(3, "a"), c.session(3)
		require.NoError(t, sender.Notify("a", "x"))
		var listener *testSession
		require.NoError(t, sender.Commit(t.Context(), func() (bool, error) {
			// Node 2 attaches to its own broker. Node 3 has not noticed the change yet.
			c.elect(2)
			synctest.Wait()
			listener = c.session(2, "a")
			return false, nil
		}))
		settle()
		require.True(t, old.disconnected.Load())
		require.False(t, listener.disconnected.Load())
		require.Equal(t, []string{"x"}, listener.payloads())
	})
}

// The manager's own sessions publish before its term is confirmed, so its successor's listeners must hear of a failure.
func TestDeposedManagerReportsItsOwnLoss(t *testing.T) {
	withCluster(t, func(t *testing.T, c *testCluster) {
		sender := c.session(1)
		require.NoError(t, sender.Notify("a", "x"))
		var listener *testSession
		require.NoError(t, sender.Commit(t.Context(), func() (bool, error) {
			c.elect(2)
			synctest.Wait()
			listener = c.session(2, "a")
			return false, nil
		}))
		c.resign[1]()
		settle()
		require.True(t, listener.disconnected.Load())
	})
}

// A new listener does not hear a notification that was still on its way to another listener of its node.
func TestNothingFromBeforeListen(t *testing.T) {
	withCluster(t, func(t *testing.T, c *testCluster) {
		sender := c.session(1)
		c.session(2, "a")
		for range 200 {
			sender.send("a", "before")
			late := c.session(2, "a")
			synctest.Wait()
			require.NoError(t, late.Deliver(func(n Notification) error { return errors.New(n.Payload) }))
			late.Close()
		}
	})
}

func TestFailedCommitUndoesListen(t *testing.T) {
	withCluster(t, func(t *testing.T, c *testCluster) {
		s := c.session(2, "a")
		require.NoError(t, errors.Join(s.Unlisten("a"), s.Listen("b")))
		require.Error(t, s.Commit(t.Context(), func() (bool, error) { return false, errors.New("conflict") }))
		settle()
		require.Equal(t, []string{"a"}, s.Channels())
		require.True(t, c.hubs[1].Listened("a"))
		require.False(t, c.hubs[1].Listened("b"))
	})
}

func TestFullQueueDisconnectsTheSlowest(t *testing.T) {
	withCluster(t, func(t *testing.T, c *testCluster) {
		slow, fast := c.session(1, "a"), c.session(1, "a")
		n := Notification{Channel: "a", Payload: strings.Repeat("x", MaxPayload)}
		for i := range maxQueueBytes / MaxPayload {
			require.NoError(t, c.hubs[1].Publish(n))
			require.Len(t, fast.payloads(), 1)
			if i == maxQueueBytes/MaxPayload/2 {
				require.InDelta(t, 0.5, c.hubs[1].QueueUsage(), 0.02)
			}
		}
		require.True(t, slow.disconnected.Load())
		require.False(t, fast.disconnected.Load())
		require.Zero(t, c.hubs[1].QueueUsage())
	})
}

func TestLaggingNodeIsDropped(t *testing.T) {
	b := &broker{links: map[schema.NodeID]*link{}, listening: map[string]int{}}
	ended := false
	l := &link{node: 2, end: func() { ended = true }}
	require.NoError(t, b.attach(l))
	b.listen(l, []string{"a"})
	notifications := []Notification{{Channel: "a", Payload: strings.Repeat("x", MaxPayload)}}
	for range maxLinkBytes / MaxPayload {
		b.publish(notifications)
	}
	require.True(t, ended)
	require.Empty(t, l.queue)
	require.Empty(t, b.listening)
}

func TestSessionLimits(t *testing.T) {
	withCluster(t, func(t *testing.T, c *testCluster) {
		s := c.session(1)
		var err error
		for i := 0; err == nil && i < maxTransactionBytes/7000; i++ {
			err = s.Notify(strconv.Itoa(i), strings.Repeat("x", 7000))
		}
		require.Equal(t, sqlerr.ProgramLimitExceeded, sqlerr.Code(err))
		s.RollbackTo(Mark{})

		for i := range maxChannels + 1 {
			require.NoError(t, s.Listen(strconv.Itoa(i)))
		}
		require.Equal(t, sqlerr.ProgramLimitExceeded, sqlerr.Code(s.Commit(t.Context(), succeed)))
		require.Empty(t, s.Channels())
	})
}

// A listener whose channels all catch up outlives a manager and a lost notification, and its publisher
// is asked to catch up each time. It is disconnected only when its node stays without a manager.
func TestKeptListeners(t *testing.T) {
	withCluster(t, func(t *testing.T, c *testCluster) {
		c.hubs[2].KeepListeners(func(channel string) bool { return channel == "due" })
		kept, mixed := c.session(2, "due"), c.session(2, "due", "plain")
		defer c.hubs[3].Watch(func(channel string, listened bool) {
			if listened {
				_ = c.hubs[3].Publish(Notification{Channel: channel, Payload: "missed"})
			}
		})()
		for _, interrupt := range []func(){func() {}, func() { c.elect(3) }, c.hubs[3].reportLoss} {
			interrupt()
			time.Sleep(2 * retryFor)
			require.False(t, kept.disconnected.Load())
			require.Contains(t, kept.payloads(), "missed")
		}
		require.True(t, mixed.disconnected.Load())

		c.unreachable.Store(true)
		c.manager.Store(1)
		time.Sleep(2 * retryFor)
		require.True(t, kept.disconnected.Load())
	})
}

// A commit that has released its locks, and is slow to return, is still heard before a later one. A commit that
// fails or takes long holds nobody up for ever.
func TestCommitsAreHeardInOrder(t *testing.T) {
	for last := schema.NodeID(1); last <= 3; last++ {
		checkOrderOfCommits(t, last, false)
	}
	checkOrderOfCommits(t, 2, true)
}

// checkOrderOfCommits makes the slow commits on node 2, and the last one on a given node.
func checkOrderOfCommits(t *testing.T, last schema.NodeID, holdsLevel bool) {
	withCluster(t, func(t *testing.T, c *testCluster) {
		c.holdsLevel.Store(holdsLevel)
		listener := c.session(1, "a")
		commitSlowly := func(payload string, d time.Duration, failure error) {
			s := c.session(2)
			require.NoError(t, s.Notify("a", payload))
			go func() {
				_ = s.Commit(t.Context(), func() (bool, error) { time.Sleep(d); return false, failure })
			}()
			synctest.Wait()
		}
		commitSlowly("large", time.Minute, nil)
		commitSlowly("first", turnPatience/2, nil)
		commitSlowly("failed", turnPatience/4, errors.New("conflict"))
		c.session(last).send("a", "second")
		settle()
		require.Equal(t, []string{"first", "second"}, listener.payloads())
		time.Sleep(time.Minute)
		require.Equal(t, []string{"large"}, listener.payloads())
	})
}

// The turn of a node that has died in a commit delays no later commit.
func TestTurnOfDeadNodeEnds(t *testing.T) {
	withCluster(t, func(t *testing.T, c *testCluster) {
		_, err := c.hubs[2].takeTurn(t.Context(), 1)
		require.NoError(t, err)
		c.dead.Store(2)
		settle()
		began := time.Now()
		c.session(3).send("a", "later")
		require.Zero(t, time.Since(began))
	})
}

// Nothing repeats a session's notification, so a listener that has heard one cannot catch up.
func TestListenerOfSessionsIsNotKept(t *testing.T) {
	withCluster(t, func(t *testing.T, c *testCluster) {
		c.hubs[2].KeepListeners(func(string) bool { return true })
		listener := c.session(2, "due")
		c.session(1).send("due", "own")
		settle()
		c.elect(3)
		settle()
		require.True(t, listener.disconnected.Load())
	})
}
