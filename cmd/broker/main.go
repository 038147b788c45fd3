// Command broker is an example: a small message broker with delayed delivery, built on
// server/embedded. It has no authentication, and is not part of Fasti's releases.
//
//	POST   /topics/{topic}?delay=5s                   produces the request's body, and returns its ID
//	POST   /topics/{topic}/leases?wait=20s&lease=30s  returns due messages, waiting for some if need be
//	DELETE /messages/{id}?version=1                   acknowledges a leased message
//
// docs/queues.md explains the SQL statements.
package main

import (
	"context"
	"errors"
	"flag"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/dejaq/fasti/server/embedded"
)

func main() {
	dir := flag.String("data", "", "data `directory` (default: keep messages in memory)")
	address := flag.String("http", "127.0.0.1:8080", "`address` to listen on")
	flag.Parse()
	if err := run(*dir, *address); err != nil {
		slog.Error("the broker has stopped", slog.Any("error", err))
		os.Exit(1)
	}
}

func run(dir, address string) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer func() { _ = listener.Close() }()
	slog.Info("listening", slog.String("address", listener.Addr().String()))
	return serve(ctx, dir, listener)
}

// serve answers requests until ctx ends or the database stops.
func serve(ctx context.Context, dir string, listener net.Listener) (err error) {
	db, err := embedded.Open(ctx, dir, embedded.Options{Logger: slog.Default()})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	q, err := openQueue(ctx, db.ConnConfig())
	if err != nil {
		return err
	}
	defer q.close()

	server := &http.Server{Handler: routes(q), ReadHeaderTimeout: 10 * time.Second}
	defer func() { _ = server.Close() }()
	served := make(chan error, 1)
	go func() { served <- server.Serve(listener) }()
	select {
	case <-ctx.Done():
		return nil
	case <-db.Done(): // for example because the disk is full
		return db.Err()
	case err := <-served:
		return err
	}
}
