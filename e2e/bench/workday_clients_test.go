package bench

import (
	"context"
	"encoding/base64"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// This file has the tables of TestWorkday, and the clients that use them at fixed rates.

const (
	dayBuckets, dayDevices, dayProducers = 4, 200, 8
	// One message is produced, and one falls due, in each messageInterval.
	messageInterval = 5 * time.Millisecond
)

var waitKinds = []string{"producers", "lateness", "sensors", "dashboard"}

// workday is one run on one system.
type workday struct {
	t       *testing.T
	dsn     string
	isFasti bool
	nodes   int
	rows    int // of a chore
	// firstDue is the earliest time of a message. The broker's clock shows it at startedAt, however long the load took.
	firstDue, startedAt time.Time

	mu    sync.Mutex
	waits map[string][]time.Duration
}

func (d *workday) connect() *pgx.Conn {
	c, err := pgx.Connect(d.t.Context(), d.dsn)
	require.NoError(d.t, err)
	d.t.Cleanup(func() { _ = c.Close(d.t.Context()) })
	return c
}

// run loads the tables, and prints the waits during each chore.
func (d *workday) run(chores []chore) dayResult {
	d.load()
	time.Sleep(*workdayRest)
	defer d.startClients()()
	settle := min(5*time.Second, *workdaySpan)
	time.Sleep(settle)
	d.takeWaits()
	printf(d.t, "%-20s %7s", "p50, p99, max in ms", "took, s")
	for _, kind := range waitKinds {
		printf(d.t, " | %20s", kind)
	}
	printf(d.t, "\n")
	results := dayResult{}
	for _, c := range chores {
		isFastiOnly := c.needsFasti || c.needsCluster
		if isFastiOnly && !d.isFasti || c.needsCluster && d.nodes == 1 {
			continue
		}
		// Preparing and cleaning up are not timed, but the waits that they cause do count.
		require.NoError(d.t, d.exec(c.before...), c.name)
		began := time.Now()
		if err := c.run(d); err != nil {
			d.t.Errorf("%s: %v", c.name, err)
		}
		result := choreResult{took: time.Since(began)}
		require.NoError(d.t, d.exec(c.after...), c.name)
		time.Sleep(max(*workdaySpan-time.Since(began), settle))
		printf(d.t, "%-20s %7.1f", c.name, result.took.Seconds())
		all := d.takeWaits()
		for _, kind := range waitKinds {
			if len(all[kind]) == 0 { // these clients have been waiting all the time
				all[kind] = []time.Duration{time.Since(began)}
			}
			waits := slices.Sorted(slices.Values(all[kind]))
			result.longestWait = max(result.longestWait, slices.Max(waits))
			printf(d.t, " | %6.1f %6.0f %6.0f", millis(median(waits)), millis(waits[len(waits)*99/100]), millis(slices.Max(waits)))
		}
		printf(d.t, "\n")
		if result.producersMedian = median(all["producers"]); isFastiOnly {
			result.took = 0
		}
		results[c.name] = result
	}
	return results
}

func (d *workday) load() {
	options := ""
	if d.isFasti {
		if *workdaySlice != "" {
			options = ", time_column = 'at', slice = '" + *workdaySlice + "'"
		}
		options = "WITH (due_column = 'at', due_by = 'bucket'" + options + ")"
	}
	require.NoError(d.t, d.exec(`CREATE TABLE messages (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), bucket int NOT NULL,
		at timestamptz NOT NULL, due timestamptz NOT NULL, body text) `+options, "CREATE INDEX ON messages (bucket, at)",
		"CREATE TABLE readings (ts timestamptz, device int, value float8, status int, PRIMARY KEY (device, ts))"))
	const batch = 10_000
	c := d.connect()
	d.firstDue = time.Now().Add(time.Hour)
	for left := *workdayBacklog; left > 0; left -= batch {
		require.NoError(d.t, d.copyMessages(c, min(left, batch), d.firstDue))
	}
	// Each device has reported once a minute until now.
	now := time.Now()
	for left := *workdayHistory; left > 0; left -= batch {
		_, err := c.CopyFrom(d.t.Context(), pgx.Identifier{"readings"}, []string{"ts", "device", "value", "status"},
			pgx.CopyFromSlice(min(left, batch), func(i int) ([]any, error) {
				age := time.Duration(1+(left-1-i)/dayDevices) * time.Minute
				return []any{now.Add(-age), i % dayDevices, float64(rand.N(1000)) / 10, rand.N(500)}, nil
			}))
		require.NoError(d.t, err)
	}
	require.NoError(d.t, d.exec("ANALYZE"))
}

// randomMessage returns the bucket, the two times and the 300 bytes of a message that falls due after a time.
func randomMessage(after time.Time) []any {
	var body [225]byte
	for i := range body {
		body[i] = byte(rand.Uint32())
	}
	due := after.Add(rand.N(time.Duration(*workdayBacklog) * messageInterval))
	return []any{rand.N(dayBuckets), due, due, base64.StdEncoding.EncodeToString(body[:])}
}

func (d *workday) copyMessages(c *pgx.Conn, count int, after time.Time) error {
	_, err := c.CopyFrom(d.t.Context(), pgx.Identifier{"messages"}, []string{"bucket", "at", "due", "body"},
		pgx.CopyFromSlice(count, func(int) ([]any, error) { return randomMessage(after), nil }))
	return err
}

func (d *workday) brokerTime() time.Time { return d.firstDue.Add(time.Since(d.startedAt)) }

func (d *workday) startClients() (stop func()) {
	ctx, cancel := context.WithCancel(d.t.Context())
	var clients sync.WaitGroup
	d.startedAt, d.waits = time.Now(), map[string][]time.Duration{}
	check := func(kind string, err error) {
		if err != nil && ctx.Err() == nil {
			d.t.Errorf("%s: %v", kind, err)
		}
	}
	// A wait counts from when the statement was to begin, so a stall shows in all statements that it delays.
	repeat := func(kind string, period time.Duration, sql string, args func(time.Time) []any) {
		c := d.connect()
		clients.Go(func() {
			for planned := time.Now().Add(rand.N(period)); ctx.Err() == nil && !c.IsClosed(); planned = planned.Add(period) {
				time.Sleep(time.Until(planned))
				_, err := c.Exec(ctx, sql, args(planned)...)
				check(kind, err)
				d.noteWait(kind, time.Since(planned))
			}
		})
	}
	for range dayProducers {
		repeat("producers", dayProducers*messageInterval, "INSERT INTO messages (bucket, at, due, body) VALUES ($1, $2, $3, $4)",
			func(time.Time) []any { return randomMessage(d.brokerTime()) })
	}
	repeat("sensors", time.Second/5, "INSERT INTO readings SELECT $1, n, round(100 * random()), n FROM generate_series(0, $2::int) n",
		func(now time.Time) []any { return []any{now, dayDevices - 1} })
	repeat("dashboard", time.Second/5, "SELECT date_trunc('minute', ts), avg(value) FROM readings WHERE ts > $1 AND device = $2 GROUP BY 1 ORDER BY 1",
		func(now time.Time) []any { return []any{now.Add(-time.Hour), rand.N(dayDevices)} })
	for bucket := range dayBuckets {
		c := d.connect()
		clients.Go(func() {
			for poll := time.Tick(50 * time.Millisecond); ctx.Err() == nil && !c.IsClosed(); <-poll {
				check("consumers", d.deliver(ctx, c, bucket))
			}
		})
	}
	return func() {
		cancel()
		clients.Wait()
	}
}

// deliver leases the due messages of a bucket, notes how late they are, and deletes them.
func (d *workday) deliver(ctx context.Context, c *pgx.Conn, bucket int) error {
	var ids []string
	var id string
	var due time.Time
	now := d.brokerTime()
	rows, err := c.Query(ctx, `UPDATE messages SET at = $3 WHERE id IN (
		SELECT id FROM messages WHERE bucket = $1 AND at <= $2 ORDER BY at LIMIT 100 FOR UPDATE SKIP LOCKED)
		RETURNING id::text, due, body`, bucket, now, now.Add(time.Minute))
	if err == nil {
		_, err = pgx.ForEachRow(rows, []any{&id, &due, nil}, func() error {
			ids = append(ids, id)
			d.noteWait("lateness", d.brokerTime().Sub(due))
			return nil
		})
	}
	if err == nil && ids != nil {
		_, err = c.Exec(ctx, "DELETE FROM messages WHERE id = ANY ($1)", ids)
	}
	return err
}

func (d *workday) noteWait(kind string, wait time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.waits[kind] = append(d.waits[kind], wait)
}

func (d *workday) takeWaits() map[string][]time.Duration {
	d.mu.Lock()
	defer d.mu.Unlock()
	taken := d.waits
	d.waits = map[string][]time.Duration{}
	return taken
}
