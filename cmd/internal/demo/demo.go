package demo

import (
	"bytes"
	"compress/gzip"
	"context"
	_ "embed" // for the flights
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/server/node"
	"github.com/dejaq/fasti/server/prom/query"
)

//go:embed flights-100k.csv.gz
var flights []byte

// cacheBytes is enough for the demo's data.
const cacheBytes = 128 << 20

// examples are the queries that the demo suggests. Each begins with a comment.
var examples = []string{
	`-- Departures and their average delay by the hour.
SELECT time_bucket('1 hour', ts) AS hour, count(*) AS departures, round(avg(delay), 1) AS avg_delay
FROM flights GROUP BY hour ORDER BY hour;`,

	`-- The busy airports with the longest delays.
SELECT origin, count(*) AS departures, percentile_disc(0.95) WITHIN GROUP (ORDER BY delay) AS p95_delay
FROM flights GROUP BY origin HAVING count(*) > 1000 ORDER BY p95_delay DESC LIMIT 10;`,

	`-- The messages that fall due in each of the next minutes.
SELECT time_bucket('1 minute', due_at) AS minute, count(*) AS messages
FROM messages GROUP BY minute ORDER BY minute;`,

	`-- The messages that were acknowledged in the last minutes. Run it again to see it grow.
SELECT time_bucket('5 seconds', ts) AS time, topic, count(*) AS acknowledged
FROM deliveries WHERE ts > now() - interval '5 minutes' GROUP BY time, topic ORDER BY time, topic;`,
}

// Options configures Run. All fields are required.
type Options struct {
	// SQL and HTTP are the addresses to listen on.
	SQL, HTTP string
	// Out gets the instructions, in one write, when the demo is ready.
	Out    io.Writer
	Logger *slog.Logger
	// OnFatal is node.Options.OnFatal.
	OnFatal func(error)
}

// OrFreePort returns address if it can be listened on, and otherwise its host with port 0.
func OrFreePort(address string) string {
	l, err := net.Listen("tcp", address)
	if err != nil {
		host, _, _ := net.SplitHostPort(address)
		return net.JoinHostPort(host, "0")
	}
	_ = l.Close()
	return address
}

// Run runs the demo until ctx ends, which is not an error.
func Run(ctx context.Context, o Options) error {
	c := config.Default()
	c.Memory, c.SQL, c.HTTP, c.RPC, c.Cache = true, o.SQL, o.HTTP, "", cacheBytes
	n, err := node.Start(ctx, node.Options{Config: c, PromQL: query.New(), Logger: o.Logger, OnFatal: o.OnFatal})
	if err == nil {
		err = serve(ctx, n, o)
	}
	if ctx.Err() != nil {
		err = nil
	}
	if n != nil {
		err = errors.Join(err, n.Close(context.WithoutCancel(ctx)))
	}
	return err
}

func serve(ctx context.Context, n *node.Node, o Options) error {
	conn, err := connect(ctx, n)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close(context.WithoutCancel(ctx)) }()
	if err := loadFlights(ctx, conn); err != nil {
		return fmt.Errorf("load the flights: %w", err)
	}
	if err := createQueue(ctx, conn); err != nil {
		return fmt.Errorf("create the queue: %w", err)
	}
	if _, err := io.WriteString(o.Out, instructions(n)); err != nil {
		return err
	}
	runQueue(ctx, conn, o.Logger)
	<-ctx.Done()
	return nil
}

func connect(ctx context.Context, n *node.Node) (*pgconn.PgConn, error) {
	// The PG* variables are meant for some other server, so everything that they could set is overridden.
	c, err := pgconn.ParseConfig("host=demo port=5433 user=fasti dbname=fasti sslmode=disable sslnegotiation=postgres " +
		"sslrootcert='' channel_binding=disable require_auth='' target_session_attrs=any connect_timeout=0")
	if err != nil {
		return nil, err
	}
	c.RuntimeParams = map[string]string{"application_name": "fasti demo"}
	c.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil }
	c.DialFunc = n.DialFunc
	return pgconn.ConnectConfig(ctx, c)
}

func loadFlights(ctx context.Context, conn *pgconn.PgConn) error {
	const create = `
		CREATE TABLE flights (ts timestamp NOT NULL, delay int, distance int, origin text, destination text) WITH (slice = '1 day');
		COMMENT ON TABLE flights IS 'US airline departures of 2001-01-01 to 2001-01-07, from the Bureau of Transportation Statistics'`
	if err := conn.Exec(ctx, create).Close(); err != nil {
		return err
	}
	csv, err := gzip.NewReader(bytes.NewReader(flights))
	if err != nil {
		return err
	}
	if _, err := conn.CopyFrom(ctx, csv, "COPY flights FROM STDIN (FORMAT csv, HEADER)"); err != nil {
		return err
	}
	return conn.Exec(ctx, "ANALYZE flights").Close()
}

func instructions(n *node.Node) string {
	host, port, _ := net.SplitHostPort(reachable(n.SQL()))
	return fmt.Sprintf(`Fasti is running in memory. Ctrl-C stops it and discards all data.

  Console:  http://%s/
  SQL:      psql -h %s -p %s -U fasti

  flights     100,000 US departures of January 2001 (Bureau of Transportation Statistics)
  messages    a queue whose messages are being produced, leased and acknowledged
  deliveries  the acknowledgements of the last hour

Queries to try:

%s
`, reachable(n.HTTP()), host, port, strings.Join(examples, "\n\n"))
}

// reachable replaces a wildcard host by loopback, from where a client needs no password.
func reachable(address string) string {
	if host, port, _ := net.SplitHostPort(address); net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return address
}
