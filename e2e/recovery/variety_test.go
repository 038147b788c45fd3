package recovery

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// variety is what clients of TestVariety run; %d is the client's number.
var variety = []string{
	"SELECT nextval('ticket')",
	"SELECT setval('ticket', 1)",
	"INSERT INTO part (v) SELECT g FROM generate_series(1, 200) g",
	"INSERT INTO event SELECT now() - g * interval '1 day', g FROM generate_series(1, 20) g",
	"UPDATE event SET v = v + 1 WHERE v %% 7 = %d",
	"DELETE FROM event WHERE v > 15",
	"SELECT count(*), max(v) FROM event",
	"SELECT * FROM part ORDER BY v, id LIMIT 10",
	"SELECT * FROM part WHERE id = (SELECT min(id) FROM part) FOR UPDATE",
	"SELECT id FROM part LIMIT 3 FOR UPDATE SKIP LOCKED",
	"WITH gone AS (DELETE FROM part WHERE id IN (SELECT id FROM part LIMIT 50) RETURNING v) INSERT INTO event SELECT now(), v FROM gone",
	"CREATE TABLE IF NOT EXISTS own%d (k serial PRIMARY KEY, v text UNIQUE)",
	"CREATE INDEX IF NOT EXISTS own_index%[1]d ON own%[1]d (lower(v))",
	"ALTER TABLE own%d ADD COLUMN IF NOT EXISTS more int DEFAULT 7",
	"ALTER TABLE own%d ALTER COLUMN more TYPE bigint",
	"INSERT INTO own%d (v) SELECT md5(random()::text) FROM generate_series(1, 100)",
	"TRUNCATE own%d",
	"DROP TABLE IF EXISTS own%d",
	"CREATE TEMP TABLE IF NOT EXISTS mine AS SELECT g FROM generate_series(1, 100) g",
	"INSERT INTO mine SELECT count(*) FROM mine",
	"DROP TABLE IF EXISTS mine",
	"CREATE OR REPLACE VIEW seen%d AS SELECT count(*) FROM event",
	"VACUUM event",
	"ANALYZE part",
	"SELECT pg_advisory_xact_lock(%d)",
	"SELECT relname, reltuples FROM pg_class ORDER BY relname",
	"SELECT * FROM fasti.shards",
	"SELECT * FROM fasti.groups",
	"COMMENT ON TABLE event IS 'of client %d'",
	"BEGIN; INSERT INTO part (v) VALUES (1); SAVEPOINT s; INSERT INTO event VALUES (now(), 1); ROLLBACK TO s; COMMIT",
	"BEGIN; CREATE TABLE both%[1]d AS SELECT 1 a; INSERT INTO part (v) VALUES (2); DROP TABLE both%[1]d; COMMIT",
	"BEGIN; LOCK TABLE part IN SHARE MODE; SELECT count(*) FROM part; COMMIT",
	"BEGIN; DECLARE c CURSOR FOR SELECT * FROM part; FETCH 5 FROM c; INSERT INTO event VALUES (now(), 2); CLOSE c; COMMIT",
}

// expected are the errors of statements that others get in the way of.
var expected = map[string]bool{
	"40001": true, "40P01": true, // try again
	"42P01": true, "42703": true, // there is no such table now, or column
	"42P07": true, "42701": true, "23505": true, // somebody has just made it
}

// TestVariety runs statements of all kinds while the server is killed: each succeeds, or fails by an error that
// tells its client what to do.
//
// For longer: make storm
func TestVariety(t *testing.T) {
	gotest.Slow(t)
	inAllPlaces(t, testVariety)
}

func testVariety(t *testing.T, s place) {
	_, err := s.Connect(t).Exec(t.Context(), `CREATE SEQUENCE ticket;
		CREATE TABLE part (id bigserial PRIMARY KEY, v int) WITH (partitions = 8);
		CREATE TABLE event (ts timestamptz NOT NULL, v int)`)
	require.NoError(t, err)
	var done, refused atomic.Int64
	var steps []work
	for client := range 8 {
		steps = append(steps, func(ctx context.Context, c *pgx.Conn) error {
			sql := variety[rand.IntN(len(variety))]
			if strings.Contains(sql, "%") {
				sql = fmt.Sprintf(sql, client)
			}
			// The simple protocol takes several statements.
			_, err := c.PgConn().Exec(ctx, sql).ReadAll()
			if code := sqlstate(err); expected[code] {
				refused.Add(1)
				_, err = c.PgConn().Exec(ctx, "ROLLBACK").ReadAll()
			} else if err != nil {
				err = fmt.Errorf("%s: %w", sql, err)
			} else {
				done.Add(1)
			}
			return err
		})
	}
	storm(t, s, *stormFlag, *stormFlag/10, steps...)
	t.Logf("%d statements, %d refused", done.Load(), refused.Load())
	require.NotZero(t, done.Load())
}
