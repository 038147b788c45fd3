package queues

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// recipes has the statements that docs/queue-recipes.md prepares, by their names.
type recipes map[string]string

// loadRecipes creates the page's tables, and returns its statements.
func loadRecipes(t *testing.T, conn *pgx.Conn) recipes {
	t.Helper()
	schema, prepared := fastitest.QueueRecipes(t)
	for _, sql := range schema {
		exec(t, conn, sql)
	}
	return prepared
}

type message struct {
	ID       string
	Version  int64
	Tenant   string
	Attempts int
	Body     string
}

type keyMessage struct {
	Key     string
	Version int64
	Body    string
}

func query[T any](ctx context.Context, conn *pgx.Conn, sql string, args ...any) ([]T, error) {
	rows, err := conn.Query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[T])
}

// Beside a flood of one tenant and of one key, a lease serves each tenant and each key, and no statement reads the flood.
func TestRecipesPassOverFloods(t *testing.T) {
	fastitest.Parallel(t)
	conn, ctx := fastitest.StartSuite(t, "--in-memory").Connect(t), t.Context()
	r := loadRecipes(t, conn)
	exec(t, conn, `INSERT INTO messages (id, tenant, at, first_at, body) SELECT i, 'flood', '2020-01-01', '2020-01-01', '' FROM generate_series(1, 20000) i;
		INSERT INTO keys VALUES ('a', 'flood', 1, 20000, '2020-01-01'); INSERT INTO ordered SELECT 'a', 'flood', i, i FROM generate_series(1, 20000) i`)
	exec(t, conn, "SELECT pg_stat_statements_reset()")
	run := func(name string, args ...any) int64 {
		tag, err := conn.Exec(ctx, r[name], args...)
		require.NoError(t, err, name)
		return tag.RowsAffected()
	}
	for i := range 3 {
		require.EqualValues(t, 1, run("send", fmt.Sprint("m", i), "a", "", 0*time.Second, nil))
	}
	leased, err := query[message](ctx, conn, r["lease"], []string{"flood", "a", "idle"}, 2, time.Hour)
	require.NoError(t, err)
	var tenants []string
	for _, m := range leased {
		tenants = append(tenants, m.Tenant)
	}
	require.ElementsMatch(t, []string{"flood", "flood", "a", "a"}, tenants)
	for i, m := range leased {
		name, args := "acknowledge", []any{m.ID, m.Version}
		if i%2 == 1 {
			name, args = "fail", append(args, time.Hour)
		}
		require.EqualValues(t, 1, run(name, args...))
		require.Zero(t, run(name, args...))
	}

	run("send_ordered", "o1", "a", "first", "calm")
	run("send_ordered", "o2", "a", "last", "flood")
	for _, want := range [][]keyMessage{{{"flood", 1, "1"}, {"calm", 1, "first"}}, {{"flood", 3, "2"}}} {
		keys, err := query[keyMessage](ctx, conn, r["lease_keys"], "a", 10, time.Hour)
		require.NoError(t, err)
		require.ElementsMatch(t, want, keys)
		require.EqualValues(t, 1, run("acknowledge_key", "a", "flood", want[0].Version))
	}
	expect(t, conn, "SELECT left(query, 200), rows_examined FROM pg_stat_statements WHERE rows_examined > 1000")
}

// broker is the clients of TestRecipesUnderFailures.
type broker struct {
	recipes
	t *testing.T
	// addresses are those of the nodes, which keep them when they restart.
	addresses []string
}

const (
	consumers, producers, messagesOfProducer = 16, 4, 60
	leaseLength                              = 2 * time.Second
)

// persist repeats a step until it reports that the client has finished. After an error it connects to any node.
func (b *broker) persist(ctx context.Context, step func(*pgx.Conn) (isDone bool, err error)) {
	for isDone := false; !isDone && ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		conn, err := pgx.Connect(ctx, b.addresses[rand.IntN(len(b.addresses))])
		if err != nil {
			continue
		}
		for err == nil && !isDone {
			isDone, err = step(conn)
		}
		if code := codeOf(err); regexp.MustCompile(`^(0A|2[123]|42|XX)...$`).MatchString(code) {
			b.t.Errorf("a recipe has failed: %v", err)
		}
		_ = conn.Close(ctx)
	}
}

// produce sends each message twice, also after it may have been consumed. Every tenth one always fails.
func (b *broker) produce(ctx context.Context, tenant string) {
	i := 0
	b.persist(ctx, func(conn *pgx.Conn) (bool, error) {
		for _, n := range []int{i, i / 2} {
			body := strconv.Itoa(n)
			if _, err := conn.Exec(ctx, b.recipes["send_ordered"], "o"+tenant+"/"+body, tenant, body, fmt.Sprint("key", n%2)); err != nil {
				return false, err
			}
			if _, err := conn.Exec(ctx, b.recipes["send"], tenant+"/"+body, tenant, body, time.Duration(n)*time.Millisecond, nil); err != nil {
				return false, err
			}
		}
		i++
		time.Sleep(200 * time.Millisecond) // so that messages keep coming while nodes fail
		return i == messagesOfProducer, nil
	})
}

// errOutdated says that another consumer has taken a lease over.
var errOutdated = errors.New("the lease has ended")

// handle acknowledges a message and appends a text to its entry in the table handled, in one transaction.
func (b *broker) handle(ctx context.Context, conn *pgx.Conn, entry, text, recipe string, args ...any) error {
	err := pgx.BeginFunc(ctx, conn, func(tx pgx.Tx) error {
		if tag, err := tx.Exec(ctx, b.recipes[recipe], args...); err != nil {
			return err
		} else if tag.RowsAffected() == 0 {
			return errOutdated
		}
		// A recurring message logs its next time instead.
		_, err := tx.Exec(ctx, `INSERT INTO handled VALUES ($1, ARRAY[coalesce((SELECT (at - first_at)::text FROM messages WHERE id = $1), $2)])
			ON CONFLICT (entry) DO UPDATE SET log = handled.log || excluded.log`, entry, text)
		return err
	})
	if errors.Is(err, errOutdated) {
		return nil
	}
	return err
}

// consume leases once from both queues. It abandons some leases, and lets some messages fail at first.
func (b *broker) consume(ctx context.Context, conn *pgx.Conn, tenants []string) error {
	leased, err := query[message](ctx, conn, b.recipes["lease"], tenants, 2, leaseLength)
	for i := 0; i < len(leased) && err == nil; i++ {
		switch m := leased[i]; {
		case rand.IntN(50) == 0:
		case strings.HasSuffix(m.Body, "9") || strings.HasSuffix(m.Body, "3") && m.Attempts == 1:
			_, err = conn.Exec(ctx, b.recipes["fail"], m.ID, m.Version, 10*time.Millisecond)
		default:
			err = b.handle(ctx, conn, m.ID, m.Body, "acknowledge", m.ID, m.Version)
		}
	}
	if err != nil {
		return err
	}
	tenant := tenants[rand.IntN(len(tenants))]
	keys, err := query[keyMessage](ctx, conn, b.recipes["lease_keys"], tenant, 1, leaseLength)
	if len(keys) > 0 && rand.IntN(50) > 0 {
		return b.handle(ctx, conn, tenant+"/"+keys[0].Key, keys[0].Body, "acknowledge_key", tenant, keys[0].Key, keys[0].Version)
	}
	if len(leased) == 0 {
		time.Sleep(100 * time.Millisecond)
	}
	return err
}

// Producers and 16 consumers run the manual's recipes on three nodes, of which the queue's leader is killed twice. Each message
// is then handled once or is a dead letter, those of a key are in order, and a recurring one has kept to its times.
func TestRecipesUnderFailures(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	cluster := fastitest.StartCluster(t)
	conn := cluster.Connect(t)
	b := &broker{recipes: loadRecipes(t, conn), t: t}
	for _, n := range cluster.Nodes {
		b.addresses = append(b.addresses, n.DSN())
	}
	exec(t, conn, "CREATE TABLE handled (entry text PRIMARY KEY, log text[])")
	_, err := conn.Exec(t.Context(), b.recipes["send"], "tick", "t0", "", 0*time.Second, time.Second)
	require.NoError(t, err)
	fastitest.AwaitReplicas(t, cluster.DSN())

	ctx, stop := context.WithCancel(t.Context())
	var clients sync.WaitGroup
	defer func() { stop(); clients.Wait() }()
	var tenants []string
	for i := range producers {
		tenants = append(tenants, fmt.Sprint("t", i))
		clients.Go(func() { b.produce(ctx, fmt.Sprint("t", i)) })
	}
	for range consumers {
		clients.Go(func() {
			b.persist(ctx, func(conn *pgx.Conn) (bool, error) { return false, b.consume(ctx, conn, tenants) })
		})
	}
	const total = producers * messagesOfProducer
	for _, progress := range []int{total / 10, total} {
		fastitest.AwaitValue(t, cluster.DSN(), fmt.Sprintf("SELECT (sum(cardinality(log)) >= %d)::text FROM handled", progress), "true")
		victim := cluster.Nodes[cluster.Manager(t)] // it leads the small tables
		victim.Kill()
		victim.Restart(t)
		fastitest.AwaitReplicas(t, cluster.DSN())
	}
	fastitest.AwaitValue(t, cluster.DSN(), `SELECT concat_ws(' ', (SELECT count(*) FROM sent), (SELECT count(*) FROM messages), (SELECT count(*) FROM ordered),
		(SELECT cardinality(log) >= 3 FROM handled WHERE entry = 'tick'))`, fmt.Sprint(2*total+1, " 1 0 t"))

	conn = cluster.Connect(t)
	sent := fmt.Sprintf("WITH sent (tenant, n) AS (SELECT 't' || i, n FROM generate_series(0, %d) i, generate_series(0, %d) n) ", producers-1, messagesOfProducer-1)
	expect(t, conn, sent+`SELECT * FROM (
			SELECT tenant || '/' || n, ARRAY[n::text] FROM sent WHERE n % 10 <> 9
			UNION ALL SELECT tenant || '/key' || n % 2, array_agg(n::text ORDER BY n) FROM sent GROUP BY 1
		) want (entry, wanted) FULL JOIN handled USING (entry) WHERE log IS DISTINCT FROM wanted AND entry <> 'tick'`)
	expect(t, conn, sent+`SELECT id, count(version) FROM dead_letters FULL JOIN (SELECT tenant || '/' || n AS id, n FROM sent WHERE n % 10 = 9) s USING (id)
		GROUP BY 1 HAVING count(version) <> 1 OR count(n) <> 1`)
	expect(t, conn, `SELECT bool_and(next = date_trunc('second', next)), count(DISTINCT next) = count(*)
		FROM handled, unnest(log::interval[]) next WHERE entry = 'tick'`, "(t,t)")
}
