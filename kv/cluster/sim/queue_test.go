package sim

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/kv/column/keys"
	"github.com/dejaq/fasti/kv/replication/replica"
	"github.com/dejaq/fasti/kv/storage/mvcc"
	"github.com/dejaq/fasti/meta/schema"
)

var queueWorlds = flag.Uint64("queues", 2, "how many worlds TestQueues runs")

const (
	// queueDirectoryBytes holds all queues, and makes a checkpoint due after every few commits.
	queueDirectoryBytes = 64 << 10
	// queueLength is about the number of waiting messages in each group.
	queueLength = 12
)

// TestQueues uses each group as a queue, so that its followers become append-only, and then causes the
// usual faults. Every read, and every replica in the end, must have exactly the waiting messages (S12).
func TestQueues(t *testing.T) {
	gotest.Slow(t)
	appendOnly := 0
	for s := *seed; s < *seed+*queueWorlds && !t.Failed(); s++ {
		t.Logf("seed %d", s)
		synctest.Test(t, func(t *testing.T) { appendOnly += runQueues(t, s) })
	}
	require.Positive(t, appendOnly, "no follower was append-only")
}

// runQueues returns how often it has found an append-only follower.
func runQueues(t *testing.T, seed uint64) (appendOnly int) {
	t.Helper()
	w := newWorld(t, 2*seed)
	defer w.stop()
	w.queues, w.recordAge = true, time.Minute
	w.start()
	stop := make(chan struct{})
	var queues []*queue
	for id := schema.GroupID(1); id <= groups; id++ {
		q := &queue{w: w, group: id, rng: rand.New(rand.NewPCG(seed, uint64(id))), waiting: map[string]string{}}
		q.ids, _ = w.coordinator(0)
		queues = append(queues, q)
		w.wg.Go(func() { q.run(stop) })
	}
	time.Sleep(2 * time.Second) // the faults should meet followers that are append-only
	w.trouble()
	w.heal()
	time.Sleep(2 * time.Second)
	close(stop)
	w.wg.Wait()
	w.settle()
	for _, q := range queues {
		q.checkReplicas()
		appendOnly += q.appendOnly
	}
	return appendOnly
}

// queue is the only client of a group, so it knows what the group must have.
type queue struct {
	w     *world
	group schema.GroupID
	rng   *rand.Rand
	ids   *replica.TxnIDs
	// waiting has the values of the rows. Their keys are made from the counter sent.
	waiting map[string]string
	sent    int
	// stamps has the timestamps of the last steps, which serve as horizons.
	stamps     []schema.Timestamp
	appendOnly int
}

func (q *queue) run(stop <-chan struct{}) {
	for step := 0; !q.w.t.Failed(); step++ {
		select {
		case <-stop:
			return
		case <-time.After(time.Millisecond):
		}
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		at := q.now(ctx)
		if q.stamps = append(q.stamps, at); step%4 == 3 {
			q.check(ctx, at)
			q.stamps = q.stamps[max(len(q.stamps)-1-q.rng.IntN(4), 0):]
			q.collect(ctx, q.stamps[0])
		}
		q.commit(ctx, at)
		cancel()
	}
}

func (q *queue) now(ctx context.Context) schema.Timestamp {
	at, _, err := oracle{q.w}.Now(ctx, 1)
	require.NoError(q.w.t, err)
	return at
}

// commit sends, leases and acknowledges some messages. Now and then a message stays behind for long.
func (q *queue) commit(ctx context.Context, at schema.Timestamp) {
	var ws mvcc.WriteSet
	ws.Begin(shard, at)
	after, value := maps.Clone(q.waiting), fmt.Sprint(at, strings.Repeat(".", 100))
	for i, id := range slices.Sorted(maps.Keys(q.waiting)) {
		switch isStuck := strings.HasSuffix(id, "00"); {
		case isStuck && q.rng.IntN(40) > 0:
		case i < len(q.waiting)-queueLength:
			ws.Add(mvcc.Delete, mvcc.Unchanged, []byte(id), nil)
			delete(after, id)
		case q.rng.IntN(3) == 0:
			ws.Add(mvcc.Replace, mvcc.Unchanged, []byte(id), []byte(value))
			after[id] = value
		}
	}
	for range 6 {
		id := fmt.Sprintf("%06d", q.sent)
		ws.Add(mvcc.Insert, mvcc.Absent, []byte(id), []byte(value))
		after[id], q.sent = value, q.sent+1
	}
	request := replica.CommitRequest{Write: replica.Write{Txn: q.ids.Next(), ReadTS: at, AttemptTS: q.now(ctx), WriteSet: ws.Bytes()}}
	f, _ := q.w.decide(ctx, q.rng, q.group, func(ctx context.Context, g led) (replica.Outcome, error) {
		ts, err := g.Committer().Commit(ctx, request)
		return replica.Outcome{Committed: true, TS: ts}, err
	})
	if require.NotEqual(q.w.t, unknown, f); f == committed {
		q.waiting = after
	}
}

// check reads the queue on its leader.
func (q *queue) check(ctx context.Context, at schema.Timestamp) {
	var found map[string]string
	err := q.w.at(ctx, q.group, nil, func(ctx context.Context, g led) (err error) {
		if _, err = g.TableBarrier(ctx, at, shard.Table); err == nil {
			found, err = q.scan(g, at)
		}
		return err
	})
	if err == nil {
		require.Equal(q.w.t, q.waiting, found, "group %d (S12)", q.group)
	}
}

func (q *queue) scan(g led, at schema.Timestamp) (map[string]string, error) {
	s, err := mvcc.NewKeyScanner(g.host.Rows().Live(), at, at)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	s.SeekVersions(keys.Bounds(keys.AppendRowPrefix(nil, q.group, shard)))
	for found := map[string]string{}; ; {
		key, value, ok, err := s.NextEntry()
		if !ok {
			return found, err
		}
		found[string(key[keys.RowOffset:])] = string(value)
	}
}

// collect has the leader trim, which is when it sends checkpoints.
func (q *queue) collect(ctx context.Context, horizon schema.Timestamp) {
	_ = q.w.at(ctx, q.group, nil, func(ctx context.Context, g led) error { // the next attempt makes up for a failure
		_, err := g.Trim(ctx, replica.Horizons{All: horizon})
		if err == nil && slices.ContainsFunc(g.Info().Replicas, func(r replica.ReplicaInfo) bool { return r.IsAppendOnly }) {
			q.appendOnly++
		}
		return err
	})
}

func (q *queue) checkReplicas() {
	at := q.now(q.w.t.Context())
	all, _ := q.w.members(q.group)
	for _, m := range all {
		found, err := q.scan(m, at)
		require.NoError(q.w.t, err)
		require.Equal(q.w.t, q.waiting, found, "group %d on node %d (S12)", q.group, m.id)
	}
}
