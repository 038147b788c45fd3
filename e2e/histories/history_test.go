package histories

import (
	"context"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

var databases = []string{"fasti", "shop"}

// session is a connection to each server, in the same database.
type session struct{ fasti, postgres *pgconn.PgConn }

func (s session) close(ctx context.Context) {
	_ = s.fasti.Close(ctx)
	_ = s.postgres.Close(ctx)
}

// history runs the statements of one seed.
type history struct {
	*generator
	session
	t *testing.T
	// ctx ends a statement that hangs.
	ctx  context.Context
	seed uint64
	// nodes and oracle are the connection strings of Fasti and PostgreSQL.
	nodes  []string
	oracle string
	// alone is the node if it is the only one, and otherwise nil. fasti check verifies tables only there.
	alone *fastitest.ClusterNode
	// sessions counts the connections, which go to the nodes in turn.
	sessions int
	database string
	// opened lists the databases that the history has used.
	opened []string
	// earlier holds the session's reads and writes, for repeating them.
	earlier []string
	script  []string
	// timing decides about cancellations. It is apart from the generator, whose statements depend only on the seed.
	timing *rand.Rand
	// compared and cancelled count statements.
	compared, cancelled int
	// failure describes the first difference. No statement runs after it.
	failure string
}

func connect(t *testing.T, dsn, database string) *pgconn.PgConn {
	config, err := pgconn.ParseConfig(dsn)
	require.NoError(t, err)
	config.Database, config.RuntimeParams["timezone"] = database, "UTC"
	conn, err := pgconn.ConnectConfig(t.Context(), config)
	require.NoError(t, err)
	return conn
}

func (h *history) newSession() session {
	h.sessions++
	return session{connect(h.t, h.nodes[h.sessions%len(h.nodes)], h.database), connect(h.t, h.oracle, h.database)}
}

// run plays the history. It leaves its objects in Fasti for the round trips, unless it has failed.
func (h *history) run(steps int) {
	ctx, cancel := context.WithTimeout(h.t.Context(), 5*time.Minute)
	defer cancel()
	h.ctx, h.timing = ctx, rand.New(rand.NewPCG(h.seed, 1))
	h.enter(oneOf(h.generator, databases))
	deck := h.deck()
	for done := 0; done < steps && h.failure == ""; {
		if h.inTransaction() && h.random.IntN(4) == 0 {
			h.play(`{COMMIT|COMMIT|ROLLBACK|SAVEPOINT mark|ROLLBACK TO mark}`)
		}
		if h.play(oneOf(h.generator, deck)) {
			done++
		}
	}
	last := h.database
	h.finishDatabase()
	for _, database := range h.opened {
		if database != last {
			h.enter(database)
			h.finishDatabase()
		}
	}
	h.close(ctx)
	if h.alone != nil && h.failure == "" {
		h.failure = checkStored(h.t, h.alone)
	}
	h.report(h.failure)
	if h.failure != "" {
		h.dropObjects()
	}
}

func (h *history) inTransaction() bool { return h.postgres.TxStatus() != 'I' }

// enter replaces the session by one in the given database.
func (h *history) enter(database string) {
	if h.failure != "" {
		return
	}
	if h.fasti != nil {
		h.resetSession()
		h.close(h.ctx)
	}
	h.database, h.earlier = database, nil
	h.session = h.newSession()
	h.script = append(h.script, `\connect `+database+" postgres")
	_, err := h.postgres.Prepare(h.ctx, "inventory", inventoryQuery, nil)
	require.NoError(h.t, err)
	// Without a path of its own, the history would create objects in the shared schema public.
	h.play("SET search_path = <prefix>schema1")
	if slices.Contains(h.opened, database) {
		h.play(setPath)
		return
	}
	h.opened = append(h.opened, database)
	for _, template := range append([]string{createRole, createRole, createRole}, opening...) {
		h.play(template)
	}
}

// resetSession drops the temporary objects itself, because the end of a session does so only later.
func (h *history) resetSession() {
	if h.inTransaction() {
		h.exec("COMMIT")
	}
	h.exec("RESET SESSION AUTHORIZATION; RESET ROLE; DISCARD TEMP")
}

func (h *history) readInventory() {
	result := h.postgres.ExecPrepared(h.ctx, "inventory", [][]byte{[]byte(h.prefix)}, nil, nil).Read()
	require.NoError(h.t, result.Err)
	before := namesakes(h.objects)
	h.objects = parseInventory(result.Rows)
	// PostgreSQL keeps a cached plan when a new object hides one that the plan names, until something
	// else invalidates the plan. Fasti always looks the name up again.
	if !slices.Equal(before, namesakes(h.objects)) {
		require.Empty(h.t, ask(h.ctx, h.postgres, "DISCARD PLANS").message)
	}
}

// namesakes lists the objects that share their name with one in another schema.
func namesakes(objects []*object) (names []string) {
	for _, o := range objects {
		if slices.ContainsFunc(objects, func(other *object) bool { return other != o && other.name == o.name }) {
			names = append(names, o.qualified())
		}
	}
	return names
}

var (
	readsOrWrites = regexp.MustCompile(`^(SELECT|INSERT|UPDATE|DELETE|MERGE|EXECUTE|TABLE|WITH) `)
	changesNames  = regexp.MustCompile(`CREATE |DROP | ADD |RENAME|SET SCHEMA|^SET search_path|ROLLBACK|DISCARD`)
	callsFunction = regexp.MustCompile(`^CREATE FUNCTION (\w+\.)?([^(]+)\(.* RETURN ([^(]+)\(`)
	changesType   = regexp.MustCompile(` ALTER (.+) TYPE (smallint|int|varchar\(40\))$`)
	reachesFar    = regexp.MustCompile(`DROP .*CASCADE|OWNED BY`)
)

// play expands a template and runs its steps, which are separated by ++. It returns false if the template does not apply now.
func (h *history) play(template string) bool {
	for sql := range strings.SplitSeq(h.statement(template), " ++ ") {
		if !h.perform(sql) {
			return false
		}
	}
	return true
}

// perform runs one expanded statement or instruction. It returns false if that does not apply now.
func (h *history) perform(sql string) bool {
	word, rest, _ := strings.Cut(sql, " ")
	if sql == "" || h.inTransaction() && slices.Contains([]string{elsewhere, freezing, outside}, word) {
		return false
	}
	switch word {
	case reconnect:
		h.enter(oneOf(h.generator, databases))
	case repeat:
		if len(h.earlier) == 0 {
			return false
		}
		h.exec(oneOf(h.generator, h.earlier[max(0, len(h.earlier)-5):]))
	case elsewhere:
		other := h.newSession()
		defer other.close(h.ctx)
		sql = h.statement(setPath) + "; " + rest
		h.compare(other, sql, fmt.Sprintf(`\! psql -X -U postgres -d %s -c '%s' #`, h.database, strings.ReplaceAll(sql, "'", `'\''`)))
	case freezing:
		h.freeze(rest)
	case outside:
		h.exec(rest)
	default:
		// A rollup follows a wider type, but the view that stands for it refuses that. With USING both refuse.
		if len(ofKind(h.objects, "rollup")) > 0 {
			sql = changesType.ReplaceAllString(sql, "$0 USING $1")
		}
		if readsOrWrites.MatchString(sql) {
			h.earlier = append(h.earlier, sql)
		}
		if h.exec(sql) && reachesFar.MatchString(sql) {
			h.exec(h.statement(auditQuery))
		}
	}
	return true
}

// exec runs statements that are separated by && until one fails, and reports whether all succeeded.
func (h *history) exec(statements string) bool {
	for sql := range strings.SplitSeq(statements, " && ") {
		text, _ := dialects(sql)
		if !strings.Contains(text, "FUNCTION") {
			// Like the test, psql then sends the statements together, as one transaction.
			text = strings.ReplaceAll(text, ";", `\;`)
		}
		ok := h.compare(h.session, sql, strings.TrimSpace(text)+";")
		switch {
		case h.failure != "":
			return false
		case !ok && h.inTransaction():
			if sql == "ROLLBACK TO mark" || strings.HasPrefix(sql, "BEGIN") {
				h.exec("ROLLBACK")
			} else {
				h.exec("ROLLBACK TO mark")
			}
		case ok && changesNames.MatchString(sql) || sql == "COMMIT":
			h.readInventory()
		}
		if !ok {
			return false
		}
		if changesTables.MatchString(sql) && !h.inTransaction() {
			h.checkAfterDDL()
		}
	}
	return true
}

// compare runs a statement on both servers, adds line to the script, and reports whether the
// statement succeeded.
func (h *history) compare(s session, sql, line string) bool {
	if h.failure != "" {
		return false
	}
	forFasti, forPostgres := dialects(sql)
	got := h.askFasti(s.fasti, forFasti)
	h.compared++
	if got.failed() {
		line += " -- " + got.code + " " + got.message
	}
	h.script = append(h.script, line)
	if got.internal() { // before any exception below can excuse it
		h.failure = fmt.Sprintf("%.300s\nFasti: %s %s", forFasti, got.code, got.message)
		return false
	}
	// 54001 is the documented refusal of a definition over a view that reads itself.
	if got.documented() || got.code == "54001" && strings.HasPrefix(sql, "CREATE") && strings.Contains(sql, "view") {
		return false
	}
	want := ask(h.ctx, s.postgres, forPostgres)
	if got.code != want.code && want.failed() {
		h.script[len(h.script)-1] += " (PostgreSQL: " + want.beyond(got) + ")"
	}
	// The manual says that an invalid body fails only when it is called. PostgreSQL's planner sees it earlier.
	// The history can go on if the statement has changed no table in Fasti.
	unchanged := strings.HasPrefix(sql, "REFRESH") || len(got.lines) == 1 && strings.HasSuffix(got.lines[0], " 0")
	if !got.failed() && want.code == "42P01" && strings.HasSuffix(want.context, "during inlining") && unchanged {
		return false
	}
	// The manual also says that a new function's RETURN body may call that function itself.
	if m := callsFunction.FindStringSubmatch(sql); m != nil && m[2] == m[3] && !got.failed() && want.code == "42883" {
		drop := "DROP FUNCTION " + m[1] + m[2]
		h.script = append(h.script, drop+";")
		require.Empty(h.t, ask(h.ctx, s.fasti, drop).message)
		return false
	}
	// A rollup calls functions with the privileges of its owner, but the view that stands for it with those of its reader.
	if function, ok := strings.CutPrefix(want.message, "permission denied for function "); ok && !got.failed() &&
		strings.HasPrefix(sql, "SELECT") && h.rollupOwnerMayCall(sql, function) {
		return false
	}
	// A random statement often has several faults, and either server may report any of them. An
	// equivalent statement returns other rows.
	if h.failure == "" && (got.failed() != want.failed() || forFasti == forPostgres && !slices.Equal(got.lines, want.lines)) {
		h.failure = fmt.Sprintf("%.300s\nFasti:      %s\nPostgreSQL: %s", forFasti, got.beyond(want), want.beyond(got))
	}
	return !got.failed()
}

// rollupOwnerMayCall reports whether a statement names a rollup that calls a function, and whose owner may do so.
func (h *history) rollupOwnerMayCall(sql, function string) bool {
	conn := connect(h.t, h.oracle, h.database) // the history's own may be in a failed transaction
	defer func() { _ = conn.Close(h.ctx) }()
	result := conn.ExecParams(h.ctx, `
		SELECT FROM pg_class c JOIN pg_rewrite r ON ev_class = c.oid JOIN pg_depend ON objid = r.oid JOIN pg_proc p ON p.oid = refobjid
		WHERE starts_with(relnamespace::regnamespace::text, $1) AND relname ~ '^rollup' AND strpos($2, relname) > 0
			AND proname = $3 AND has_function_privilege(relowner, p.oid, 'EXECUTE')`,
		[][]byte{[]byte(h.prefix), []byte(sql), []byte(function)}, nil, nil, nil).Read()
	require.NoError(h.t, result.Err)
	return len(result.Rows) > 0
}

// freeze runs statements that drop old slices, and checks that each rollup keeps its rows.
func (h *history) freeze(statements string) {
	superuser := connect(h.t, h.nodes[0], h.database)
	defer func() { _ = superuser.Close(h.ctx) }()
	rollups := ofKind(h.objects, "rollup")
	var before []outcome
	for _, r := range rollups {
		before = append(before, ask(h.ctx, superuser, "TABLE "+r.qualified()))
	}
	// The manual says that slices stay while a rollup cannot be computed, which PostgreSQL cannot mirror.
	isDenied := func(o outcome) bool { return o.code == "42501" }
	if slices.ContainsFunc(before, isDenied) || !h.exec(statements) {
		return
	}
	h.frozen, h.earlier = true, nil
	for i, r := range rollups {
		if after := ask(h.ctx, superuser, "TABLE "+r.qualified()); after.internal() || !slices.Equal(before[i].lines, after.lines) {
			h.failure = fmt.Sprintf("dropping slices changed %s\nbefore: %s\nafter:  %s", r.qualified(), before[i].beyond(after), after.beyond(before[i]))
		}
	}
}

// finishDatabase compares everything in the current database, and prepares it for the round trips.
func (h *history) finishDatabase() {
	h.resetSession()
	h.exec(h.statement(auditQuery))
	all := h.objects
	for _, relation := range ofKind(all, "relation") {
		h.objects = []*object{relation}
		h.play(`TABLE <source>`)
		h.play(`SELECT * FROM <rollup> WHERE <rollup.comparable>`)
	}
	// pg_dump cannot copy a view that reads itself, not even in PostgreSQL.
	for _, view := range ofKind(all, "view") {
		if strings.Contains(ask(h.ctx, h.postgres, "TABLE "+view.qualified()).message, "infinite recursion detected in rules") {
			h.exec("DROP VIEW " + view.qualified() + " CASCADE")
		}
	}
	// A dump repeats each grant as its grantor. Also in PostgreSQL, that fails if the grantor could not make it today.
	for _, line := range ask(h.ctx, h.postgres, fmt.Sprintf(regrantQuery, h.prefix)).lines {
		if strings.HasPrefix(line, "GRANT") {
			h.exec(line)
		}
	}
	// Restoring a dump refreshes the materialized views under these settings, also in PostgreSQL.
	// They must therefore be current, and those that cannot be refreshed must go. One may read another.
	h.exec("SET search_path = ''; SET row_security = off")
	for range ofKind(all, "matview") {
		for _, view := range ofKind(h.objects, "matview") {
			if !h.exec("REFRESH MATERIALIZED VIEW " + view.qualified()) {
				h.exec("DROP MATERIALIZED VIEW " + view.qualified() + " CASCADE")
			}
		}
	}
	// PostgreSQL serves all batches, and a small catalog keeps it fast.
	ask(h.ctx, h.postgres, h.statement(dropSchemas))
}

// regrantQuery returns statements that give the grantors on a history's relations what they have lost since.
const regrantQuery = `
	WITH grants AS (
		SELECT c.oid::regclass AS relation, relnamespace::regnamespace AS space, grantor::regrole, privilege_type
		FROM pg_class c, LATERAL (SELECT relacl UNION ALL SELECT attacl FROM pg_attribute WHERE attrelid = c.oid) a (acl), aclexplode(acl)
		WHERE starts_with(relnamespace::regnamespace::text, '%s') AND relkind <> 'S' AND grantor <> relowner)
	SELECT concat('GRANT USAGE ON SCHEMA ', space, ' TO ', grantor) FROM grants WHERE NOT has_schema_privilege(grantor, space, 'USAGE')
	UNION SELECT concat('GRANT ', privilege_type, ' ON ', relation, ' TO ', grantor, ' WITH GRANT OPTION') FROM grants
	WHERE NOT has_table_privilege(grantor, relation, privilege_type || ' WITH GRANT OPTION')`

const dropSchemas = "DROP SCHEMA IF EXISTS <prefix>schema1, <prefix>schema2, <prefix>schema3 CASCADE"

// dropObjects tries to remove a failed history from Fasti, so that it does not fail the round trips too.
func (h *history) dropObjects() {
	for _, database := range h.opened {
		conn := connect(h.t, h.nodes[0], database)
		ask(h.t.Context(), conn, h.statement(dropSchemas))
		_ = conn.Close(h.t.Context())
	}
}
