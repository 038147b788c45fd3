package recovery

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var skewsClocks = flag.Bool("storm-clocks", false, "TestLargeTransfers builds e2e/sicknode, runs it instead of the server, and also skews clocks")

// A large transfer changes the first bulkRows of a book, which take 7 MiB in one group. It leaves the spareRows alone.
const bulkRows, spareRows = 8000, 100

// Transfers of several MiB commit beside readers, small writers, packing and a subscriber, while nodes are
// killed and frozen. No read is torn or stale, and neither the tables nor their feeds lose a commit.
//
// For longer, and with skewed clocks: make storm.
func TestLargeTransfers(t *testing.T) {
	gotest.Slow(t)
	var program string
	if *skewsClocks {
		program = filepath.Join(t.TempDir(), "sicknode")
		out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, "../sicknode").CombinedOutput()
		require.NoError(t, err, "%s", out)
		// As in the fasti binary, etcd must not send the traffic between nodes to a proxy.
		t.Setenv("HTTPS_PROXY", "")
		t.Setenv("https_proxy", "")
	} else {
		fastitest.Parallel(t)
	}
	for _, size := range []int{1, 3} {
		t.Run(strconv.Itoa(size), func(t *testing.T) {
			fastitest.Parallel(t)
			c := &fastitest.Cluster{Program: program}
			for range size {
				c.Add(t, fastitest.NodeSpec{})
			}
			c.Await(t)
			fastitest.AwaitLeaders(t, c.DSN(), size)
			testLargeTransfers(t, unsteadyNodes{c})
		})
	}
}

func testLargeTransfers(t *testing.T, s place) {
	ctx, cancel := context.WithCancel(t.Context())
	var subscribers sync.WaitGroup
	defer subscribers.Wait()
	defer cancel()
	books := []*book{
		newBook(t, s, "regular", "PRIMARY KEY (id)) WITH (time_column = '', partitions = 1)"),
		newBook(t, s, "sliced", "PRIMARY KEY (id, ts)) WITH (time_column = 'ts', origin = '2024-01-01 00:00+00')"),
	}
	var clients []work
	dsn := s.DSN()
	for _, b := range books {
		clients = append(clients, paced(2*time.Second, b.transfer), paced(4*time.Second, b.pack),
			paced(100*time.Millisecond, b.readAll), paced(20*time.Millisecond, b.readOne),
			paced(50*time.Millisecond, b.touch(0, bulkRows)), paced(20*time.Millisecond, b.touch(bulkRows, spareRows)))
		subscribers.Go(func() { b.subscribe(ctx, dsn) })
	}
	storm(t, s, *stormFlag, min(*stormFlag/2, 10*time.Second), clients...)

	for _, b := range books {
		stored := b.awaitFeed(ctx, s.DSN())
		t.Logf("%s: %+v, of which %d and %d were acknowledged", b.name, stored, b.transfers.committed.Load(), b.touches.committed.Load())
		require.True(t, b.transfers.holds(stored.round), "large transfers are lost or repeated")
		require.True(t, b.touches.holds(stored.touches), "small updates are lost or repeated")
	}
}

// paced repeats a step until it is not refused, and then pauses for a random time up to a limit.
func paced(limit time.Duration, step work) work {
	return func(ctx context.Context, c *pgx.Conn) error {
		err := step(ctx, c)
		for outcome(err) == refused {
			err = step(ctx, c)
		}
		select {
		case <-time.After(rand.N(limit)):
		case <-ctx.Done():
		}
		return err
	}
}

// unsteadyNodes is a cluster of any size whose nodes are killed, frozen or get a wrong clock.
type unsteadyNodes struct{ *fastitest.Cluster }

func (c unsteadyNodes) strike(t *testing.T) {
	faults := []string{"killed", "killed", "frozen"}
	if *skewsClocks {
		// A single node would believe a clock that is ahead, and its timestamps would never return.
		faults = append(faults, []string{"behind", "ahead"}[:min(2, len(c.Nodes))]...)
	}
	i, fault := []int{c.Manager(t), rand.IntN(len(c.Nodes))}[rand.IntN(2)], faults[rand.IntN(len(faults))]
	// In a long storm, some faults outlast the time after which a coordinator is fenced.
	n, length := c.Nodes[i], rand.N(min(*stormFlag/4, 14*time.Second))
	t.Logf("node %d is %s for %v", i+1, fault, length)
	switch fault {
	case "killed":
		n.Kill()
		time.Sleep(length / 2)
		n.Restart(t)
	case "frozen":
		require.NoError(t, n.Signal(syscall.SIGSTOP))
		time.Sleep(length)
		require.NoError(t, n.Signal(syscall.SIGCONT))
	default:
		require.NoError(t, os.WriteFile(n.Dir+".fault", []byte(fault), 0o600))
		time.Sleep(length)
		require.NoError(t, os.Remove(n.Dir+".fault"))
	}
	c.Await(t)
}

// book is a table of balances whose sum is zero. Each row counts the large transfers (round) and the small
// updates (touches) that have changed it. A second table counts the transfers too.
type book struct {
	t                  *testing.T
	name               string
	transfers, touches tally
	// knownRound is the highest round that a client has committed or read.
	knownRound atomic.Int64

	// streamed has the totals of the feed so far. Only the subscriber uses the fields after it.
	streamed atomic.Pointer[bookTotals]
	position pglogrepl.LSN
	replica  [bulkRows + spareRows]bookTotals
}

type bookTotals struct{ round, touches int64 }

func newBook(t *testing.T, s place, name, layout string) *book {
	c := s.Connect(t)
	execAll(t, c, fmt.Sprintf(`CREATE TABLE %[1]s (id int, round int8, touches int8, balance int8, ts timestamptz, note text, %[2]s;
		CREATE INDEX ON %[1]s (round);
		CREATE TABLE %[1]s_rounds AS SELECT 0::int8 AS n;
		INSERT INTO %[1]s SELECT g, 0, 0, 0, '2024-01-01 00:00+00'::timestamptz + g * interval '1 s' FROM generate_series(0, %[3]d) g;
		CREATE PUBLICATION %[1]s FOR TABLE %[1]s`, name, layout, bulkRows+spareRows-1))
	execAll(t, c, "SELECT pg_create_logical_replication_slot('"+name+"', 'pgoutput')")
	return &book{t: t, name: name}
}

// transfer moves one unit from each row in the first half to one in the second.
func (b *book) transfer(ctx context.Context, c *pgx.Conn) error {
	var round int64
	err := pgx.BeginFunc(ctx, c, func(tx pgx.Tx) error {
		if err := tx.QueryRow(ctx, "UPDATE "+b.name+"_rounds SET n = n + 1 RETURNING n").Scan(&round); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, "UPDATE "+b.name+` SET round = round + 1, balance = balance + CASE WHEN 2 * id < $1 THEN -1 ELSE 1 END,
			note = repeat(md5(id || '/' || round), 28) WHERE id < $1`, bulkRows)
		return err
	})
	if b.transfers.add(outcome(err)); err == nil {
		b.observe(round, 0)
	}
	return err
}

// touch returns a client that updates one of so many rows.
func (b *book) touch(first, rows int) work {
	return func(ctx context.Context, c *pgx.Conn) error {
		tag, err := c.Exec(ctx, "UPDATE "+b.name+" SET touches = touches + 1 WHERE id = $1", first+rand.IntN(rows))
		if b.touches.add(outcome(err)); err == nil && tag.RowsAffected() != 1 {
			b.t.Errorf("%s: an update by key reports %s", b.name, tag)
		}
		return err
	}
}

func (b *book) pack(ctx context.Context, c *pgx.Conn) error {
	_, err := c.Exec(ctx, "VACUUM "+b.name)
	return err
}

// observe checks a round against the one that was known before the read began.
func (b *book) observe(round, known int64) {
	if round < known {
		b.t.Errorf("%s: a stale read shows round %d after round %d", b.name, round, known)
	}
	for old := b.knownRound.Load(); old < round && !b.knownRound.CompareAndSwap(old, round); {
		old = b.knownRound.Load()
	}
}

func (b *book) readOne(ctx context.Context, c *pgx.Conn) error {
	known, round := b.knownRound.Load(), int64(0)
	err := c.QueryRow(ctx, "SELECT round FROM "+b.name+" WHERE id = $1", rand.IntN(bulkRows)).Scan(&round)
	if errors.Is(err, pgx.ErrNoRows) {
		b.t.Errorf("%s: a row is missing", b.name)
	} else if err == nil {
		b.observe(round, known)
	}
	return err
}

func (b *book) readAll(ctx context.Context, c *pgx.Conn) error {
	known, touched := b.knownRound.Load(), b.touches.committed.Load()
	var rows, balance, rounds, touches, round, newest int64
	err := c.QueryRow(ctx, fmt.Sprintf(`SELECT count(*), coalesce(sum(balance), 0)::int8, coalesce(sum(round), 0)::int8, coalesce(sum(touches), 0)::int8,
		coalesce((SELECT n FROM %[1]s_rounds), -1), coalesce((SELECT round FROM %[1]s ORDER BY round DESC LIMIT 1), -1) FROM %[1]s`,
		b.name)).Scan(&rows, &balance, &rounds, &touches, &round, &newest)
	if err != nil {
		return err
	}
	if rows != bulkRows+spareRows || balance != 0 || rounds != round*bulkRows || newest != round {
		b.t.Errorf("%s: a torn read in round %d has %d rows, the balance %d, and %d rounds up to %d", b.name, round, rows, balance, rounds, newest)
	}
	if b.observe(round, known); touches < touched {
		b.t.Errorf("%s: a stale read shows %d of %d small updates", b.name, touches, touched)
	}
	return nil
}

// awaitFeed returns the table's totals once the feed agrees with them. It reads the table again each time,
// because an interrupted commit may still arrive.
func (b *book) awaitFeed(ctx context.Context, dsn string) (stored bookTotals) {
	for began := time.Now(); ; fastitest.PollPause(began) {
		c, err := pgx.Connect(ctx, dsn)
		if err == nil {
			err = errors.Join(b.readAll(ctx, c),
				c.QueryRow(ctx, "SELECT max(round), sum(touches)::int8 FROM "+b.name).Scan(&stored.round, &stored.touches), c.Close(ctx))
		}
		streamed := b.streamed.Load()
		if err == nil && streamed != nil && *streamed == stored {
			return stored
		}
		require.Less(b.t, time.Since(began), 2*time.Minute, "%s has %+v, and its feed %+v: %v", b.name, stored, streamed, err)
	}
}

// subscribe follows the book's feed until ctx ends, and resumes it after each failure.
func (b *book) subscribe(ctx context.Context, dsn string) {
	var err error
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if failure := b.stream(ctx, dsn); ctx.Err() == nil {
			err = failure
		}
	}
	b.t.Logf("%s: the last interruption of the feed: %v", b.name, err)
}

func (b *book) stream(ctx context.Context, dsn string) error {
	config, err := pgconn.ParseConfig(dsn)
	if err != nil {
		return err
	}
	config.RuntimeParams["replication"] = "database"
	c, err := pgconn.ConnectConfig(ctx, config)
	if err != nil {
		return err
	}
	defer func() { _ = c.Close(ctx) }()
	confirm := func() error {
		return pglogrepl.SendStandbyStatusUpdate(ctx, c, pglogrepl.StandbyStatusUpdate{WALWritePosition: b.position})
	}
	err = pglogrepl.StartReplication(ctx, c, b.name, b.position,
		pglogrepl.StartReplicationOptions{PluginArgs: []string{"proto_version '1'", "publication_names '" + b.name + "'"}})
	for changes := map[int64]bookTotals{}; err == nil; {
		var message pglogrepl.Message
		message, err = receiveChange(ctx, c)
		switch m := message.(type) {
		case *pglogrepl.UpdateMessage:
			var values [3]int64
			for i := 0; i < len(values) && err == nil; i++ {
				values[i], err = m.NewTuple.Columns[i].Int64()
			}
			changes[values[0]] = bookTotals{values[1], values[2]}
		case *pglogrepl.CommitMessage:
			b.replay(changes)
			clear(changes)
			b.position = m.TransactionEndLSN
			err = confirm()
		}
	}
	return err
}

// receiveChange returns the next message of pgoutput.
func receiveChange(ctx context.Context, c *pgconn.PgConn) (pglogrepl.Message, error) {
	for {
		message, err := c.ReceiveMessage(ctx)
		switch m := message.(type) {
		case nil:
			return nil, err
		case *pgproto3.ErrorResponse:
			return nil, pgconn.ErrorResponseToPgError(m)
		case *pgproto3.CopyData:
			if m.Data[0] != pglogrepl.XLogDataByteID {
				continue
			}
			data, err := pglogrepl.ParseXLogData(m.Data[1:])
			if err != nil {
				return nil, err
			}
			return pglogrepl.Parse(data.WALData)
		}
	}
}

// replay applies a transaction of the feed, which must be one whole step from the state before it.
func (b *book) replay(changes map[int64]bookTotals) {
	step, totals, wrong := bookTotals{touches: 1}, bookTotals{}, 0
	if len(changes) > 1 {
		step, wrong = bookTotals{round: 1}, bulkRows-len(changes)
	}
	for id, row := range changes {
		if old := b.replica[id]; row != (bookTotals{old.round + step.round, old.touches + step.touches}) {
			wrong++
		}
		b.replica[id] = row
	}
	if wrong != 0 {
		b.t.Errorf("%s: in the feed's transaction of %d rows after %v, %d are missing or out of order", b.name, len(changes), b.position, wrong)
	}
	for _, row := range &b.replica {
		totals.round, totals.touches = max(totals.round, row.round), totals.touches+row.touches
	}
	b.streamed.Store(&totals)
}
