package etcd

import (
	"context"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// threeVoters returns a store with three voting members, the leader first.
func threeVoters(t *testing.T, ca string) []*testMember {
	all := []*testMember{newMember(t, "a", ca), newMember(t, "b", ca), newMember(t, "c", ca)}
	all[0].found()
	for _, m := range all[1:] {
		m.join(all[0])
	}
	for _, m := range all[1:] {
		all[0].promote(m)
	}
	for _, m := range all {
		m.put("/applied") // so that each knows all others
	}
	leaderFirst(t, all)
	return all
}

// watched is a node with a mirror that was opened before the trouble began.
type watched struct {
	*testMember
	sees func(rev int64, key string)
}

func watch(m *testMember) watched {
	mirror, err := NewMirror(m.t.Context(), m.Store, counting("/k/"))
	require.NoError(m.t, err)
	m.t.Cleanup(mirror.Close)
	return watched{m, func(rev int64, key string) {
		m.t.Helper()
		ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
		defer cancel()
		v, err := mirror.Wait(ctx, rev)
		require.NoError(m.t, err)
		require.Contains(m.t, v.values, key)
	}}
}

// works checks that the node's mirror shows the write of another node, and that it writes and reads.
func (w watched) works(other *testMember, key string) {
	w.t.Helper()
	w.sees(other.put(key+"/theirs"), key+"/theirs")
	w.sees(w.put(key), key)
	_, ok, _, err := w.Get(w.t.Context(), key)
	require.NoError(w.t, err)
	require.True(w.t, ok)
}

// A member whose link to the leader is cut goes on through the third member, and returns to its own
// when the link is back.
func TestCutFromLeader(t *testing.T) {
	gotest.Slow(t)
	t.Parallel()
	all := threeVoters(t, makeCA(t))
	leader, cut, third := all[0], watch(all[1]), all[2]
	leader.ignore(cut.testMember)
	cut.ignore(leader)
	cut.works(third, "/k/cut")

	for _, m := range all {
		m.mu.Lock()
		m.deafTo = ""
		m.mu.Unlock()
	}
	eventually(t, "back at its own member", func() bool { return cut.route.Load().address == "" })
	cut.works(third, "/k/healed")
}

// A node without a member learns all members from one, and leaves a member that freezes or stops.
func TestClient(t *testing.T) {
	t.Parallel()
	ca := makeCA(t)
	all := threeVoters(t, ca)
	m := newMember(t, "client", ca)
	m.start(all[1])
	require.NoDirExists(t, m.opts.Dir)
	client := watch(m)
	client.works(all[0], "/k/first")
	m.mu.Lock()
	require.Len(t, m.known, 3)
	m.mu.Unlock()

	_, err := client.Claim(t.Context(), Manager{Node: 4, Epoch: 1})
	require.NoError(t, err)
	_, err = all[0].Claim(t.Context(), Manager{Node: 1, Epoch: 2})
	require.NoError(t, err)
	err = client.Retry(t.Context(), func(ctx context.Context) error {
		_, err := client.Txn(ctx, Txn{Then: []Op{Put("/x", nil)}, Fenced: true})
		return err
	})
	require.ErrorIs(t, err, ErrNotManager)

	used := func() int {
		return slices.IndexFunc(all, func(m *testMember) bool { return m.peer.Address == client.route.Load().address })
	}
	frozen := all[used()]
	m.frozen.Store(frozen.peer.Address, true)
	client.works(frozen, "/k/frozen")
	all[used()].stop()
	client.works(frozen, "/k/stopped")
}

// A node keeps working while it turns from a member into a client and back. A member that has lost
// its files returns under a new ID.
func TestRemoveAndJoinAgain(t *testing.T) {
	gotest.Slow(t)
	t.Parallel()
	ca := makeCA(t)
	a, m := newMember(t, "a", ca), newMember(t, "b", ca)
	a.found()
	m.join(a)
	b := watch(m)
	b.works(a, "/k/member")
	require.NoError(t, a.Remove(t.Context(), b.local.Load().id()))
	eventually(t, "a client", func() bool { return !b.IsMember() })
	b.works(a, "/k/client")
	eventually(t, "joined", func() bool { return b.Join(t.Context()) == nil })
	b.works(a, "/k/again")

	// The member is removed while its node is down.
	id := b.local.Load().id()
	b.stop()
	require.NoError(t, a.Remove(t.Context(), id))
	b.start(a)
	require.False(t, b.IsMember())
	require.NoDirExists(t, b.opts.Dir)

	eventually(t, "joined", func() bool { return b.Join(t.Context()) == nil })
	<-b.local.Load().server.Ready()
	id = b.local.Load().id()
	b.stop()
	require.NoError(t, os.RemoveAll(b.opts.Dir))
	b.join(a)
	require.NotEqual(t, id, b.local.Load().id())
	members, err := a.Members(t.Context())
	require.NoError(t, err)
	require.Len(t, members, 2)
}
