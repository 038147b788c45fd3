package rollup

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// client runs random statements on one connection.
type client struct {
	source
	conn *pgx.Conn
	rng  *rand.Rand
	// keyed means that (device, ts) is unique.
	keyed bool
	// head is the time of the newest appended rows, and focus a time that was written lately.
	head, focus time.Time
	// log has the statements so far, for the report of a failure.
	log []string
	// compared counts the comparisons of a view with its query.
	compared int
}

// errDiffers is the failure that these tests look for.
var errDiffers = errors.New("a continuous aggregate differs from its query")

func sqlState(err error) string {
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code
	}
	return ""
}

func (c *client) note(sql string) { c.log = append(c.log, strings.Join(strings.Fields(sql), " ")) }

func (c *client) lastStatements() string { return strings.Join(c.log[max(0, len(c.log)-40):], ";\n") }

func (c *client) exec(ctx context.Context, sql string) error {
	c.note(sql)
	_, err := c.conn.Exec(ctx, sql)
	return err
}

func pick[T any](rng *rand.Rand, from ...T) T { return from[rng.IntN(len(from))] }

// instant returns a time in the window. Many lie on the edge of a bucket, or next to it.
func (c *client) instant() time.Time {
	t := windowStart.Add(time.Duration(c.rng.Int64N(int64(windowEnd.Sub(windowStart)))))
	switch c.rng.IntN(6) {
	case 0, 1:
		t = c.focus.Add(time.Duration(c.rng.IntN(300)-150) * time.Minute)
	case 2: // midnight in UTC, Berlin or Kolkata, at the end of a month or of Berlin's winter time
		month := pick(c.rng, time.February, time.March, time.April)
		t = time.Date(2024, month, c.rng.IntN(2), 0, -pick(c.rng, 0, 60, 120, 330), 0, 0, time.UTC)
	}
	t = t.Truncate(pick(c.rng, time.Microsecond, time.Minute, 30*time.Minute, time.Hour))
	c.focus = t.Add(pick(c.rng, 0, 0, -time.Microsecond, time.Microsecond))
	return c.focus
}

// period returns a condition for some rows, from a few to those of several slices.
func (c *client) period() string {
	from := c.instant()
	length := pick(c.rng, time.Microsecond, time.Hour, 6*time.Hour, 6*time.Hour, 30*time.Hour, 200*time.Hour)
	where := fmt.Sprintf("ts >= %s AND ts < %s", literal(from), literal(from.Add(length)))
	if length > 30*time.Hour || c.rng.IntN(3) == 0 {
		where += fmt.Sprintf(" AND device = %d", c.rng.IntN(devices))
	}
	return where
}

func (c *client) value() string {
	if c.rng.IntN(10) == 0 {
		return "NULL::int"
	}
	if c.isShop {
		return fmt.Sprint(c.rng.IntN(orderIDs))
	}
	return fmt.Sprint(c.rng.IntN(1000))
}

func (c *client) row() string {
	return fmt.Sprintf("(%s, %d, %s)", literal(c.instant()), c.rng.IntN(devices), c.value())
}

// write changes the tables with one random statement.
func (c *client) write(ctx context.Context) error {
	if c.isShop && c.rng.IntN(4) > 0 {
		return c.writeShop(ctx)
	}
	var sql string
	switch n := c.rng.IntN(100); {
	case n < 15: // rows in the order of time, as a collector sends them
		c.head = c.head.Add(time.Duration(1+c.rng.IntN(40)) * time.Minute)
		sql = fmt.Sprintf("INSERT INTO readings SELECT %s, i, %s FROM generate_series(0, %d) i", literal(c.head), c.value(), devices-1)
	case n < 30:
		sql = "INSERT INTO readings VALUES " + c.row()
	case n < 35:
		sql = fmt.Sprintf("INSERT INTO readings VALUES %s, %s, %s", c.row(), c.row(), c.row())
	case n < 43:
		return c.copyRows(ctx)
	case n < 53:
		sql = fmt.Sprintf("UPDATE readings SET v = %s WHERE %s", c.value(), c.period())
	case n < 66: // to another bucket of the same slice, or to another slice
		by := pick(c.rng, "1 microsecond", "-47 minutes", "3 hours", "-26 hours", "9 days", "-1 month")
		sql = fmt.Sprintf("UPDATE readings SET ts = ts + interval '%s' WHERE %s", by, c.period())
	case n < 70:
		sql = fmt.Sprintf("UPDATE readings SET device = (device + 1) %% %d WHERE %s", devices, c.period())
	case n < 82:
		sql = "DELETE FROM readings WHERE " + c.period()
	case n < 86 && c.keyed:
		sql = fmt.Sprintf(`INSERT INTO readings SELECT * FROM readings WHERE %s
			ON CONFLICT (device, ts) DO UPDATE SET v = %s, ts = excluded.ts + interval '%d minutes'`, c.period(), c.value(), pick(c.rng, 0, 95))
	case n < 90:
		sql = fmt.Sprintf(`MERGE INTO readings USING (SELECT 1) s ON %s WHEN MATCHED AND v %% 2 = 0 THEN DELETE
			WHEN MATCHED THEN UPDATE SET ts = ts - interval '2 hours' WHEN NOT MATCHED THEN INSERT VALUES %s`, c.period(), c.row())
	case n < 92: // the statement reads a view whose source it writes
		sql = fmt.Sprintf(`INSERT INTO readings SELECT bucket + interval '%d microseconds', device, low FROM hourly
			WHERE bucket >= %s ORDER BY bucket, device LIMIT 5`, c.rng.IntN(1e9), literal(c.instant()))
	case n < 96:
		sql = fmt.Sprintf(`INSERT INTO devices VALUES (%d, 'site%d', %d)
			ON CONFLICT (id) DO UPDATE SET site = excluded.site, weight = excluded.weight`, c.rng.IntN(devices), c.rng.IntN(3), c.rng.IntN(9))
	case n < 98:
		sql = fmt.Sprintf("DELETE FROM devices WHERE id = %d", c.rng.IntN(devices))
	default:
		sql = "TRUNCATE " + pick(c.rng, "readings", "readings", "devices")
	}
	return c.exec(ctx, sql)
}

// copyRows loads enough rows to be stored by column.
func (c *client) copyRows(ctx context.Context) error {
	var data strings.Builder
	from, step, rows := c.instant(), pick(c.rng, 7*time.Second, 11*time.Minute, 3*time.Hour), 20+c.rng.IntN(200)
	for i := range rows {
		fmt.Fprintf(&data, "%s\t%d\t%d\n", from.Add(time.Duration(i)*step).Format(time.RFC3339Nano), c.rng.IntN(devices), c.rng.IntN(1000))
	}
	c.note(fmt.Sprintf("COPY readings FROM STDIN -- %d rows from %s, every %s", rows, from, step))
	_, err := c.conn.PgConn().CopyFrom(ctx, strings.NewReader(data.String()), "COPY readings FROM STDIN")
	return err
}

// refresh refreshes a view, as a whole or in a window.
func (c *client) refresh(ctx context.Context, v view) error {
	from, to := "NULL", "NULL"
	if c.rng.IntN(3) == 0 {
		at, days := c.instant(), 15 // a window must contain a whole bucket
		if strings.HasSuffix(v.name, "monthly") {
			days = 63
		}
		at = at.AddDate(0, 0, -c.rng.IntN(days))
		from, to = literal(at), literal(at.AddDate(0, 0, days+c.rng.IntN(20)))
	}
	return c.exec(ctx, fmt.Sprintf("CALL refresh_continuous_aggregate('%s', %s, %s)", v.name, from, to))
}

// everyRow is the simplest read. A read is a query of one text column, in which %[1]s stands for
// the view or for its query.
const everyRow = "SELECT x::text FROM %[1]s x"

// read returns a random read and its parameters. There are few different texts, so the driver's
// prepared statements are reused across writes and refreshes.
func (c *client) read() (sql string, args []any) {
	from := c.instant()
	switch c.rng.IntN(16) {
	case 0, 1:
		return everyRow + " WHERE bucket >= $1 AND bucket < $2", []any{from, from.AddDate(0, 0, 1+c.rng.IntN(40))}
	case 2:
		return everyRow + " WHERE bucket <= $1", []any{from}
	case 3:
		return everyRow + " WHERE bucket = $1", []any{from.Truncate(time.Hour)}
	case 4:
		return "SELECT bucket::text FROM %[1]s x WHERE bucket < $1 ORDER BY x.bucket DESC LIMIT 3", []any{from}
	case 5:
		return "SELECT count(*)::text FROM (SELECT FROM %[1]s x LIMIT 2) s UNION ALL SELECT concat(count(*), max(bucket)) FROM %[1]s x", nil
	case 6:
		return `SELECT concat(i, ': ', (SELECT count(*) FROM %[1]s x WHERE bucket > $1::timestamptz + i * interval '30 hours'))
			FROM generate_series(0, 1) i`, []any{from}
	case 7:
		return "SELECT concat(d.id, x) FROM devices d LEFT JOIN %[1]s x ON d.id = extract(day FROM bucket)", nil
	}
	return everyRow, nil
}

func (c *client) rows(ctx context.Context, sql string, args []any) ([]string, error) {
	c.note(fmt.Sprint(sql, " -- ", args))
	rows, _ := c.conn.Query(ctx, sql, args...) // CollectRows returns the error
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

// compare compares a random read of a view with the same read of its query.
func (c *client) compare(ctx context.Context, v view, stable bool) error {
	read, args := c.read()
	return c.compareReads(ctx, v, read, args, stable)
}

// compareReads is compare for a given read. If other sessions could change the result between two
// statements, stable is false, and one statement reads both.
func (c *client) compareReads(ctx context.Context, v view, read string, args []any, stable bool) error {
	labelled := func(label, from string) string {
		return fmt.Sprintf("SELECT '%s' || line FROM (%s) lines (line)", label, fmt.Sprintf(read, from))
	}
	statements := []string{labelled("v", v.name), labelled("q", "("+v.oracle(c.views())+")")}
	if !stable {
		statements = []string{strings.Join(statements, " UNION ALL ")}
	}
	var all []string
	for _, sql := range statements {
		rows, err := c.rows(ctx, sql, args)
		if err != nil {
			return err
		}
		all = append(all, rows...)
	}
	return c.match(v, all)
}

// match checks that the rows of a view, which begin with v, are those of its query, which begin with q.
func (c *client) match(v view, rows []string) error {
	surplus := map[string]int{}
	for _, r := range rows {
		if r[0] == 'v' {
			surplus[r[1:]]++
		} else {
			surplus[r[1:]]--
		}
	}
	c.compared++
	var wrong []string
	for row, n := range surplus {
		if n != 0 {
			wrong = append(wrong, fmt.Sprintf("%s %+d", row, n))
		}
	}
	if slices.Sort(wrong); len(wrong) > 0 {
		return fmt.Errorf("%w: %s has too many (+) or too few (-) of %d rows:\n%s", errDiffers, v.name, len(wrong), strings.Join(wrong[:min(len(wrong), 12)], "\n"))
	}
	return nil
}

// transaction interleaves writes, savepoints and comparisons in an explicit transaction. between
// runs after each of its statements, and stands for what other sessions do meanwhile.
func (c *client) transaction(ctx context.Context, between func() error) (err error) {
	repeatable := c.rng.IntN(2) == 0
	begin := "BEGIN"
	if repeatable {
		begin += " ISOLATION LEVEL REPEATABLE READ"
	}
	defer func() {
		end := "COMMIT"
		if err != nil || c.rng.IntN(4) == 0 {
			end = "ROLLBACK"
		}
		if e := c.exec(ctx, end); err == nil {
			err = e
		}
	}()
	if err := c.exec(ctx, begin+"; SAVEPOINT s"); err != nil {
		return err
	}
	writes := c.rng.IntN(3) > 0
	for range 1 + c.rng.IntN(4) {
		if writes {
			if err := c.write(ctx); err != nil {
				return err
			}
			if c.rng.IntN(4) == 0 {
				if err := c.exec(ctx, pick(c.rng, "SAVEPOINT s", "ROLLBACK TO s")); err != nil {
					return err
				}
			}
		} else if err := between(); err != nil { // another session would wait for a writer's locks
			return err
		}
		if err := c.compare(ctx, pick(c.rng, c.views()...), repeatable); err != nil {
			return err
		}
	}
	if c.rng.IntN(3) == 0 {
		return c.compareInCursor(ctx)
	}
	return nil
}

// compareInCursor changes the source while a cursor is open. The cursor must not see that, in the
// view as little as in its query.
func (c *client) compareInCursor(ctx context.Context) error {
	v := pick(c.rng, c.views()...)
	err := c.exec(ctx, fmt.Sprintf("DECLARE c CURSOR FOR SELECT 'v' || x FROM %s x UNION ALL SELECT 'q' || x FROM (%s) x", v.name, v.oracle(c.views())))
	if err != nil {
		return err
	}
	first, err := c.rows(ctx, "FETCH 1 FROM c", nil)
	if err != nil {
		return err
	}
	if err := c.exec(ctx, "INSERT INTO readings VALUES "+c.row()); err != nil {
		return err
	}
	rest, err := c.rows(ctx, "FETCH ALL FROM c", nil)
	if err != nil {
		return err
	}
	return c.match(v, append(first, rest...))
}

// step does something at random. alone means that no other client writes while it compares.
func (c *client) step(ctx context.Context, alone bool, between func() error) error {
	switch n := c.rng.IntN(100); {
	case n < 40:
		if err := c.write(ctx); err != nil {
			return err
		}
		return c.compare(ctx, pick(c.rng, c.views()...), alone)
	case n < 50:
		return c.write(ctx)
	case n < 80:
		v := pick(c.rng, c.views()...)
		if err := c.refresh(ctx, v); err != nil {
			return err
		}
		return c.compare(ctx, v, alone)
	case n < 82:
		return c.exec(ctx, "VACUUM readings")
	case n < 85:
		return c.exec(ctx, "SET TIME ZONE "+pick(c.rng, "'UTC'", "'America/St_Johns'", "'Europe/Berlin'"))
	}
	return c.transaction(ctx, between)
}
