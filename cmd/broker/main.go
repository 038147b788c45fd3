// Command broker is an example: a small message broker with delayed delivery, built on
// server/embedded. It has no authentication, and is not part of Fasti's releases.
//
//	POST   /topics/{topic}?delay=5s&every=1h&id=m1    produces the request's body once for each ID, and returns that
//	POST   /topics/{topic}/leases?wait=20s&lease=30s  returns due messages, waiting for some if need be
//	POST   /leases?topic=a&topic=b                    does the same, with an equal share for each topic
//	DELETE /messages/{id}?version=1                   acknowledges a leased message
//	POST   /messages/{id}/failures?version=1          retries it later, or makes it a dead letter
//	POST   /topics/{topic}/keys/{key}?id=m1           produces a message that stays in order with the others of its key
//	POST   /topics/{topic}/key-leases                 leases keys, and returns the first message of each
//	DELETE /topics/{topic}/keys/{key}?version=1       acknowledges that message
//	GET    /topics/{topic}                            returns the broker that the topic's clients should use
//	GET    /status                                    says whether the broker is ready, and its data replicated
//
// With --cluster 3, the command runs three brokers that replicate their messages among themselves.
// docs/queue-recipes.md explains the SQL statements.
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
	"strings"
	"syscall"
	"time"

	"github.com/dejaq/fasti/server/embedded"
)

// settings are the flags.
type settings struct {
	dir, http, rpc, join, tokenFile string
	brokers                         int
}

func main() {
	var s settings
	flag.StringVar(&s.dir, "data", "", "data `directory` (default: keep messages in memory)")
	flag.StringVar(&s.http, "http", "127.0.0.1:8080", "`address` to listen on")
	flag.IntVar(&s.brokers, "cluster", 0, "run a `number` of brokers as processes, on consecutive ports")
	flag.StringVar(&s.rpc, "rpc", "127.0.0.1:7480", "with --join or --cluster: `address` to listen on for other brokers")
	flag.StringVar(&s.join, "join", "", "comma-separated --rpc `addresses` of all brokers of a cluster")
	flag.StringVar(&s.tokenFile, "token-file", "", "with --join: `file` with the secret that the brokers share")
	flag.Parse()
	if err := run(s); err != nil {
		slog.Error("the broker has stopped", slog.Any("error", err))
		os.Exit(1)
	}
}

func run(s settings) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if s.brokers > 0 {
		return runCluster(ctx, s, os.Stdout)
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", s.http)
	if err != nil {
		return err
	}
	defer func() { _ = listener.Close() }()
	slog.Info("listening", slog.String("address", listener.Addr().String()))
	if s.join == "" {
		return serve(ctx, s.dir, listener)
	}
	token, err := readToken(s.tokenFile)
	if err != nil {
		return err
	}
	// Every broker has Join, also the first. One whose directory is lost then replaces its former self.
	// Without Join it would found a second cluster.
	return serveWith(ctx, s.dir, listener, embedded.Options{RPC: s.rpc, Join: strings.Split(s.join, ","), Token: token, ReplaceSelf: true})
}

// serve runs a broker that has no others.
func serve(ctx context.Context, dir string, listener net.Listener) error {
	return serveWith(ctx, dir, listener, embedded.Options{})
}

// serveWith answers requests until ctx ends or the database stops.
func serveWith(ctx context.Context, dir string, listener net.Listener, options embedded.Options) (err error) {
	options.Logger = slog.With(slog.String("broker", listener.Addr().String()))
	db, err := embedded.Open(ctx, dir, options)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	q, err := openQueue(ctx, db.ConnConfig())
	if err != nil {
		return err
	}
	defer q.close()
	self := &member{db: db, q: q, url: "http://" + listener.Addr().String()}
	// Statements fail while most other brokers are still starting.
	for {
		err := q.createTables(ctx)
		if err == nil {
			err = self.register(ctx)
		}
		if err == nil {
			break
		}
		slog.Warn("failed to prepare the tables; trying again", slog.Any("error", err))
		select {
		case <-ctx.Done():
			return nil
		case <-db.Done():
			return db.Err()
		case <-time.After(time.Second):
		}
	}
	q.startListening(ctx, db.ConnConfig())

	mux := routes(q)
	self.addRoutes(mux)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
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
