package bench

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"
	"golang.org/x/sync/errgroup"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// chore is something that an operator does in TestWorkday. In its SQL, :rows stands for its size.
type chore struct {
	name          string
	before, after []string
	run           func(*workday) error
	// Only Fasti has the chores that need it or a cluster.
	needsFasti, needsCluster bool
}

const (
	addCampaign = `INSERT INTO messages (bucket, at, due, body)
		SELECT n % 4, now() + interval '9 days', now() + interval '9 days', repeat(md5(n::text), 9) FROM generate_series(1, :rows) n`
	inCampaign       = " WHERE at > now() + interval '8 days'"
	postponeCampaign = "UPDATE messages SET at = at + interval '1 day'" + inCampaign
	deleteCampaign   = "DELETE FROM messages" + inCampaign
)

// usualChores build on each other: postpone and cancel change the rows of campaign.
var usualChores = []chore{
	{name: "nothing", run: inTurn("SELECT 1")},
	{name: "count-backlog", run: inTurn("SELECT bucket, count(*), min(at), sum(length(body)) FROM messages GROUP BY bucket")},
	{name: "report", run: inTurn(`SELECT device, max(rise)
		FROM (SELECT device, value - lag(value) OVER (PARTITION BY device ORDER BY ts) AS rise FROM readings) r GROUP BY device`)},
	{name: "dump", run: func(d *workday) error {
		dump := fastitest.Command(d.t, fastitest.PostgresProgram("pg_dump"), d.dsn)
		dump.Stderr = os.Stderr
		return dump.Run()
	}},
	{name: "add-index", run: inTurn("CREATE INDEX CONCURRENTLY ON readings (status, ts)")},
	{name: "campaign", run: inTurn(addCampaign)},
	{name: "postpone", run: inTurn(postponeCampaign)},
	{name: "cancel", run: inTurn(deleteCampaign)},
	{name: "recalibrate", run: inTurn("UPDATE readings SET value = 1.02 * value WHERE device < 20 AND ts < now() - interval '2 hours'")},
	{name: "purge", run: inTurn("DELETE FROM readings WHERE ts < now() - interval '5 days'")},
	{name: "nothing-again", run: inTurn("SELECT 1")},
}

// Of furtherChores, merge and transaction change the rows of copy, and archive follows retention. The others stand alone.
var furtherChores = []chore{
	{name: "copy", run: func(d *workday) error { return d.copyMessages(d.connect(), d.rows, time.Now().AddDate(0, 0, 9)) }},
	{name: "merge", run: inTurn("MERGE INTO messages m USING (SELECT id FROM messages" + inCampaign +
		") c ON m.id = c.id WHEN MATCHED THEN UPDATE SET at = m.at + interval '1 day'")},
	{name: "transaction", run: inTurn("BEGIN", postponeCampaign+" AND bucket < 2", deleteCampaign, "COMMIT")},
	{name: "cancelled", run: (*workday).cancelCampaign},
	{name: "two-at-once", after: []string{deleteCampaign}, run: func(d *workday) error {
		var both errgroup.Group
		both.Go(func() error { return d.exec(addCampaign + " WHERE n % 3 = 0") })
		both.Go(func() error { return d.exec(addCampaign) })
		return both.Wait()
	}},
	{
		name: "foreign-key", run: inTurn(addCampaign, deleteCampaign),
		after: []string{"ALTER TABLE messages DROP CONSTRAINT known", "DROP TABLE buckets"},
		before: []string{
			"CREATE TABLE buckets (id int PRIMARY KEY); INSERT INTO buckets SELECT generate_series(0, 3)",
			"ALTER TABLE messages ADD CONSTRAINT known FOREIGN KEY (bucket) REFERENCES buckets NOT VALID",
			"ALTER TABLE messages VALIDATE CONSTRAINT known",
		},
	},
	{
		name: "feed", run: (*workday).publishCampaign,
		before: []string{"CREATE PUBLICATION day FOR TABLE messages", "SELECT pg_create_logical_replication_slot('day', 'pgoutput')"},
		after:  []string{"SELECT pg_drop_replication_slot('day')", "DROP PUBLICATION day"},
	},
	// The rows lie within the dashboard's hour. Their devices are new, so that its answers stay as small.
	{name: "backfill", run: inTurn(`INSERT INTO readings
		SELECT now() - n::float8 / :rows * interval '1 hour', 200 + n % 200, n % 100, n % 500 FROM generate_series(1, :rows) n`)},
	{name: "add-column", run: inTurn("ALTER TABLE messages ADD COLUMN attempts int NOT NULL DEFAULT 0")},
	{name: "move", needsCluster: true, run: inTurn(`SELECT fasti.move_shards('messages', (SELECT group_id FROM fasti.groups g WHERE group_id > 0
		ORDER BY (SELECT count(*) FROM fasti.shards s WHERE table_name = 'messages' AND s.group_id = g.group_id), 1 LIMIT 1))`)},
	// These two remove about as many readings: the older half, and then the rest.
	{name: "retention", needsFasti: true, run: func(d *workday) error { return d.retain(*workdayHistory / dayDevices / 2) }},
	{name: "archive", needsFasti: true, run: (*workday).archiveReadings},
}

func chooseChores(t *testing.T, names string) (chosen []chore) {
	known := map[string][]chore{"usual": usualChores, "further": furtherChores}
	for _, c := range slices.Concat(usualChores, furtherChores) {
		known[c.name] = []chore{c}
	}
	for name := range strings.SplitSeq(names, ",") {
		require.NotEmpty(t, known[name], "no chore has the name %q", name)
		chosen = append(chosen, known[name]...)
	}
	return chosen
}

func inTurn(statements ...string) func(*workday) error {
	return func(d *workday) error { return d.exec(statements...) }
}

// exec runs statements in a new session, up to the first that fails.
func (d *workday) exec(statements ...string) error {
	c, err := pgx.Connect(d.t.Context(), d.dsn)
	if err != nil {
		return err
	}
	for i := 0; i < len(statements) && err == nil; i++ {
		_, err = c.Exec(d.t.Context(), strings.ReplaceAll(statements[i], ":rows", strconv.Itoa(d.rows)))
	}
	return errors.Join(err, c.Close(d.t.Context()))
}

// retain lets the retention job drop the readings that are older than some minutes, apart from the last two hours.
func (d *workday) retain(minutes int) error {
	return d.exec(fmt.Sprintf("ALTER TABLE readings SET (retention = '%d minutes')", max(minutes, 120)),
		"SELECT fasti.run_work('retention')", "ALTER TABLE readings RESET (retention)")
}

// archiveReadings lets the retention job write the old readings to a directory.
func (d *workday) archiveReadings() error {
	place := d.t.TempDir()
	if err := errors.Join(d.exec("SELECT fasti.archive_slices('readings', '"+place+"')"), d.retain(0)); err != nil {
		return err
	}
	if files, err := filepath.Glob(filepath.Join(place, "*", "*.parquet")); len(files) == 0 {
		return errors.Join(errors.New("nothing was archived"), err)
	}
	return nil
}

// cancelCampaign has a transaction cancelled after all its writes, when there is most to undo.
func (d *workday) cancelCampaign() error {
	err := d.exec("BEGIN", addCampaign, "SET statement_timeout = 100", "SELECT pg_sleep(60)")
	if failure, ok := errors.AsType[*pgconn.PgError](err); ok && failure.Code == "57014" {
		return nil
	}
	return errors.Join(errors.New("the transaction was not cancelled"), err)
}

// publishCampaign adds and deletes a campaign while a subscriber reads the changes.
func (d *workday) publishCampaign() error {
	const isActive = "SELECT active::text FROM pg_replication_slots WHERE slot_name = 'day'"
	subscriber := fastitest.Command(d.t, fastitest.PostgresProgram("pg_recvlogical"), "--dbname", d.dsn, "--slot=day", "--start", "--no-loop",
		"--file=-", "--option=proto_version=1", "--option=publication_names=day")
	subscriber.Stderr = os.Stderr
	if err := subscriber.Start(); err != nil {
		return fmt.Errorf("start the subscriber: %w", err)
	}
	fastitest.AwaitValue(d.t, d.dsn, isActive, "true")
	err := errors.Join(d.exec(addCampaign, deleteCampaign), subscriber.Process.Kill())
	_ = subscriber.Wait() // it reports the signal
	fastitest.AwaitValue(d.t, d.dsn, isActive, "false")
	return err
}
