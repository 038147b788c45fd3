package cluster

import (
	"context"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var crowdFlag = flag.Duration("crowd", 0, "run TestCrowdUnderKill for this long")

// In a transaction or a function, the leader searches and locks for a consumer on another node. The locks are
// that consumer's own, and follow its savepoints.
func TestLeaseInTransaction(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := fastitest.StartNodes(t, fastitest.NodeSpec{}, fastitest.NodeSpec{Roles: "gateway"})
	s := connectAll(t, c)
	leader, gateway := s[0], s[1]
	const pick = "SELECT id FROM work WHERE due <= now() ORDER BY due LIMIT 2 FOR UPDATE SKIP LOCKED"
	leader.run(`CREATE TABLE work (id int PRIMARY KEY, due timestamptz, owner text DEFAULT 'clerk'); CREATE INDEX ON work (due);
		INSERT INTO work SELECT i, now() - interval '1 day' + i * interval '1 s' FROM generate_series(1, 5000) i;
		UPDATE work SET owner = 'other' WHERE id = 3; CREATE ROLE clerk; GRANT ALL ON work TO clerk;
		ALTER TABLE work ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON work USING (owner = current_user);
		CREATE FUNCTION pick() RETURNS SETOF int LANGUAGE plpgsql AS $$ BEGIN RETURN QUERY ` + pick + "; END $$")
	picked := func(x client, query string) string {
		return x.run("SELECT string_agg(id::text, ' ') FROM (%s) s (id)", query)
	}
	streams := func() float64 { return c.Nodes[1].Metric(t, fastitest.Streams) }

	require.Equal(t, "1 2", picked(gateway, pick)) // the gateway learns who leads
	gateway.run("SET fasti.forward = always")      // or the first run of a function would stay at the gateway
	gateway.run("BEGIN")
	before := streams()
	require.Equal(t, "1 2", picked(gateway, pick))
	require.Equal(t, "1 2", picked(gateway, "SELECT pick()"), "its own locks are in no one's way")
	require.InDelta(t, before, streams(), 0, "the gateway has fetched candidates")
	require.Equal(t, "3 4", picked(leader, pick))

	gateway.run("SAVEPOINT s; SET LOCAL ROLE clerk")
	require.Equal(t, "4 5", picked(gateway, "SELECT id FROM work WHERE due <= now() AND id > 2 ORDER BY due LIMIT 2 FOR UPDATE SKIP LOCKED"))
	require.Equal(t, "3 6", picked(leader, pick))
	gateway.run("ROLLBACK TO s")
	require.Equal(t, "3 4", picked(leader, pick))

	// The search sees the changes of its own transaction.
	gateway.run("DELETE FROM work WHERE id = 1; INSERT INTO work VALUES (0, '2000-01-01')")
	require.Equal(t, "0 2", picked(gateway, pick))
	gateway.run("COMMIT")
	require.Equal(t, "0 2", picked(leader, pick))

	// A consumer that takes only the first row locks no other.
	gateway.run("BEGIN")
	require.Equal(t, "0", picked(gateway, "SELECT * FROM ("+pick+") p LIMIT 1"))
	require.Equal(t, "2 3", picked(leader, pick))
	gateway.run("ROLLBACK")
}

// A thousand consumers come, go, cancel and time out in waves, while nodes are killed. No message is lost, held
// twice or left due, and a few steady consumers have their rate back five seconds after each wave.
func TestCrowdUnderKill(t *testing.T) {
	gotest.Slow(t)
	if *crowdFlag == 0 {
		t.Skip("run by make crowd-storm")
	}
	const consumers, steady, wave, recovery, watched = 1000, 16, 15 * time.Second, 5 * time.Second, 5 * time.Second
	node := fastitest.NodeSpec{Args: []string{"--cache", "256MiB"}}
	c := fastitest.StartNodes(t, node, node, node)
	fastitest.AwaitLeaders(t, c.DSN(), len(c.Nodes))
	b := newBroker(t, c)
	b.quota.Store(math.MaxInt64)
	t.Cleanup(b.stop)
	var rounds atomic.Int64
	var isCrowded atomic.Bool
	for i := range steady {
		b.run(c.Nodes[i%len(c.Nodes)].DSN(), func(ctx context.Context, conn *pgx.Conn) (idle bool, err error) {
			if _, err = b.send(ctx, conn, 1); err == nil {
				_, err = b.leaseAndDelete(ctx, conn, rand.N(messageBuckets), false)
			}
			if err == nil {
				rounds.Add(1)
			}
			return false, err
		})
	}
	for i := range consumers {
		b.run(c.Nodes[i%len(c.Nodes)].DSN(), func(ctx context.Context, conn *pgx.Conn) (idle bool, err error) {
			if !isCrowded.Load() {
				return true, nil
			}
			return false, b.consumeFitfully(ctx, conn)
		})
	}
	rateAfterRecovery := func() float64 {
		time.Sleep(recovery)
		before := rounds.Load()
		time.Sleep(watched)
		return float64(rounds.Load()-before) / watched.Seconds()
	}
	usual := rateAfterRecovery()
	for i, end := 0, time.Now().Add(*crowdFlag); time.Now().Before(end) && !t.Failed(); i++ {
		isCrowded.Store(true)
		victim := c.Nodes[i%len(c.Nodes)]
		time.Sleep(wave / 3)
		victim.Kill()
		time.Sleep(wave / 3)
		victim.Restart(t)
		time.Sleep(wave / 3)
		isCrowded.Store(false)
		rate := rateAfterRecovery()
		t.Logf("after wave %d: %.2f of the usual %.0f rounds a second", i+1, rate/usual, usual)
		if rate < usual/2 {
			t.Errorf("the rate is not back after wave %d", i+1)
		}
	}
	b.awaitDelivery(c.Connect(t))
	fastitest.AwaitValue(t, c.DSN(), "SELECT count(*)::text FROM messages", "0")
	b.stop()
	b.checkLeases()
}

// consumeFitfully sends and consumes once. It may give up by a timeout of its own or of the server, or leave afterwards.
func (b *broker) consumeFitfully(ctx context.Context, conn *pgx.Conn) (err error) {
	patience := 10*time.Millisecond + rand.N(time.Second)
	switch rand.N(8) {
	case 0: // the driver cancels, and closes the connection
		limited, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		ctx = limited
	case 1:
		_, err = conn.Exec(ctx, fmt.Sprint("SET statement_timeout = ", patience.Milliseconds()))
	case 2:
		_, err = conn.Exec(ctx, "RESET statement_timeout")
	case 3:
		defer func() { _ = conn.Close(ctx) }()
	}
	if err == nil {
		_, err = b.send(ctx, conn, 1)
	}
	if err == nil {
		_, err = b.consume(ctx, conn, rand.N(messageBuckets))
	}
	if sqlstate(err) == "57014" || ctx.Err() != nil {
		_ = conn.Close(ctx) // it may be in a transaction that has failed
		return nil
	}
	return err
}
