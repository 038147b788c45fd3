package bench

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// burst lets so many further messages fall due in one second, and returns the rate at which the workers
// lease and acknowledge them. The rate is the median of three spans, or of as many as the messages last.
func (b *broker) burst(count int64) float64 {
	second := b.clock.Load()
	b.scheduleAll(count, func() time.Time { return time.UnixMicro(second + rand.Int64N(time.Second.Microseconds())) })
	now := time.UnixMicro(b.clock.Add(time.Second.Microseconds()))
	var rates []float64
	for left := count; len(rates) < 3 && left > count/10; {
		var taken atomic.Int64
		handled, elapsed := b.run(b.conns, *spanFlag, func(c *pgx.Conn, n int64) (int64, error) {
			if taken.Add(queueBatch) > left-count/10 {
				return 0, errExhausted // the first buckets are about to run empty
			}
			ids, err := b.lease(c, n%int64(*timelineBuckets), now)
			if err == nil {
				err = b.acknowledge(c, ids)
			}
			return int64(len(ids)), err
		})
		rates, left = append(rates, perSecond(handled, elapsed)), left-taken.Load()
	}
	return median(rates)
}

// leaseBesideLoad returns the 99th percentile of the time that a lease takes while one producer loads at full speed.
func (b *broker) leaseBesideLoad() time.Duration {
	var times []time.Duration
	producer := b.conns[0]
	b.run(b.conns[:2], 3**spanFlag, func(c *pgx.Conn, _ int64) (int64, error) {
		if c == producer {
			return 0, b.schedule(c, loadBatch, b.future)
		}
		began := time.Now()
		ids, err := b.lease(c, int64(len(times)%*timelineBuckets), b.tick())
		if times = append(times, time.Since(began)); err != nil {
			return 0, err
		}
		return 0, b.acknowledge(c, ids)
	})
	require.NotEmpty(b.t, times)
	slices.Sort(times)
	return times[len(times)*99/100]
}

// cycleBesideMove moves the queue to another group. It returns the cost of the cycle meanwhile, and how long the move took.
func (b *broker) cycleBesideMove(cpu func() time.Duration) (_ cycleCost, took time.Duration) {
	moved, before := make(chan error, 1), cpu()
	go func() {
		_, err := b.s.conn.Exec(b.t.Context(), `SELECT fasti.move_shards('messages', (SELECT min(group_id) FROM fasti.groups
			WHERE group_id > 0 AND group_id NOT IN (SELECT group_id FROM fasti.shards WHERE table_name = 'messages')))`)
		moved <- err
	}()
	count, took := b.run(b.conns, untilExhausted, func(c *pgx.Conn, n int64) (int64, error) {
		if len(moved) > 0 {
			return 0, errExhausted
		}
		return b.handle(c, n%int64(*timelineBuckets))
	})
	require.NoError(b.t, <-moved)
	return cycleCost{perSecond(count, took), float64((cpu() - before).Microseconds()) / float64(count)}, took
}
