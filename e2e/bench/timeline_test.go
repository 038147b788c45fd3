package bench

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

var (
	timelineSizes   = flag.String("timeline", "", "run TestTimeline with these backlogs, in millions, such as 1,10")
	timelineMemory  = flag.String("timeline-memory", "1GiB", "the --max-memory of each node")
	timelineOptions = flag.String("timeline-options", "", "further options of Fasti's table, such as time_column = 'at'")
	timelineID      = flag.String("timeline-id", "text", "the type of a message's ID: text or uuid")
	timelineBody    = flag.Int("timeline-body", bodyBytes, "the bytes of a body")
	timelineBuckets = flag.Int("timeline-buckets", 16, "the number of buckets, a multiple of four")
	timelineNodes   = flag.Int("timeline-nodes", 1, "1, or 3 beside a PostgreSQL with two standbys")
	timelinePeer    = flag.Bool("timeline-postgres", true, "measure PostgreSQL too")
	timelineLate    = flag.Bool("timeline-lateness", true, "on one node, also measure lateness and a restart")
)

// timelineDays is how far ahead messages are scheduled.
const timelineDays = 30

// TestTimeline measures a broker whose backlog is far larger than memory. Messages have random IDs, and fall
// due at random times of the coming month. At each size of the backlog, four workers lease the due messages,
// acknowledge them, and schedule as many new ones. They also cancel or move one message in a hundred. The
// clock of those statements is simulated, so that the messages which fall due are old ones.
func TestTimeline(t *testing.T) {
	if *timelineSizes == "" {
		t.Skip("run by make bench NAME=timeline")
	}
	var sizes []int64
	for field := range strings.SplitSeq(*timelineSizes, ",") {
		millions, err := strconv.ParseFloat(field, 64)
		require.NoError(t, err)
		sizes = append(sizes, int64(millions*1e6))
	}
	// Each system has the machine to itself, because its background work outlasts its statements.
	var fasti, postgres []timelineRates
	t.Run("Fasti", func(t *testing.T) { fasti = measureFastiTimeline(t, sizes) })
	if !*timelinePeer || t.Failed() {
		return
	}
	t.Run("PostgreSQL", func(t *testing.T) {
		dsn := ""
		if *timelineNodes > 1 {
			dsn = fastitest.StartReplicatedPostgres(t)
		} else {
			dsn = fastitest.StartPostgres(t, "-c", "shared_buffers=256MB")
		}
		b := newBroker(t, newSystem(t, "PostgreSQL", dsn), "")
		for _, size := range sizes {
			postgres = append(postgres, timelineRates{b.fill(size), b.medianCycle(func() time.Duration { return 0 }).rate})
		}
		b.checkCount()
	})
	printf(t, "\n| Waiting | Messages a second | Fasti | PostgreSQL 15 | Ratio |\n| ---: | --- | ---: | ---: | ---: |\n")
	for i, p := range postgres {
		printf(t, "| %d | load | %.0f | %.0f | %.2f |\n", sizes[i], fasti[i].load, p.load, fasti[i].load/p.load)
		printf(t, "| %d | cycle | %.0f | %.0f | %.2f |\n", sizes[i], fasti[i].cycle, p.cycle, fasti[i].cycle/p.cycle)
	}
}

// timelineRates are messages per second.
type timelineRates struct{ load, cycle float64 }

func measureFastiTimeline(t *testing.T, sizes []int64) (rates []timelineRates) {
	dir, args := t.TempDir(), []string{"--max-memory", *timelineMemory}
	var server *fastitest.Server
	if *timelineNodes > 1 {
		spec := fastitest.NodeSpec{Args: args}
		c := fastitest.StartNodes(t, spec, spec, spec)
		fastitest.AwaitLeaders(t, c.DSN(), len(c.Nodes))
		server = c.Nodes[0].Server
	} else {
		args = append(args, "--data", dir)
		server = fastitest.Start(t, args...)
	}
	options := " WITH (" + strings.TrimSuffix("due_column = 'at', due_by = 'bucket', "+*timelineOptions, ", ") + ")"
	b := newBroker(t, newSystem(t, "Fasti", server.DSN()), options)
	isAlone := *timelineNodes == 1 && *timelineLate
	if isAlone {
		printf(t, "Nothing waits: %s\n", b.lateness(0))
	}
	for _, size := range sizes {
		load := b.fill(size)
		cycle := b.medianCycle(func() time.Duration { return server.CPU(t) })
		rates = append(rates, timelineRates{load, cycle.rate})
		printf(t, "%d wait: load %.0f/s, cycle %.0f/s with %.0f µs of CPU time each, peak memory %d MiB\n",
			size, load, cycle.rate, cycle.micros, server.MaxRSS(t)>>20)
		if !isAlone {
			continue
		}
		printf(t, "  files of %.2f times the rows\n", float64(sizeOfFiles(t, dir))/float64(b.waiting.Load()*b.rowBytes()))
		printf(t, "  %s\n", b.lateness(load))
		b.cycle(time.Second)
		server.Kill()
		began := time.Now()
		server = fastitest.Start(t, args...)
		b.connectTo(newSystem(t, "Fasti", server.DSN()))
		_, err := b.handle(b.conns[0], 0)
		require.NoError(t, err)
		printf(t, "  the first messages are handled %.1f s after kill -9\n", time.Since(began).Seconds())
	}
	b.checkCount()
	return rates
}

// broker is the workload of TestTimeline on one system.
type broker struct {
	workload
	conns []*pgx.Conn
	// made counts all messages that were ever scheduled.
	made, waiting atomic.Int64
	// clock is the simulated time in µs. It begins a day ahead, so that the backlog is never due by the real clock.
	clock atomic.Int64
}

func newBroker(t *testing.T, s *system, options string) *broker {
	b := &broker{workload: workload{t: t, noise: make([]byte, 1<<26), bodyBytes: *timelineBody}}
	for i := range b.noise {
		b.noise[i] = '0' + byte(rand.IntN(64))
	}
	b.clock.Store(time.Now().Add(24 * time.Hour).UnixMicro())
	s.exec(t, "CREATE TABLE messages (id "+*timelineID+" PRIMARY KEY, bucket int NOT NULL, at timestamptz NOT NULL, "+
		"version int NOT NULL DEFAULT 0, body text)"+options)
	s.exec(t, "CREATE INDEX ON messages (bucket, at)")
	b.connectTo(s)
	return b
}

func (b *broker) connectTo(s *system) {
	b.s = s
	b.conns = b.connect(cycleWorkers)
}

// rowBytes returns the size of a message's values.
func (b *broker) rowBytes() int64 {
	return map[string]int64{"text": 36, "uuid": 16}[*timelineID] + 4 + 8 + 4 + int64(b.bodyBytes)
}

// randomID returns the ID of the nth message, which looks like a random UUID.
func randomID(n int64) string {
	r := rand.NewPCG(uint64(n), uint64(n)*0x9e3779b97f4a7c15)
	x, y := r.Uint64(), r.Uint64()
	return fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", x>>32, x>>16&0xffff, x&0xffff, y>>48, y&(1<<48-1))
}

func (b *broker) horizon() int64 { return timelineDays * 24 * time.Hour.Microseconds() }

func (b *broker) future() time.Time { return time.UnixMicro(b.clock.Load() + rand.Int64N(b.horizon())) }

// schedule adds messages, whose due times come from a function.
func (b *broker) schedule(c *pgx.Conn, count int64, due func() time.Time) error {
	first := b.made.Add(count) - count
	_, err := c.CopyFrom(b.t.Context(), pgx.Identifier{"messages"}, []string{"id", "bucket", "at", "body"},
		pgx.CopyFromSlice(int(count), func(i int) ([]any, error) {
			return []any{randomID(first + int64(i)), rand.IntN(*timelineBuckets), due(), string(b.body())}, nil
		}))
	b.waiting.Add(count)
	return err
}

// fill schedules messages until so many wait, and returns their rate.
func (b *broker) fill(backlog int64) float64 {
	const batch = 5000
	missing := backlog - b.waiting.Load()
	count, elapsed := b.run(b.conns, untilExhausted, func(c *pgx.Conn, n int64) (int64, error) {
		if n*batch >= missing {
			return 0, errExhausted
		}
		return batch, b.schedule(c, batch, b.future)
	})
	b.s.exec(b.t, "ANALYZE messages")
	return perSecond(count, elapsed)
}

// leaseMessages takes a bucket and the time.
const leaseMessages = `UPDATE messages SET at = $2::timestamptz + interval '30 seconds', version = version + 1 WHERE id IN
	(SELECT id FROM messages WHERE bucket = $1 AND at <= $2 ORDER BY at LIMIT 100 FOR UPDATE SKIP LOCKED) RETURNING id::text, body`

// acknowledge deletes leased messages.
func (b *broker) acknowledge(c *pgx.Conn, ids []any) error {
	tag, err := c.Exec(b.t.Context(), "DELETE FROM messages WHERE id = ANY ($1)", ids)
	b.waiting.Add(-tag.RowsAffected())
	// The other workers cancel one message each in the meantime, which may be among these.
	if err == nil && tag.RowsAffected() < int64(len(ids)-cycleWorkers) {
		err = fmt.Errorf("%d of %d leased messages were acknowledged", tag.RowsAffected(), len(ids))
	}
	return err
}

// handle takes the due messages of a bucket through their cycle, and returns their number.
func (b *broker) handle(c *pgx.Conn, bucket int64) (int64, error) {
	// The clock advances by the time in which one batch falls due.
	now := time.UnixMicro(b.clock.Add(queueBatch * b.horizon() / b.waiting.Load()))
	ids, err := b.firstColumn(c, leaseMessages, bucket, now)
	if err == nil {
		err = b.acknowledge(c, ids)
	}
	if err == nil {
		err = b.schedule(c, int64(len(ids)), b.future)
	}
	if err != nil {
		return 0, err
	}
	other := randomID(rand.Int64N(b.made.Load()))
	if bucket%2 == 1 {
		_, err = c.Exec(b.t.Context(), "UPDATE messages SET at = $2 WHERE id = $1", other, b.future())
		return int64(len(ids)), err
	}
	tag, err := c.Exec(b.t.Context(), "DELETE FROM messages WHERE id = $1", other)
	b.waiting.Add(-tag.RowsAffected())
	return int64(len(ids)), err
}

func (b *broker) cycle(span time.Duration) (count int64, elapsed time.Duration) {
	return b.run(b.conns, span, func(c *pgx.Conn, n int64) (int64, error) { return b.handle(c, n%int64(*timelineBuckets)) })
}

// cycleCost has the messages per second, and the server's CPU time for each.
type cycleCost struct{ rate, micros float64 }

// medianCycle runs the cycle three times. cpu returns the CPU time of the server so far.
func (b *broker) medianCycle(cpu func() time.Duration) cycleCost {
	var rates, micros []float64
	for range 3 {
		before := cpu()
		count, elapsed := b.cycle(*spanFlag)
		rates, micros = append(rates, perSecond(count, elapsed)), append(micros, float64((cpu()-before).Microseconds())/float64(count))
	}
	return cycleCost{median(rates), median(micros)}
}

func (b *broker) checkCount() {
	require.Equal(b.t, b.waiting.Load(), b.count("SELECT count(*) FROM messages"), "%s: waiting messages", b.s.name)
}
