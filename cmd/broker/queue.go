package main

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	// leaseSize is how many messages or keys a lease takes at most. Its topics get equal shares.
	leaseSize = 100
	// firstPause is the time until a message that has failed once is due again.
	firstPause = time.Second
)

// message is a leased message. Its Version is the fencing token that acknowledges it.
type message struct {
	ID       string `json:"id"`
	Version  int64  `json:"version"`
	Topic    string `json:"topic"`
	Attempts int    `json:"attempts"`
	Body     string `json:"body"`
}

// keyMessage is the first message of a leased key.
type keyMessage struct {
	Key     string `json:"key"`
	Version int64  `json:"version"`
	Body    string `json:"body"`
}

// queue stores messages, and wakes the consumers that wait for them.
type queue struct {
	pool          *pgxpool.Pool
	stopListening context.CancelFunc
	listener      sync.WaitGroup

	mu sync.Mutex
	// sleepers has the wake-up channel and the topics of each running call of awaitLease.
	sleepers map[chan struct{}][]string
}

func openQueue(ctx context.Context, connConfig *pgx.ConnConfig) (*queue, error) {
	poolConfig, err := pgxpool.ParseConfig("")
	if err != nil {
		return nil, err
	}
	poolConfig.ConnConfig = connConfig
	q := &queue{stopListening: func() {}, sleepers: map[chan struct{}][]string{}}
	if q.pool, err = pgxpool.NewWithConfig(ctx, poolConfig); err != nil {
		return nil, err
	}
	return q, nil
}

// createTables may run on all brokers at once.
func (q *queue) createTables(ctx context.Context) error {
	_, err := q.pool.Exec(ctx, schemaSQL+"; CREATE TABLE IF NOT EXISTS brokers (node_id int PRIMARY KEY, url text NOT NULL)")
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

// change runs a statement, and reports whether it has found a row to change.
func (q *queue) change(ctx context.Context, sql string, args ...any) (bool, error) {
	tag, err := q.pool.Exec(ctx, sql, args...)
	return tag.RowsAffected() > 0, err
}

// awaitLease runs a statement that leases rows of some topics. It sleeps for up to wait while none is due.
func awaitLease[T any](ctx context.Context, q *queue, topics []string, wait time.Duration, sql string, args ...any) ([]T, error) {
	// Register before the first lease. Otherwise a notification could arrive in between and be missed.
	wake := make(chan struct{}, 1)
	q.mu.Lock()
	q.sleepers[wake] = topics
	q.mu.Unlock()
	defer func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		delete(q.sleepers, wake)
	}()

	timeout := time.After(wait)
	for {
		rows, err := q.pool.Query(ctx, sql, args...)
		if err != nil {
			return nil, err
		}
		leased, err := pgx.CollectRows(rows, pgx.RowToStructByPos[T])
		if err != nil || len(leased) > 0 {
			return leased, err
		}
		select {
		case <-wake: // another consumer may be faster, and then this one sleeps again
		case <-timeout:
			return leased, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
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
	if _, err := conn.Exec(ctx, "LISTEN messages_due; LISTEN keys_due"); err != nil {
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
		if slices.Contains(awaited, topic) {
			select {
			case wake <- struct{}{}:
			default: // it has a wake-up already
			}
		}
	}
}
