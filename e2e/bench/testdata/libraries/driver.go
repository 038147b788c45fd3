// Command driver drives a queue library of Go for TestLibraries, whose comment describes the dialogue. It
// is a module of its own, so that the server does not depend on those libraries.
//
//	driver LIBRARY URL JOBS WORKERS SECONDS
package main

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/ThreeDotsLabs/watermill"
	watermillsql "github.com/ThreeDotsLabs/watermill-sql/v4/pkg/sql"
	"github.com/ThreeDotsLabs/watermill/message"
	"github.com/jackc/pgx/v5/pgxpool"
	"github.com/riverqueue/river"
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
)

// queue is a library whose schema is installed.
type queue struct {
	add func(numbers []int)
	// start begins to pass jobs to handle, and stop returns when the workers have ended.
	start func(handle func(number int)) (stop func())
}

func exitOn(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func orExit[T any](v T, err error) T {
	exitOn(err)
	return v
}

type countJob struct{ Number int }

func (countJob) Kind() string { return "count" }

func openRiver(ctx context.Context, pool *pgxpool.Pool, workers int) queue {
	driver, logger := riverpgxv5.New(pool), slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError}))
	orExit(orExit(rivermigrate.New(driver, &rivermigrate.Config{Logger: logger})).Migrate(ctx, rivermigrate.DirectionUp, nil))
	producer := orExit(river.NewClient(driver, &river.Config{Logger: logger}))
	add := func(numbers []int) {
		var jobs []river.InsertManyParams
		for _, n := range numbers {
			jobs = append(jobs, river.InsertManyParams{Args: countJob{n}})
		}
		orExit(producer.InsertMany(ctx, jobs))
	}
	return queue{add, func(handle func(int)) func() {
		config := &river.Config{
			Logger: logger, Workers: river.NewWorkers(), FetchCooldown: 2 * time.Millisecond, FetchPollInterval: 20 * time.Millisecond,
			Queues: map[string]river.QueueConfig{river.QueueDefault: {MaxWorkers: workers}},
		}
		river.AddWorker(config.Workers, river.WorkFunc(func(_ context.Context, job *river.Job[countJob]) error {
			handle(job.Args.Number)
			return nil
		}))
		client := orExit(river.NewClient(driver, config))
		exitOn(client.Start(ctx))
		return func() { exitOn(client.Stop(ctx)) }
	}}
}

// openWatermill gives each worker a topic, because the messages of one topic are consumed one at a time.
func openWatermill(ctx context.Context, pool *pgxpool.Pool, workers int) queue {
	db, schema, logger := watermillsql.BeginnerFromPgx(pool), watermillsql.DefaultPostgreSQLSchema{}, watermill.NopLogger{}
	publisher := orExit(watermillsql.NewPublisher(db, watermillsql.PublisherConfig{SchemaAdapter: schema}, logger))
	config := watermillsql.SubscriberConfig{SchemaAdapter: schema, OffsetsAdapter: watermillsql.DefaultPostgreSQLOffsetsAdapter{}}
	subscriber := orExit(watermillsql.NewSubscriber(db, config, logger))
	topics := make([]string, workers)
	for i := range topics {
		topics[i] = "count" + strconv.Itoa(i)
		exitOn(subscriber.SubscribeInitialize(topics[i]))
	}
	add := func(numbers []int) {
		messages := make([][]*message.Message, workers)
		for _, n := range numbers {
			messages[n%workers] = append(messages[n%workers], message.NewMessage(watermill.NewUUID(), []byte(strconv.Itoa(n))))
		}
		for i, list := range messages {
			if list != nil {
				exitOn(publisher.Publish(topics[i], list...))
			}
		}
	}
	return queue{add, func(handle func(int)) func() {
		for _, topic := range topics {
			messages := orExit(subscriber.Subscribe(ctx, topic))
			go func() {
				for m := range messages {
					handle(orExit(strconv.Atoi(string(m.Payload))))
					m.Ack()
				}
			}()
		}
		return func() { exitOn(subscriber.Close()) }
	}}
}

func main() {
	ctx, number := context.Background(), func(i int) int { return orExit(strconv.Atoi(os.Args[i])) }
	backlog, workers, seconds := number(3), number(4), number(5)
	config := orExit(pgxpool.ParseConfig(os.Args[2]))
	config.MaxConns = int32(workers + 4)
	open := map[string]func(context.Context, *pgxpool.Pool, int) queue{"River": openRiver, "watermill-sql": openWatermill}[os.Args[1]]
	q := open(ctx, orExit(pgxpool.NewWithConfig(ctx, config)), workers)
	var batch []int
	for n := range backlog {
		if batch = append(batch, n); len(batch) == 500 || n == backlog-1 {
			q.add(batch)
			batch = nil
		}
	}
	fmt.Println(backlog)
	orExit(bufio.NewReader(os.Stdin).ReadString('\n'))

	working, end := context.WithTimeout(ctx, time.Duration(seconds)*time.Second)
	defer end()
	var mu sync.Mutex
	done := map[int]bool{}
	stop := q.start(func(n int) {
		mu.Lock()
		defer mu.Unlock()
		if done[n] {
			exitOn(fmt.Errorf("job %d has run twice", n))
		}
		if done[n] = true; len(done) == backlog {
			end()
		}
	})
	<-working.Done()
	stop()
	mu.Lock()
	defer mu.Unlock()
	fmt.Println(len(done))
}
