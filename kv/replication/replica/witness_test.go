package replica

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/kv/replication/raftlog"
	"github.com/dejaq/fasti/meta/schema"
)

// askerFunc is a Transport of which only AskWitness may be used.
type askerFunc struct {
	Transport
	ask func(follower uint64) (Witness, bool)
}

func (a askerFunc) AskWitness(_ context.Context, _ schema.GroupID, follower uint64) (Witness, bool) {
	return a.ask(follower)
}

// One follower confirms a leader only if it is a voter in the leader's term, and the two are a majority.
func TestAskWitness(t *testing.T) {
	const self, term = 1, 7
	var answer func(follower uint64) (Witness, bool)
	newLeader := func(voters ...uint64) *leader {
		asker := askerFunc{ask: func(follower uint64) (Witness, bool) { return answer(follower) }}
		g := &Group{h: &Host{opts: Options{Transport: asker}}, log: &raftlog.Log{Replica: self}}
		g.voters.Store(&voters)
		g.term.Store(term)
		g.serving.Store(term)
		return &leader{g: g, term: term}
	}
	for name, c := range map[string]struct {
		voters  []uint64
		witness Witness
		want    bool
	}{
		"same term":           {[]uint64{1, 2, 3}, Witness{2, term}, true},
		"later term":          {[]uint64{1, 2, 3}, Witness{2, term + 1}, false},
		"not a voter":         {[]uint64{1, 2, 3}, Witness{4, term}, false},
		"replica was removed": {[]uint64{1, 2, 3}, Witness{}, false},
		"four voters":         {[]uint64{1, 2, 3, 4}, Witness{2, term}, false},
	} {
		answer = func(uint64) (Witness, bool) { return c.witness, true }
		require.Equal(t, c.want, newLeader(c.voters...).askWitness(t.Context()), name)
	}

	// A follower that does not answer is asked only once.
	var asked []uint64
	answer = func(follower uint64) (Witness, bool) {
		asked = append(asked, follower)
		return Witness{follower, term}, follower != 2
	}
	l := newLeader(1, 2, 3)
	for _, want := range []bool{false, true, true} {
		require.Equal(t, want, l.askWitness(t.Context()))
	}
	require.Equal(t, []uint64{2, 3, 3}, asked)

	// Five voters need two witnesses, of which the caller may bring one.
	asked, l = nil, newLeader(1, 3, 4, 5, 6)
	ctx := WithWitness(t.Context(), 0, Witness{3, term})
	require.False(t, l.witnessed(ctx))
	require.True(t, l.askWitness(ctx))
	require.True(t, l.askWitness(t.Context()))
	require.Equal(t, []uint64{4, 3, 4}, asked)
}

// Callers that arrive during an inquiry share the next one, which must give each of them a majority.
func TestSharedInquiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const term = 7
		var asked []uint64
		asker := askerFunc{ask: func(follower uint64) (Witness, bool) {
			asked = append(asked, follower)
			time.Sleep(time.Millisecond)
			return Witness{follower, term}, true
		}}
		g := &Group{h: &Host{opts: Options{Transport: asker}}, log: &raftlog.Log{Replica: 1}}
		g.voters.Store(&[]uint64{1, 2, 3, 4, 5})
		g.term.Store(term)
		g.serving.Store(term)
		l := &leader{g: g, term: term}
		brought, answers := []uint64{5, 2, 4, 4}, make(chan bool)
		for _, replica := range brought {
			go func() { answers <- l.askWitness(WithWitness(t.Context(), 0, Witness{replica, term})) }()
			synctest.Wait()
		}
		for range brought {
			require.True(t, <-answers)
		}
		// The first caller needs one more witness. Follower 2 then serves two of the others, but not the one that brought it.
		require.Equal(t, []uint64{2, 2, 3}, asked)
	})
}
