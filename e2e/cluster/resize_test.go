package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

var resizeFlag = flag.Duration("resize", 0, "for how long a cluster grows to seven nodes and shrinks to four (default: to five and three, once)")

const accounts, openingBalance = 64, 1000

// bank moves money between accounts in many groups, and journals each transfer.
type bank struct {
	t       *testing.T
	commits atomic.Int64
	mu      sync.Mutex
	// outcomes says for each transfer whether it has committed. It lacks those whose outcome is unknown.
	outcomes map[int64]bool
	failures map[string]int // by SQLSTATE
}

// run transfers money and checks the total until stop is closed. The client's node is never
// stopped, so its connection must stay open, and every error must be one that a retry cures.
func (b *bank) run(conn *pgx.Conn, client int64, stop <-chan struct{}) {
	ctx := context.Background()
	for id := client << 32; ; id++ {
		select {
		case <-stop:
			return
		default:
		}
		var err error
		if id%8 == 7 {
			var count, total int
			err = conn.QueryRow(ctx, "SELECT count(*), sum(balance) FROM account").Scan(&count, &total)
			if err == nil && (count != accounts || total != accounts*openingBalance) {
				err = fmt.Errorf("%d accounts have a total of %d", count, total)
			}
		} else {
			err = b.transfer(ctx, conn, id)
		}
		var failure *pgconn.PgError
		if err == nil {
			continue
		}
		if !errors.As(err, &failure) || !slices.Contains([]string{"40001", "57P03", "08007"}, failure.Code) {
			b.t.Errorf("client %d: %v", client, err)
			return
		}
		b.mu.Lock()
		b.failures[failure.Code]++
		b.mu.Unlock()
	}
}

func (b *bank) transfer(ctx context.Context, conn *pgx.Conn, id int64) error {
	low := rand.IntN(accounts - 1)
	high, amount := low+1+rand.IntN(accounts-1-low), rand.IntN(21)-10 // in this order there are no deadlocks
	err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		_, err := tx.Exec(ctx, fmt.Sprintf(`UPDATE account SET balance = balance - (%[3]d) WHERE id = %[1]d;
			UPDATE account SET balance = balance + (%[3]d) WHERE id = %[2]d;
			INSERT INTO journal VALUES ('2001-01-01'::timestamp + interval '%[5]d days', %[4]d, %[1]d, %[2]d, %[3]d)`,
			low, high, amount, id, b.commits.Load()/20))
		return err
	})
	var failure *pgconn.PgError
	if err == nil {
		b.commits.Add(1)
	} else if !errors.As(err, &failure) || failure.Code == "08007" {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.outcomes[id] = err == nil
	return err
}

// awaitProgress waits until more transfers have committed.
func (b *bank) awaitProgress() {
	b.t.Helper()
	goal := b.commits.Load() + 30
	require.Eventually(b.t, func() bool { return b.commits.Load() >= goal || b.t.Failed() }, time.Minute, 10*time.Millisecond)
}

// audit compares the journal with what the clients were told, and the balances with the journal.
func (b *bank) audit(conn *pgx.Conn) {
	t := b.t
	rows, _ := conn.Query(t.Context(), "SELECT id FROM journal")
	ids, err := pgx.CollectRows(rows, pgx.RowTo[int64])
	require.NoError(t, err)
	stored := map[int64]bool{}
	for _, id := range ids {
		require.False(t, stored[id], "transfer %d is stored twice", id)
		stored[id] = true
	}
	for id, committed := range b.outcomes {
		require.Equal(t, committed, stored[id], "transfer %d", id)
	}
	var right int
	require.NoError(t, conn.QueryRow(t.Context(), `SELECT count(*) FROM account a WHERE balance = $1
		+ (SELECT coalesce(sum(amount), 0) FROM journal WHERE credit = a.id)
		- (SELECT coalesce(sum(amount), 0) FROM journal WHERE debit = a.id)`, openingBalance).Scan(&right))
	require.Equal(t, accounts, right)
	t.Logf("%d transfers, errors by SQLSTATE: %v", len(ids), b.failures)
}

// TestGrowAndShrink adds nodes and decommissions the oldest ones, which takes the metadata, the
// manager and nearly every replica elsewhere. Clients on node 3 keep working and lose nothing.
func TestGrowAndShrink(t *testing.T) {
	const home = 3
	most, least := 5, 3
	if *resizeFlag > 0 {
		most, least = 7, 4
	}
	c := fastitest.StartCluster(t)
	node, live := c.Nodes[home-1], map[int]string{1: "", 2: "", 3: ""}
	admin := node.Connect(t)
	_, err := admin.Exec(t.Context(), fmt.Sprintf(`CREATE TABLE account (id int PRIMARY KEY, balance int) WITH (partitions = 8);
		CREATE TABLE journal (at timestamp NOT NULL, id int8, debit int, credit int, amount int) WITH (time_column = 'at');
		INSERT INTO account SELECT generate_series(0, %d), %d`, accounts-1, openingBalance))
	require.NoError(t, err)

	b := &bank{t: t, outcomes: map[int64]bool{}, failures: map[string]int{}}
	stop := make(chan struct{})
	var clients sync.WaitGroup
	finish := sync.OnceFunc(func() { close(stop); clients.Wait() })
	defer finish()
	for client := range int64(3) {
		conn := node.Connect(t)
		clients.Go(func() { b.run(conn, client, stop) })
	}
	b.awaitProgress()

	// The long run also kills a node while replicas are on their way.
	interrupt := func() {
		ids := slices.Collect(maps.Keys(live))
		if id := ids[rand.IntN(len(ids))]; *resizeFlag > 0 && id != home {
			time.Sleep(rand.N(time.Second))
			c.Nodes[id-1].Kill()
			time.Sleep(rand.N(2 * time.Second))
			c.Nodes[id-1].Restart(t)
		}
	}
	oldest := 1
	for end, first := time.Now().Add(*resizeFlag), true; !t.Failed() && (first || time.Now().Before(end)); first = false {
		for len(live) < most {
			c.Add(t, fastitest.NodeSpec{})
			live[len(c.Nodes)] = ""
		}
		interrupt()
		awaitBalanced(t, node.DSN(), live)
		b.awaitProgress()
		for ; len(live) > least; oldest++ {
			if oldest != home {
				_, err := admin.Exec(t.Context(), "SELECT fasti.decommission_node($1)", oldest)
				require.NoError(t, err)
				delete(live, oldest)
			}
		}
		interrupt()
		awaitBalanced(t, node.DSN(), live)
		fastitest.AwaitValue(t, node.DSN(), "SELECT count(*) FROM fasti.jobs WHERE state <> 'done'", "0")
		b.awaitProgress()
	}
	finish()
	b.audit(c.Nodes[len(c.Nodes)-1].Connect(t))
}
