package bench

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	tenantsFlag  = flag.Bool("tenants", false, "run TestTenants")
	tenantsNodes = flag.String("tenants-nodes", "1,3", "1, or 3 beside a PostgreSQL with two standbys")
	tenantsOnly  = flag.String("tenants-only", "", "a regular expression for the names of recipes")
	tenantsFlood = flag.Int("tenants-flood", 1_000_000, "the messages of the tenant that floods the queue; 0 leaves that out")
	tenantsPeer  = flag.Bool("tenants-postgres", true, "also measure PostgreSQL")
)

const (
	tenantCount, tenantClients = 1000, 16
	// A round serves roundSize tenants, or as many keys of one tenant. Each tenant has as many messages waiting.
	roundSize = 10
)

// tenantBroker runs the statements of docs/queue-recipes.md on one system.
type tenantBroker struct {
	workload
	sql     map[string]string
	conns   []*pgx.Conn
	servers []int
	// made counts the IDs of messages, and rounds the turns of the tenants.
	made, rounds atomic.Int64
}

// recipe is a workload of TestTenants. Each has tenants of its own, whose names begin with its name.
type recipe struct {
	name string
	// period is that of its waiting messages, in SQL. It is empty if the recipe has none in the table messages.
	period string
	// round serves some tenants, and returns the number of messages.
	round func(b *tenantBroker, c *pgx.Conn, tenants []string) (int64, error)
}

func fairness() recipe { return recipe{"fairness", "NULL", (*tenantBroker).sendAndConsume} }

func recipes() []recipe {
	return []recipe{
		{"deduplication", "", (*tenantBroker).sendTwice},
		fairness(),
		{"recurring", "'1 ms'", (*tenantBroker).consume},
		{"retries", "NULL", (*tenantBroker).fail},
		{"order", "", (*tenantBroker).sendAndConsumeInOrder},
	}
}

// TestTenants measures the manual's recipes for queues with 1,000 tenants, and what one tenant's flood costs the others.
func TestTenants(t *testing.T) {
	gotest.Slow(t)
	if !*tenantsFlag {
		t.Skip("run by make bench NAME=tenants")
	}
	only := regexp.MustCompile(*tenantsOnly)
	list := slices.DeleteFunc(recipes(), func(r recipe) bool { return !only.MatchString(r.name) })
	for _, nodes := range parseNumbers(t, *tenantsNodes) {
		fasti, postgres := make([]cycleCost, len(list)), make([]cycleCost, len(list))
		var calm, flooded cycleCost
		// Each system has the machine to itself.
		require.True(t, t.Run(fmt.Sprintf("Fasti-%d-nodes", nodes), func(t *testing.T) {
			b := newTenantBroker(t, "Fasti", startCrowdedFasti(t, nodes))
			for i, r := range list {
				fasti[i] = b.measure(r)
			}
			if *tenantsFlood > 0 {
				calm, flooded = b.measureFlood()
			}
		}))
		require.True(t, !*tenantsPeer || t.Run(fmt.Sprintf("PostgreSQL-%d-nodes", nodes), func(t *testing.T) {
			b := newTenantBroker(t, "PostgreSQL", startCrowdedPostgres(t, nodes))
			for i, r := range list {
				postgres[i] = b.measure(r)
			}
		}))
		printf(t, "\n| %d node(s) | messages/s | compared with | ratio | CPU time of a message, µs | compared with |\n| --- |%s\n", nodes, strings.Repeat(" ---: |", 5))
		line := func(name string, c, other cycleCost) {
			printf(t, "| %s | %.0f | %.0f | %.2f | %.0f | %.0f |\n", name, c.rate, other.rate, c.rate/other.rate, c.micros, other.micros)
		}
		for i, r := range list {
			line(r.name+" ÷ PostgreSQL", fasti[i], postgres[i])
		}
		if *tenantsFlood > 0 {
			line(fmt.Sprintf("beside a tenant with %d messages ÷ without", *tenantsFlood), flooded, calm)
		}
	}
}

// newTenantBroker creates the tables, and spreads the clients over the nodes.
func newTenantBroker(t *testing.T, name string, dsns []string) *tenantBroker {
	b := &tenantBroker{workload: workload{t: t, s: newSystem(t, name, dsns[0])}, servers: childProcesses(t)}
	for i := range tenantClients {
		b.conns = append(b.conns, workload{t: t, s: &system{dsn: dsns[i%len(dsns)]}}.connect(1)...)
	}
	var schema []string
	schema, b.sql = fastitest.QueueRecipes(t)
	for _, sql := range schema {
		if !b.s.isFasti() { // it neither announces due rows nor expires any
			sql, _, _ = strings.Cut(sql, " WITH (")
		}
		b.s.exec(t, sql)
	}
	return b
}

// add gives each of the first tenants of a recipe some due messages.
func (b *tenantBroker) add(r recipe, tenants, each int) {
	count := int64(tenants * each)
	first := b.made.Add(count) - count
	b.s.exec(b.t, fmt.Sprintf(`INSERT INTO messages (id, tenant, at, first_at, period, body)
		SELECT md5(i::text), '%s' || i %% %d, now(), now(), %s::interval, repeat(md5(i::text), %d) FROM generate_series(%d, %d) i`,
		r.name, tenants, r.period, bodyBytes/32, first+1, first+count))
}

// measure gives a recipe its waiting messages, and returns its cost.
func (b *tenantBroker) measure(r recipe) cycleCost {
	if r.period != "" {
		b.add(r, tenantCount, roundSize)
	}
	b.runRounds(r, *spanFlag/2) // it warms the caches, and fills the tables that the statistics are about
	b.s.exec(b.t, "ANALYZE")
	var rates, micros []float64
	for range 3 {
		before := b.cpu()
		count, elapsed := b.runRounds(r, *spanFlag)
		require.Positive(b.t, count, r.name)
		rates, micros = append(rates, perSecond(count, elapsed)), append(micros, float64((b.cpu()-before).Microseconds())/float64(count))
	}
	return cycleCost{median(rates), median(micros)}
}

// measureFlood measures the fair recipe before and after one of its tenants has flooded the queue.
func (b *tenantBroker) measureFlood() (calm, flooded cycleCost) {
	r := fairness()
	r.name = "flood"
	calm = b.measure(r)
	const batch = 20_000
	for left := *tenantsFlood; left > 0; left -= batch {
		b.add(r, 1, min(left, batch))
	}
	r.period = "" // the others have their messages
	return calm, b.measure(r)
}

func (b *tenantBroker) cpu() time.Duration { return totalCPU(b.t, b.servers) }

func (b *tenantBroker) runRounds(r recipe, span time.Duration) (count int64, elapsed time.Duration) {
	return b.run(b.conns, span, func(c *pgx.Conn, _ int64) (int64, error) {
		// The step between two rounds has no common factor with the count, so each tenant is the first in turn.
		first, tenants := b.rounds.Add(roundSize+1), make([]string, roundSize)
		for i := range tenants {
			tenants[i] = r.name + strconv.FormatInt((first+int64(i))%tenantCount, 10)
		}
		return r.round(b, c, tenants)
	})
}

// change runs a statement that must affect so many rows.
func (b *tenantBroker) change(c *pgx.Conn, name string, rows int64, args ...any) error {
	tag, err := c.Exec(b.t.Context(), b.sql[name], args...)
	if err == nil && tag.RowsAffected() != rows {
		err = fmt.Errorf("%s affected %d rows instead of %d", name, tag.RowsAffected(), rows)
	}
	return err
}

// newMessage returns an unused ID and a body.
func (b *tenantBroker) newMessage() (id, body string) {
	id = randomID(b.made.Add(1))
	return id, strings.Repeat(id, bodyBytes/len(id)+1)[:bodyBytes]
}

func (b *tenantBroker) send(c *pgx.Conn, tenant string) error {
	id, body := b.newMessage()
	return b.change(c, "send", 1, id, tenant, body, time.Duration(0), nil)
}

// sendTwice sends each tenant a message for tomorrow, and repeats that.
func (b *tenantBroker) sendTwice(c *pgx.Conn, tenants []string) (int64, error) {
	for _, tenant := range tenants {
		id, body := b.newMessage()
		for _, stored := range []int64{1, 0} {
			if err := b.change(c, "send", stored, id, tenant, body, 24*time.Hour, nil); err != nil {
				return 0, err
			}
		}
	}
	return int64(len(tenants)), nil
}

// leasedMessage is a row of the fair lease.
type leasedMessage struct {
	ID       string
	Version  int64
	Tenant   string
	Attempts int
	Body     string
}

// handleLeased runs a lease, and then calls handle for each of its rows. It returns their number.
func handleLeased[T any](b *tenantBroker, c *pgx.Conn, name string, args []any, handle func(T) error) (int64, error) {
	rows, err := c.Query(b.t.Context(), b.sql[name], args...)
	if err != nil {
		return 0, err
	}
	leased, err := pgx.CollectRows(rows, pgx.RowToStructByPos[T])
	for i := 0; i < len(leased) && err == nil; i++ {
		err = handle(leased[i])
	}
	return int64(len(leased)), err
}

// consume leases a message of each tenant, and acknowledges it.
func (b *tenantBroker) consume(c *pgx.Conn, tenants []string) (int64, error) {
	return handleLeased(b, c, "lease", []any{tenants, 1, time.Hour}, func(m leasedMessage) error {
		return b.change(c, "acknowledge", 1, m.ID, m.Version)
	})
}

func (b *tenantBroker) sendAndConsume(c *pgx.Conn, tenants []string) (int64, error) {
	for _, tenant := range tenants {
		if err := b.send(c, tenant); err != nil {
			return 0, err
		}
	}
	return b.consume(c, tenants)
}

// fail leases a message of each tenant, and reports a failure. A new message replaces each dead letter.
func (b *tenantBroker) fail(c *pgx.Conn, tenants []string) (int64, error) {
	return handleLeased(b, c, "lease", []any{tenants, 1, time.Hour}, func(m leasedMessage) error {
		// The negative pause makes the message its tenant's first again, so that a short run has dead letters too.
		if err := b.change(c, "fail", 1, m.ID, m.Version, -time.Hour); err != nil || m.Attempts < 5 {
			return err
		}
		return b.send(c, m.Tenant)
	})
}

// sendAndConsumeInOrder sends a message to each key of one tenant, leases its keys, and acknowledges each.
func (b *tenantBroker) sendAndConsumeInOrder(c *pgx.Conn, tenants []string) (int64, error) {
	for key := range roundSize {
		id, body := b.newMessage()
		if err := b.change(c, "send_ordered", 1, id, tenants[0], body, strconv.Itoa(key)); err != nil {
			return 0, err
		}
	}
	type leasedKey struct {
		Key     string
		Version int64
		Body    string
	}
	return handleLeased(b, c, "lease_keys", []any{tenants[0], roundSize, time.Hour}, func(k leasedKey) error {
		return b.change(c, "acknowledge_key", 1, tenants[0], k.Key, k.Version)
	})
}
