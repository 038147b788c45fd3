package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
)

// TestForwardScenarios loses a forwarded job's request or its last message, and deposes the manager during one.
// The job must commit exactly if its origin reports that.
func TestForwardScenarios(t *testing.T) {
	gotest.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		defer w.stop()
		w.inOneGroup, w.recordAge = true, time.Minute
		w.startWithRows()
		for _, scenario := range []func(home){home.lateJob, home.lostLastMessage, home.deposedDuringJob} {
			scenario(w.newHome())
		}
		w.settle()
		w.check()
	})
}

// work is what a node does with a forwarded job.
type work func(context.Context, *boot, *txn.DB, *txn.Guest) error

// addWork returns the data of a job.
func (w *world) addWork(f work) []byte {
	data := binary.AppendUvarint(nil, w.lastWork.Add(1))
	w.work.Store(string(data), f)
	return data
}

func (w *world) doWork(ctx context.Context, b *boot, db *txn.DB, g *txn.Guest, data []byte) error {
	if hook := w.jobHook.Load(); hook != nil {
		(*hook)()
	}
	found, _ := w.work.Load(string(data))
	f, _ := found.(work)
	return f(ctx, b, db, g)
}

// forwardedJob says what the manager does with a job.
type forwardedJob struct {
	action action
	// restarts makes it give up its first transaction, which has the origin's ticket.
	restarts bool
	// before runs first. failure ends the stream after the commit.
	before  func()
	failure error
	commits atomic.Int32
}

// forward has a node forward a job. It returns when even a late request has been served.
func (h home) forward(origin *node, j *forwardedJob) (string, error) {
	data := h.addWork(func(ctx context.Context, _ *boot, db *txn.DB, g *txn.Guest) error {
		if j.before != nil {
			j.before()
		}
		if j.restarts {
			require.NoError(h.t, g.Begin(txn.ReadCommitted).Rollback(ctx))
		}
		r := &runner{ctx: ctx, x: g.Begin(txn.ReadCommitted), node: h.leader, table: h.meta.table, t: h.begin()}
		r.x.Reliance = db.NewReliance()
		defer r.x.Reliance.Close()
		err := r.statement(1, j.action)
		if g.SetReply([]byte("done")); j.action == readOne {
			require.NoError(h.t, g.LeaveToOrigin(ctx, r.x, r.x.Reliance))
			r.t.at, r.t.reads = 0, nil // only the origin knows whether they count
		}
		if err == nil {
			err = r.x.Commit(ctx)
		}
		_ = r.x.Rollback(ctx) // after an error of the statement
		f, _ := end(err)
		if h.end(r.t, f, 0); err != nil {
			g.SetReply([]byte("failed"))
			return nil
		}
		j.commits.Add(1)
		return j.failure
	})
	c, _ := origin.enterCoordinator()
	defer c.users.Done()
	reply, err := c.db.Forward(c.ctx, &txn.Job{Data: data, MayWrite: j.action == write})
	time.Sleep(2 * lateBy)
	return string(reply), err
}

// A job that its origin has given up does not commit when its request arrives late, with a ticket or without.
func (h home) lateJob() {
	for _, restarts := range []bool{false, false, true} {
		j := &forwardedJob{action: write, restarts: restarts}
		h.net.delayNext(forwardMethod)
		_, err := h.forward(h.follower, j)
		require.ErrorIs(h.t, err, txn.ErrNotForwarded)
		require.Zero(h.t, j.commits.Load())

		reply, err := h.forward(h.follower, &forwardedJob{action: write}) // which brings a ticket
		require.NoError(h.t, err)
		require.Equal(h.t, "done", reply)
	}
}

// The origin reports a commit, with its reply, although the stream has broken afterwards.
func (h home) lostLastMessage() {
	for _, restarts := range []bool{false, true} {
		j := &forwardedJob{action: write, restarts: restarts, failure: errors.New("lost")}
		reply, err := h.forward(h.follower, j)
		require.NoError(h.t, err)
		require.Equal(h.t, "done", reply)
		require.EqualValues(h.t, 1, j.commits.Load())
	}
}

// No origin accepts the reply of a deposed leader, whether it is the witness or the manager has to find one.
func (h home) deposedDuringJob() {
	for i := range h.nodes {
		for _, group := range []schema.GroupID{schema.SystemGroup, h.group.ID()} {
			if h = h.newHome(); h.nodes[i] == h.leader {
				continue
			}
			j := &forwardedJob{action: readOne, before: h.deposeLeader}
			if group == schema.SystemGroup {
				j.before = h.deposeManager
			}
			reply, _ := h.forward(h.nodes[i], j)
			require.NotEqual(h.t, "done", reply, "node %d, group %d", i+1, group)
		}
	}
}
