package main

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// With due_column, Fasti notifies the channel messages_due when a message becomes due. The payload
// is the message's topic.
const schema = `
CREATE TABLE IF NOT EXISTS messages (
	id      text PRIMARY KEY DEFAULT gen_random_uuid(),
	topic   text NOT NULL,
	at      timestamptz NOT NULL,
	version int NOT NULL DEFAULT 0,
	body    text NOT NULL
) WITH (due_column = 'at', due_by = 'topic');
CREATE INDEX IF NOT EXISTS messages_by_topic ON messages (topic, at);
CREATE TABLE IF NOT EXISTS brokers (node_id int PRIMARY KEY, url text NOT NULL)`

// message is a leased message. Its Version is the fencing token that acknowledges it.
type message struct {
	ID      string `json:"id"`
	Version int    `json:"version"`
	Body    string `json:"body"`
}

// queue stores messages, and wakes the consumers that wait for them.
type queue struct {
	pool          *pgxpool.Pool
	stopListening context.CancelFunc
	listener      sync.WaitGroup

	mu sync.Mutex
	// sleepers has the wake-up channel and the topic of each running call of awaitLease.
	sleepers map[chan struct{}]string
}

func openQueue(ctx context.Context, connConfig *pgx.ConnConfig) (*queue, error) {
	poolConfig, err := pgxpool.ParseConfig("")
	if err != nil {
		return nil, err
	}
	poolConfig.ConnConfig = connConfig
	q := &queue{stopListening: func() {}, sleepers: map[chan struct{}]string{}}
	if q.pool, err = pgxpool.NewWithConfig(ctx, poolConfig); err != nil {
		return nil, err
	}
	return q, nil
}

// createTables may run on all brokers at once.
func (q *queue) createTables(ctx context.Context) error {
	_, err := q.pool.Exec(ctx, schema)
	return err
}

func (q *queue) startListening(ctx context.Context, connConfig *pgx.ConnConfig) {
	ctx, q.stopListening = context.WithCancel(ctx)
	q.listener.Go(func() { q.keepListening(ctx, connConfig) })
}

func (q *queue) close() {
	q.stopListening()
	q.listener.Wait()
	q.pool.Close()
}

func (q *queue) produce(ctx context.Context, topic, body string, delay time.Duration) (id string, err error) {
	err = q.pool.QueryRow(ctx, "INSERT INTO messages (topic, at, body) VALUES ($1, now() + $2::interval, $3) RETURNING id",
		topic, delay, body).Scan(&id)
	return id, err
}

// lease takes up to 100 due messages, and hides them from other consumers for the given length.
func (q *queue) lease(ctx context.Context, topic string, length time.Duration) ([]message, error) {
	rows, err := q.pool.Query(ctx, `
		UPDATE messages SET at = now() + $2::interval, version = version + 1
		WHERE id IN (SELECT id FROM messages WHERE topic = $1 AND at <= now()
		             ORDER BY at LIMIT 100 FOR UPDATE SKIP LOCKED)
		RETURNING id, version, body`, topic, length)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowToStructByPos[message])
}

// awaitLease is like lease, but sleeps for up to wait while no message is due.
func (q *queue) awaitLease(ctx context.Context, topic string, length, wait time.Duration) ([]message, error) {
	// Register before the first lease. Otherwise a notification could arrive in between and be missed.
	wake := make(chan struct{}, 1)
	q.mu.Lock()
	q.sleepers[wake] = topic
	q.mu.Unlock()
	defer func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		delete(q.sleepers, wake)
	}()

	timeout := time.After(wait)
	for {
		messages, err := q.lease(ctx, topic, length)
		if err != nil || len(messages) > 0 {
			return messages, err
		}
		select {
		case <-wake: // another consumer may be faster, and then this one sleeps again
		case <-timeout:
			return messages, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// acknowledge deletes a message. It reports false if the message is gone or was leased again.
func (q *queue) acknowledge(ctx context.Context, id string, version int32) (bool, error) {
	tag, err := q.pool.Exec(ctx, "DELETE FROM messages WHERE id = $1 AND version = $2", id, version)
	return tag.RowsAffected() == 1, err
}

// keepListening reconnects after errors. No wake-up is lost meanwhile, because LISTEN announces the
// topics that have due messages.
func (q *queue) keepListening(ctx context.Context, connConfig *pgx.ConnConfig) {
	for {
		err := q.listen(ctx, connConfig)
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
			slog.Warn("failed to listen for due messages; trying again", slog.Any("error", err))
		}
	}
}

// listen wakes the consumers of each topic that Fasti announces, until an error occurs.
func (q *queue) listen(ctx context.Context, connConfig *pgx.ConnConfig) error {
	conn, err := pgx.ConnectConfig(ctx, connConfig)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(ctx) }()
	if _, err := conn.Exec(ctx, "LISTEN messages_due"); err != nil {
		return err
	}
	for {
		notification, err := conn.WaitForNotification(ctx)
		if err != nil {
			return err
		}
		q.wake(notification.Payload)
	}
}

func (q *queue) wake(topic string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for wake, awaited := range q.sleepers {
		if awaited == topic {
			select {
			case wake <- struct{}{}:
			default: // it has a wake-up already
			}
		}
	}
}
