package ingest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// TestInsertWithoutPlan checks that the path for plain tables applies what a planned insert would.
func TestInsertWithoutPlan(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.exec(`CREATE ROLE agent LOGIN; CREATE SCHEMA hidden; CREATE DOMAIN positive AS float8 CHECK (VALUE > 0);
		CREATE TABLE a (time timestamptz PRIMARY KEY, v float8 NOT NULL, secret float8);
		CREATE TABLE b (time timestamptz PRIMARY KEY, v float8 UNIQUE);
		CREATE TABLE rounded (time timestamptz PRIMARY KEY, v numeric(3, 1));
		CREATE TABLE checked (time timestamptz PRIMARY KEY, v positive);
		CREATE TABLE hidden.a (time timestamptz PRIMARY KEY, v float8);
		GRANT INSERT (time, v) ON a, hidden.a TO agent`)
	const write = "/write?precision=s"
	c.post(204, write+"&u=agent", "a v=1 1")
	c.post(403, write+"&u=agent", "a v=1,secret=1 2")
	c.post(403, write+"&u=agent&db=hidden", "a v=1 1")
	require.Contains(t, c.post(400, write, "a secret=1 2"), "23502")
	require.Contains(t, c.post(400, write, "checked v=-1 1"), "23514")
	c.post(204, write, "rounded v=1.26 1")
	c.expect("SELECT v FROM rounded", "1.3")

	// The commit finds duplicates in a table that is not the first of its transaction.
	c.post(204, write, "b v=1 1")
	require.Contains(t, c.post(400, write, "a v=1 3\nb v=1 2"), "stored=1 dropped=1")
	c.post(204, write, "y v=1 1\nz v=1 1")
	c.exec("VACUUM z")
	c.post(204, write, "y v=1 2\nz w=2 1")
	c.expect("SELECT v, w FROM z", "1|2")

	c.exec("ALTER ROLE agent SET default_transaction_read_only = on")
	c.post(403, write+"&u=agent", "a v=1 4")
}

// TestIdentityColumn checks that a point sets an identity column only where COPY could.
func TestIdentityColumn(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.exec(`CREATE TABLE a (time timestamptz PRIMARY KEY, n bigint GENERATED ALWAYS AS IDENTITY, v float8);
		CREATE ROLE agent LOGIN; GRANT ALL ON a TO agent; CREATE POLICY anyone ON a USING (true)`)
	const write = "/write?precision=s&u=agent"
	c.post(204, write, "a n=70i 1")
	c.post(204, write, "a n=70i 1\na n=60i 0") // a repeated point must not take the new one down
	c.exec("ALTER TABLE a ENABLE ROW LEVEL SECURITY")
	require.Contains(t, c.post(400, write, "a n=80i 2"), "428C9")
	c.post(204, write, "a v=1 3")
	c.expect("SELECT n FROM a ORDER BY time", "60", "70", "1")
}
