package bench

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/stretchr/testify/require"
)

// lateness lets 1,000 messages a second fall due by the real clock. It measures the time from then until a
// listening consumer has leased each body, and describes the result. loadRate is that of the backlog, or 0
// if there is none. With a backlog, further messages first push the measured ones out of memory.
func (b *broker) lateness(loadRate float64) string {
	const probes, pause, pushed = 10_000, time.Millisecond, 800_000
	t, c := b.t, b.conns[0]
	start := time.Now().Add(2 * time.Second).Truncate(time.Millisecond)
	if loadRate > 0 {
		start = start.Add(time.Duration(2*pushed/loadRate) * time.Second)
	}
	first, due, count := b.made.Load(), map[string]time.Time{}, int64(0)
	require.NoError(t, b.schedule(c, probes, func() time.Time {
		at := start.Add(time.Duration(count) * pause)
		due[randomID(first+count)], count = at, count+1
		return at
	}))
	if loadRate > 0 {
		b.fill(b.waiting.Load() + pushed)
	}
	ctx, cancel := context.WithDeadline(t.Context(), start.Add(time.Minute))
	defer cancel()
	_, err := c.Exec(ctx, "LISTEN messages_due")
	require.NoError(t, err)
	require.Positive(t, time.Until(start), "the messages fell due before the consumer listened")

	var late []time.Duration
	for len(due) > 0 {
		// One lease answers all notifications for its bucket that have arrived.
		var buckets []string
		for wait := ctx; ; {
			n, err := c.WaitForNotification(wait)
			if n == nil {
				require.NotEmpty(t, buckets, "%d messages were not announced: %v", len(due), err)
				break
			}
			if !slices.Contains(buckets, n.Payload) {
				buckets = append(buckets, n.Payload)
			}
			wait = ended(ctx)
		}
		for _, payload := range buckets {
			bucket, err := strconv.Atoi(payload)
			require.NoError(t, err)
			late = b.drain(bucket, due, late)
		}
	}
	_, err = c.Exec(ctx, "UNLISTEN messages_due")
	require.NoError(t, err)
	slices.Sort(late)
	require.GreaterOrEqual(t, late[0], time.Duration(0), "a message was early")
	return fmt.Sprintf("lateness of %.1f ms in the median, and %.1f ms at the 99th percentile", millis(late[len(late)/2]), millis(late[len(late)*99/100]))
}

// ended returns a context in which a connection returns only the notifications that it has received already.
func ended(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	cancel()
	return ctx
}

// drain leases and acknowledges the due messages of a bucket. It takes them out of due, and appends their lateness.
func (b *broker) drain(bucket int, due map[string]time.Time, late []time.Duration) []time.Duration {
	for c := b.conns[0]; ; {
		ids, err := b.firstColumn(c, leaseMessages, bucket, time.Now())
		leased := time.Now()
		require.NoError(b.t, err)
		for _, id := range ids {
			at, ok := due[fmt.Sprint(id)]
			require.True(b.t, ok, "message %v is not due, or was leased twice", id)
			delete(due, fmt.Sprint(id))
			late = append(late, leased.Sub(at))
		}
		if len(ids) > 0 {
			require.NoError(b.t, b.acknowledge(c, ids))
		}
		if len(ids) < queueBatch {
			return late
		}
	}
}
