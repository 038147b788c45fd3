package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// largeBacklog is the number of messages that take ten times the cache of a smallNode.
const largeBacklog, backlogBody = 160_000, 500

// timeline describes messages that wait. Message n falls due n steps after the start.
type timeline struct {
	start time.Time
	step  time.Duration
}

// waitingID returns the ID of message n. The order of the IDs is unrelated to that of the due times.
func waitingID(n int) string { return fmt.Sprintf("w%08x-%d", uint32(n)*0x9e3779b1, n) }

func (l timeline) due(n int) time.Time { return l.start.Add(time.Duration(n) * l.step) }

// insert adds the messages with some numbers.
func (l timeline) insert(ctx context.Context, conn *pgx.Conn, numbers []int) error {
	_, err := conn.CopyFrom(ctx, pgx.Identifier{"messages"}, []string{"id", "bucket", "at", "body"}, pgx.CopyFromSlice(len(numbers), func(i int) ([]any, error) {
		n := numbers[i]
		return []any{waitingID(n), n % messageBuckets, l.due(n), "body of " + waitingID(n) + strings.Repeat(".", backlogBody)}, nil
	}))
	return err
}

// load adds the first messages in random order.
func (l timeline) load(t *testing.T, c *fastitest.Cluster, count int) {
	conn := c.Connect(t)
	for numbers := range slices.Chunk(rand.Perm(count), 1000) {
		require.NoError(t, l.insert(t.Context(), conn, numbers))
	}
}

// scheduler keeps a backlog at its size, and cancels some of its messages.
type scheduler struct {
	timeline
	mu   sync.Mutex
	next int
	// isDoubtful has the messages whose insert or cancellation has failed, and may or may not have happened.
	isDoubtful, isCancelled map[int]bool
}

func (s *scheduler) work(ctx context.Context, conn *pgx.Conn) (idle bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var numbers []int
	for dueSoFar := int(time.Since(s.start) / s.step); s.next < largeBacklog+dueSoFar && len(numbers) < 1000; s.next++ {
		numbers = append(numbers, s.next)
	}
	if err := s.insert(ctx, conn, numbers); err != nil {
		for _, n := range numbers {
			s.isDoubtful[n] = true
		}
		return false, err
	}
	// A cancelled message is at least an eighth of the backlog away from its due time.
	n := s.next - 1 - rand.IntN(largeBacklog*7/8)
	if _, err = conn.Exec(ctx, "DELETE FROM messages WHERE id = $1", waitingID(n)); err != nil {
		s.isDoubtful[n] = true
	} else {
		s.isCancelled[n] = true
	}
	return true, err
}

// Messages of a backlog of ten times the cache fall due by the real clock, while nodes are killed and frozen and the
// queue moves between groups. No message is early, lost, or brought back after its acknowledgement or cancellation.
func TestBacklogUnderFaults(t *testing.T) {
	gotest.Slow(t)
	skipUnlessStorm(t)
	for _, nodes := range []int{1, 3} {
		t.Run(strconv.Itoa(nodes), func(t *testing.T) {
			t.Parallel()
			runBacklogUnderFaults(t, fastitest.StartNodes(t, slices.Repeat([]fastitest.NodeSpec{smallNode}, nodes)...))
		})
	}
}

func runBacklogUnderFaults(t *testing.T, c *fastitest.Cluster) {
	b := newBroker(t, c)
	defer b.stop()
	s := &scheduler{next: largeBacklog, isDoubtful: map[int]bool{}, isCancelled: map[int]bool{}}
	s.start, s.step = time.Now().Add(time.Minute).Truncate(time.Second), 20*time.Millisecond
	s.load(t, c, largeBacklog)
	b.run(c.Nodes[0].DSN(), s.work)
	for i := range 3 {
		consume := b.consumer()
		b.run(c.Nodes[i%len(c.Nodes)].DSN(), func(ctx context.Context, conn *pgx.Conn) (bool, error) {
			time.Sleep(50 * time.Millisecond) // so that most leases are full
			return consume(ctx, conn)
		})
	}
	faultCount := 0
	for end := time.Now().Add(*stormFlag); time.Now().Before(end) && !t.Failed(); faultCount++ {
		time.Sleep(10*time.Second + rand.N(30*time.Second))
		switch victim := c.Nodes[rand.IntN(len(c.Nodes))]; {
		case faultCount%16 == 2 && len(c.Nodes) > 1:
			_, err := c.Connect(t).Exec(t.Context(), `SELECT fasti.move_shards('messages', (SELECT min(group_id) FROM fasti.groups
				WHERE group_id > 0 AND group_id NOT IN (SELECT group_id FROM fasti.shards WHERE table_name = 'messages')))`)
			require.NoError(t, err)
		case faultCount%4 == 1:
			require.NoError(t, victim.Signal(syscall.SIGSTOP))
			time.Sleep(4 * time.Second)
			require.NoError(t, victim.Signal(syscall.SIGCONT))
		default:
			victim.Kill()
			time.Sleep(rand.N(3 * time.Second))
			victim.Restart(t)
		}
		c.Await(t)
		b.mu.Lock()
		t.Logf("after fault %d, %d messages have been leased and %d have fallen due", faultCount, len(b.leases), time.Since(s.start)/s.step)
		b.mu.Unlock()
	}
	dueCount := int(time.Since(s.start) / s.step)
	// These checks also run after the wait has failed, because they tell lost messages from slow consumers.
	defer func() {
		b.stop()
		t.Logf("%d faults, %d of %d due messages leased, %d cancellations, %d messages in doubt",
			faultCount, len(b.leases), dueCount, len(s.isCancelled), len(s.isDoubtful))
		b.checkLeases()
		s.checkMessages(b, c.Connect(t))
	}()
	// Each poll holds b.mu and so blocks the consumers. To keep it short, it continues where the last one stopped.
	awaited := s.mustBeDelivered(dueCount)
	b.await("every message that is due is delivered", func() bool {
		for len(awaited) > 0 && len(b.leases[awaited[0]]) > 0 {
			awaited = awaited[1:]
		}
		return len(awaited) == 0
	})
}

// mustBeDelivered returns the IDs of the first messages, except for those that may not exist.
func (s *scheduler) mustBeDelivered(count int) (ids []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for n := range count {
		if !s.isCancelled[n] && !s.isDoubtful[n] {
			ids = append(ids, waitingID(n))
		}
	}
	return ids
}

// checkMessages compares the table and the leases with what was scheduled. The clients have stopped.
func (s *scheduler) checkMessages(b *broker, conn *pgx.Conn) {
	t, isStored := b.t, map[string]bool{}
	rows, err := conn.Query(t.Context(), "SELECT id, rtrim(body, '.') = 'body of ' || id FROM messages")
	require.NoError(t, err)
	var id string
	var isIntact bool
	_, err = pgx.ForEachRow(rows, []any{&id, &isIntact}, func() error {
		require.True(t, isIntact, id)
		isStored[id] = true
		return nil
	})
	require.NoError(t, err)
	for n := range s.next {
		id := waitingID(n)
		_, isAcknowledged := b.deleted[id]
		switch leases := b.leases[id]; {
		case s.isCancelled[n]:
			require.False(t, isStored[id] || len(leases) > 0, "%s is back after its cancellation", id)
		case len(leases) > 0:
			require.False(t, leases[0].From.Before(s.due(n)), "%s was early", id)
			require.False(t, isAcknowledged && isStored[id], "%s is back after its acknowledgement", id)
		case !s.isDoubtful[n]:
			require.True(t, isStored[id], "%s is lost", id)
		}
	}
	// The leases read the index, so it must have each message too.
	var entries int
	require.NoError(t, conn.QueryRow(t.Context(), `SELECT sum((SELECT count(*) FROM (SELECT FROM messages WHERE bucket = b ORDER BY at LIMIT 10000000) m))
		FROM generate_series(0, $1::int) b`, messageBuckets).Scan(&entries))
	require.Len(t, isStored, entries)
}
