package roundtrip

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

func TestMain(m *testing.M) { fastitest.Main(m) }

const objects = `
CREATE ROLE reader;
CREATE SCHEMA app;
CREATE TYPE app.mood AS ENUM ('sad', 'glad');
CREATE TABLE app.readings (ts timestamptz NOT NULL, id serial, mood app.mood, note text CHECK (note <> 'x')) WITH (slice = '1 day');
CREATE TABLE members (id int PRIMARY KEY, name text);
CREATE INDEX ON members (lower(name));
CREATE POLICY positive ON members TO reader USING (id > 0);
CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER keep BEFORE INSERT ON members FOR EACH ROW EXECUTE FUNCTION keep();
CREATE VIEW names AS SELECT name FROM members;
CREATE MATERIALIZED VIEW stale AS SELECT count(*) FROM members;
CREATE MATERIALIZED VIEW daily WITH (timescaledb.continuous) AS SELECT time_bucket('1 day', ts), count(*) FROM app.readings GROUP BY 1;
CREATE TEMP TABLE scratch (n int PRIMARY KEY);
GRANT SELECT (name) ON members TO reader;
INSERT INTO members VALUES (1, NULL);
INSERT INTO app.readings (ts, mood) VALUES ('2024-01-01', 'sad');`

// TestCheck copies a server with many kinds of objects, and expects no problem. It then changes the
// server in one respect at a time, and expects the comparison to name each change.
func TestCheck(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.Start(t, "--in-memory")
	conn := server.Connect(t)
	_, err := conn.Exec(t.Context(), objects)
	require.NoError(t, err)
	options := Options{ReadView: func(string) bool { return true }}
	require.Empty(t, Check(t, server.DSN(), options))

	before, err := readFacts(t.Context(), server.DSN(), options)
	require.NoError(t, err)
	for _, c := range []struct{ change, subject string }{
		{"UPDATE members SET name = ''", "row of public.names:"},
		{"INSERT INTO app.readings TABLE app.readings", "row of app.readings:"},
		{"DELETE FROM app.readings", "row of public.daily:"},
		{"ALTER TABLE app.readings SET (gc_ttl = '1 hour')", "table options:"},
		{"GRANT DELETE ON members TO reader", "relation:"},
		{"REVOKE SELECT (name) ON members FROM reader", "column:"},
		{"ALTER POLICY positive ON members USING (true)", "policy:"},
		{"ALTER TABLE members DISABLE TRIGGER keep", "trigger:"},
		{"ALTER FUNCTION keep SECURITY DEFINER", "function:"},
		{"COMMENT ON TABLE members IS 'people'", "comment:"},
		{"CREATE PUBLICATION feed", "publication:"},
		{"ALTER PUBLICATION feed ADD TABLE members", "publication member:"},
		{"ALTER TABLE members REPLICA IDENTITY USING INDEX members_pkey", "index:"},
		{"ALTER ROLE reader LOGIN", "role:"},
		{"CREATE DATABASE shop", "shop: schema:"},
	} {
		_, err := conn.Exec(t.Context(), c.change)
		require.NoError(t, err)
		after, err := readFacts(t.Context(), server.DSN(), options)
		require.NoError(t, err)
		require.Contains(t, strings.Join(compare(before, after, both), "\n"), c.subject, c.change)
		before = after
	}
}
