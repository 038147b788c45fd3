package bench

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// crowd is a number of clients, each of which repeats a round of statements without a pause.
type crowd struct {
	name    string
	clients int
	// patience is how long a client waits for a round. It then cancels, disconnects and connects again, as drivers do.
	patience time.Duration
	// In round, @n is a random number, and @got the first value that the round has returned so far. {n} is the
	// number of the client, from 0.
	round []string
}

// crowdResult describes the rounds that have succeeded, and those of a bystander with a table of its own.
type crowdResult struct {
	rate                   float64
	median, p99, bystander time.Duration
	failures               int
	failure                error // one of them
}

// run spreads the clients over the servers, and lets them work for a span.
func (c crowd) run(t *testing.T, dsns []string, span time.Duration) crowdResult {
	var servers []*pgx.ConnConfig
	for _, dsn := range dsns {
		config, err := pgx.ParseConfig(dsn)
		require.NoError(t, err)
		servers = append(servers, config)
	}
	return c.runOn(t, servers, span)
}

func (c crowd) runOn(t *testing.T, servers []*pgx.ConnConfig, span time.Duration) (r crowdResult) {
	clients := make([]*crowdClient, c.clients+1)
	for i := range clients {
		conn, err := pgx.ConnectConfig(t.Context(), servers[i%len(servers)])
		require.NoError(t, err)
		clients[i] = &crowdClient{conn: conn, config: conn.Config(), patience: c.patience}
		for _, sql := range c.round {
			clients[i].round = append(clients[i].round, strings.ReplaceAll(sql, "{n}", strconv.Itoa(i-1)))
		}
	}
	bystander := clients[0]
	bystander.patience, bystander.pause, bystander.round = time.Minute, 50*time.Millisecond, []string{"UPDATE bystander SET n = n + 1 WHERE id = 1"}
	began := time.Now()
	var all sync.WaitGroup
	for _, client := range clients {
		all.Go(func() { client.work(t.Context(), began.Add(span)) })
	}
	all.Wait()
	var times []time.Duration
	for _, client := range clients[1:] {
		times, r.failures = append(times, client.times...), r.failures+client.failures
		r.failure = cmp.Or(r.failure, client.failure)
	}
	require.NotEmpty(t, bystander.times)
	r.rate, r.bystander = float64(len(times))/time.Since(began).Seconds(), median(bystander.times)
	if slices.Sort(times); len(times) > 0 {
		r.median, r.p99 = times[len(times)/2], times[len(times)*99/100]
	}
	return r
}

type crowdClient struct {
	conn            *pgx.Conn // nil after a failure
	config          *pgx.ConnConfig
	patience, pause time.Duration
	round           []string

	times    []time.Duration
	failures int
	failure  error // the last one
}

func (c *crowdClient) work(ctx context.Context, until time.Time) {
	for ; time.Now().Before(until); time.Sleep(c.pause) {
		began := time.Now()
		limited, cancel := context.WithTimeout(ctx, c.patience)
		if err := c.runRound(limited); err == nil {
			c.times = append(c.times, time.Since(began))
		} else {
			c.failures, c.failure = c.failures+1, err
			c.disconnect(limited)
		}
		cancel()
	}
	c.disconnect(ctx)
}

func (c *crowdClient) disconnect(ctx context.Context) {
	if c.conn != nil {
		_ = c.conn.Close(ctx) // the connection may have failed already
		c.conn = nil
	}
}

func (c *crowdClient) runRound(ctx context.Context) (err error) {
	if c.conn == nil {
		if c.conn, err = pgx.ConnectConfig(ctx, c.config); err != nil {
			return err
		}
	}
	named := pgx.NamedArgs{"n": rand.N(100_000), "got": nil}
	for _, sql := range c.round {
		var args []any
		if strings.Contains(sql, "@") {
			args = []any{named}
		}
		rows, _ := c.conn.Query(ctx, sql, args...) // rows.Err has the error too
		if rows.Next() && named["got"] == nil {
			values, _ := rows.Values()
			named["got"] = append(values, nil)[0]
		}
		if rows.Close(); rows.Err() != nil {
			return rows.Err()
		}
	}
	return nil
}
