package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/meta/schema"
)

// appendRecorder is a Transport that checks that each follower gets every entry once and in order.
type appendRecorder struct {
	Transport
	t              *testing.T
	last, messages map[uint64]uint64
}

func (r *appendRecorder) Send(_ schema.GroupID, m *Message) bool {
	to := m.GetTo()
	require.Equal(r.t, r.last[to], m.GetIndex())
	for _, e := range m.Entries {
		r.last[to]++
		require.Equal(r.t, r.last[to], e.GetIndex())
	}
	r.messages[to]++
	return true
}

func TestSlowerFollowerGetsBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sent := &appendRecorder{t: t, last: map[uint64]uint64{}, messages: map[uint64]uint64{}}
		h := &Host{opts: Options{Transport: sent}}
		g := &Group{h: h, log: &raftlog.Log{}}
		g.driver.init(g)
		g.driver.w = newWorker(h)
		g.voters.Store(&[]uint64{1, 2, 3})
		var last uint64
		propose := func(commits byte) {
			data := append(appendHeader(nil, cmdCommit, 1, 1), commits)
			for range commits {
				data = appendCommitItem(data, &commitItem{})
			}
			for _, to := range []uint64{2, 3} {
				g.driver.sendAppend(&pb.Message{Type: pb.MsgApp.Enum(), To: &to, Index: new(last), Entries: []*pb.Entry{{Index: new(last + 1), Data: data}}})
			}
			last++
		}
		acknowledge := func(from uint64) {
			require.Equal(t, last, sent.last[from], "the follower lacks the entry")
			g.driver.spare.received(&pb.Message{Type: pb.MsgAppResp.Enum(), From: &from, Index: new(last)}, g.Voters())
		}

		for range 2*raceEvery + 1 {
			propose(minDelayClients)
			acknowledge(2)
		}
		require.EqualValues(t, 3, sent.messages[3])
		acknowledge(3)

		// The faster follower stalls, so the other one takes its place.
		propose(minDelayClients)
		require.Equal(t, last-1, sent.last[3])
		time.Sleep(2 * maxSpareDelay)
		for _, call := range g.driver.in.take().calls {
			call()
		}
		acknowledge(3)
		propose(minDelayClients)
		require.Equal(t, last-1, sent.last[2])
		acknowledge(3)

		// Nothing waits if there are few clients, or if a commit needs two followers.
		propose(1)
		acknowledge(3)
		acknowledge(2)
		g.voters.Store(&[]uint64{1, 2, 3, 4, 5})
		propose(minDelayClients)
		acknowledge(2)
		acknowledge(3)
	})
}
