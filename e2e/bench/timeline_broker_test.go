package bench

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// broker is the workload of TestTimeline on one system.
type broker struct {
	workload
	conns []*pgx.Conn
	// made counts all messages that were ever scheduled.
	made, waiting atomic.Int64
	// clock is the simulated time in µs. It begins a day ahead, so that the backlog is never due by the real clock.
	clock atomic.Int64
}

// newBroker creates the table, unless an earlier run has left it.
func newBroker(t *testing.T, s *system, options string) *broker {
	b := &broker{workload: workload{t: t, noise: make([]byte, 1<<26), bodyBytes: *timelineBody}}
	for i := range b.noise {
		b.noise[i] = '0' + byte(rand.IntN(64))
	}
	b.connectTo(s)
	if b.count("SELECT count(*) FROM pg_tables WHERE tablename = 'progress'") > 0 {
		b.made.Store(b.count("SELECT made FROM progress"))
		b.waiting.Store(b.count("SELECT waiting FROM progress"))
		b.clock.Store(b.count("SELECT clock FROM progress"))
		return b
	}
	b.clock.Store(time.Now().Add(24 * time.Hour).UnixMicro())
	s.exec(t, "CREATE TABLE messages (id "+*timelineID+" PRIMARY KEY, bucket int NOT NULL, at timestamptz NOT NULL, "+
		"version int NOT NULL DEFAULT 0, body text)"+options)
	if *timelineRanges {
		s.exec(t, "CREATE INDEX ON messages (id, at)")
	} else {
		s.exec(t, "CREATE INDEX ON messages (bucket, at)")
	}
	if *timelineRanges && !s.isFasti() {
		s.exec(t, "CREATE INDEX ON messages (at)") // as due_column does
	}
	return b
}

// saveProgress lets a later run go on with the backlog.
func (b *broker) saveProgress() {
	b.s.exec(b.t, "DROP TABLE IF EXISTS progress")
	b.s.exec(b.t, fmt.Sprintf("CREATE TABLE progress AS SELECT %d::int8 AS made, %d::int8 AS waiting, %d::int8 AS clock",
		b.made.Load(), b.waiting.Load(), b.clock.Load()))
}

func (b *broker) connectTo(s *system) {
	b.s = s
	b.conns = b.connect(cycleWorkers)
}

// rowBytes returns the size of a message's values.
func (b *broker) rowBytes() int64 {
	return map[string]int64{"text": 36, "uuid": 16}[*timelineID] + 4 + 8 + 4 + int64(b.bodyBytes)
}

// bucketOf returns the bucket of the nth message.
func bucketOf(n int64) int64 {
	return int64(uint64(n)*0x9e3779b97f4a7c15>>33) % int64(*timelineBuckets)
}

// rangeStart returns how the IDs of a bucket begin, if leases take ranges of keys.
func rangeStart(bucket int64) string { return fmt.Sprintf("%04d", bucket) }

// idOf returns the ID of the nth message.
func idOf(n int64) string {
	if *timelineRanges {
		return rangeStart(bucketOf(n)) + randomID(n)[4:]
	}
	return randomID(n)
}

// randomID returns a string that looks like a random UUID.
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
			return []any{idOf(first + int64(i)), bucketOf(first + int64(i)), due(), string(b.body())}, nil
		}))
	b.waiting.Add(count)
	return err
}

// loadBatch is the number of messages in each COPY of a load.
const loadBatch = 5000

// fill schedules messages until so many wait, and returns their rate.
func (b *broker) fill(backlog int64) float64 {
	return b.scheduleAll(backlog-b.waiting.Load(), b.future)
}

// scheduleAll is schedule on all connections. It returns the rate.
func (b *broker) scheduleAll(count int64, due func() time.Time) float64 {
	rate := perSecond(b.run(b.conns, untilExhausted, func(c *pgx.Conn, n int64) (int64, error) {
		if n*loadBatch >= count {
			return 0, errExhausted
		}
		return loadBatch, b.schedule(c, loadBatch, due)
	}))
	b.s.exec(b.t, "ANALYZE messages")
	return rate
}

// leaseMessages takes a bucket and the time.
const leaseMessages = `UPDATE messages SET at = $2::timestamptz + interval '30 seconds', version = version + 1 WHERE id IN
	(SELECT id FROM messages WHERE bucket = $1 AND at <= $2 ORDER BY at LIMIT 100 FOR UPDATE SKIP LOCKED) RETURNING id::text, body`

// lease takes the due messages of a bucket, and returns their IDs.
func (b *broker) lease(c *pgx.Conn, bucket int64, now time.Time) ([]any, error) {
	if !*timelineRanges {
		return b.firstColumn(c, leaseMessages, bucket, now)
	}
	const update, returning = "UPDATE messages SET at = GREATEST($1::timestamptz, at) + interval '30 seconds', version = version + 1", " RETURNING id::text, body"
	where := " WHERE id >= $2 AND id < $3 AND at <= $1 LIMIT $4"
	if !b.s.isFasti() { // PostgreSQL has no UPDATE … LIMIT
		where = " WHERE id IN (SELECT id FROM messages" + where + " FOR UPDATE SKIP LOCKED)"
	}
	return b.firstColumn(c, update+where+returning, now, rangeStart(bucket), rangeStart(bucket+1), queueBatch)
}

// acknowledge deletes leased messages.
func (b *broker) acknowledge(c *pgx.Conn, ids []any) error {
	sql, args := "DELETE FROM messages WHERE id = ANY ($1)", []any{ids}
	if *timelineRanges && len(ids) > 0 {
		holders := make([]string, len(ids))
		for i := range holders {
			holders[i] = "$" + strconv.Itoa(i+1)
		}
		sql, args = "DELETE FROM messages WHERE id IN ("+strings.Join(holders, ", ")+")", ids
	}
	tag, err := c.Exec(b.t.Context(), sql, args...)
	b.waiting.Add(-tag.RowsAffected())
	// The other workers cancel one message each in the meantime, which may be among these.
	if err == nil && tag.RowsAffected() < int64(len(ids)-cycleWorkers) {
		err = fmt.Errorf("%d of %d leased messages were acknowledged", tag.RowsAffected(), len(ids))
	}
	return err
}

// tick advances the simulated clock by the time in which one batch falls due, and returns it.
func (b *broker) tick() time.Time {
	return time.UnixMicro(b.clock.Add(queueBatch * b.horizon() / b.waiting.Load()))
}

// handle takes the due messages of a bucket through their cycle, and returns their number.
func (b *broker) handle(c *pgx.Conn, bucket int64) (int64, error) {
	ids, err := b.lease(c, bucket, b.tick())
	if err == nil {
		err = b.acknowledge(c, ids)
	}
	if err == nil {
		err = b.schedule(c, int64(len(ids)), b.future)
	}
	if err != nil {
		return 0, err
	}
	other := idOf(rand.Int64N(b.made.Load()))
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
	// Each bucket begins with a batch that is due. Otherwise the first leases from many buckets would be nearly empty.
	for range *timelineBuckets {
		b.tick()
	}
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
