package differential

import (
	"fmt"
	"testing"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// The statements with which consumers take turns among tenants do not read the backlog of one of them.
func TestTenantsWithABacklog(t *testing.T) {
	b := newBuckets(t, fastitest.StartSuite(t, "--in-memory").DSN())
	// Tenant 0 has the backlog, 5 has only late messages, 6 has no times, and 7 has no messages.
	b.both(`CREATE TABLE messages (id bigint PRIMARY KEY, tenant int, due bigint, body text);
		CREATE INDEX ON messages (tenant, due);
		CREATE TABLE tenants (id int PRIMARY KEY, alias bigint, paused bool, served int);
		INSERT INTO tenants SELECT i, nullif(i % 5, 3), i = 2, 10 - i FROM generate_series(0, 7) i;
		INSERT INTO messages SELECT i, 0, i, 'b' || i % 3 FROM generate_series(1000, 60000) i;
		INSERT INTO messages SELECT i, nullif(i % 8, 7), CASE WHEN i % 8 = 5 THEN 100000 + i WHEN i % 8 <> 6 AND i % 11 <> 0 THEN i END
			FROM generate_series(1, 200) i`)
	b.both("ANALYZE")
	const hasWork = "EXISTS (SELECT FROM messages WHERE tenant = t.id AND due <= 90000)"
	const lease = "SELECT id FROM messages WHERE %s AND due <= 90000 ORDER BY due LIMIT 20 FOR UPDATE SKIP LOCKED"
	for _, sql := range []string{
		"SELECT id, " + hasWork + " FROM tenants t ORDER BY 1",
		"SELECT id FROM tenants t WHERE " + hasWork + " ORDER BY served LIMIT 2 FOR UPDATE SKIP LOCKED",
		"SELECT id FROM tenants t WHERE NOT " + hasWork + " ORDER BY served LIMIT 2 FOR UPDATE",
		fmt.Sprintf(lease, "tenant IN (SELECT id FROM tenants WHERE NOT paused)"),
		fmt.Sprintf(lease, "tenant IN (SELECT alias FROM tenants)"),
		fmt.Sprintf(lease, "tenant IN (SELECT id FROM tenants WHERE served > 10)"),
		fmt.Sprintf(lease, "tenant = ANY (ARRAY(SELECT id FROM tenants WHERE NOT paused))"),
		"SELECT tenant, min(due) FROM messages GROUP BY 1 ORDER BY 1",
		"SELECT tenant, min(due) FROM messages WHERE due <= 90000 GROUP BY 1 ORDER BY 1",
		"SELECT DISTINCT ON (tenant) tenant, due FROM messages WHERE due < 4 ORDER BY tenant, due",
	} {
		checkExamined(t, b, sql, 500)
	}

	b.both(`CREATE TABLE named (tenant text, due bigint, PRIMARY KEY (tenant, due));
		INSERT INTO named SELECT DISTINCT 't' || tenant, due FROM messages WHERE tenant + due IS NOT NULL;
		CREATE DOMAIN label AS text; CREATE TABLE names AS SELECT ('t' || alias)::label AS name FROM tenants`)
	b.both("ANALYZE")
	checkExamined(t, b, "SELECT name, EXISTS (SELECT FROM named WHERE tenant = name) FROM names ORDER BY 1", 500)
	b.check("SELECT * FROM named WHERE tenant IN (SELECT name FROM names) ORDER BY due LIMIT 20")
	b.check(fmt.Sprintf(lease, "tenant IN (SELECT relnatts FROM pg_class WHERE relname = 'tenants')"))

	// The first entry of a group does not always speak for the others.
	for _, cond := range []string{"true", "due < 100", "due <= 3", "due > 100", "due >= 100005", "due < NULL", "due < 100 AND body IS NULL", "tenant > 1"} {
		for _, calls := range []string{"min(due)", "max(due)", "min(due), max(due)", "min(due), count(*)"} {
			b.check("SELECT tenant, " + calls + " FROM messages WHERE " + cond + " GROUP BY 1 ORDER BY 1")
		}
		for _, order := range []string{"tenant, due", "tenant DESC, due DESC"} {
			b.check("SELECT DISTINCT ON (tenant) tenant, due FROM messages WHERE " + cond + " ORDER BY " + order)
		}
		b.check("SELECT id, EXISTS (SELECT FROM messages WHERE tenant = t.alias AND " + cond + ") FROM tenants t ORDER BY 1")
	}
}
