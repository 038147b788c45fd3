package bench

import (
	"flag"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/server/embedded"
)

var embeddedFlag = flag.Bool("embedded", false, "run TestEmbedded")

// TestEmbedded measures a broker's rounds inside its own process, beside the same rounds on PostgreSQL over TCP.
func TestEmbedded(t *testing.T) {
	gotest.Slow(t)
	if !*embeddedFlag {
		t.Skip("run by make bench NAME=embedded")
	}
	db, err := embedded.Open(t.Context(), t.TempDir(), embedded.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, db.Close()) }()
	postgres, err := pgx.ParseConfig(fastitest.StartPostgresOnTCP(t))
	require.NoError(t, err)
	servers, jobs := []*pgx.ConnConfig{db.ConnConfig(), postgres}, crowdWorkloads()[0]
	for _, config := range servers {
		conn, err := pgx.ConnectConfig(t.Context(), config)
		require.NoError(t, err)
		_, err = conn.Exec(t.Context(), jobs.setup+`; INSERT INTO jobs (topic, due, body) SELECT 0, now(), repeat('x', 200) FROM generate_series(1, 50000);
			CREATE TABLE bystander (id int PRIMARY KEY, n bigint); INSERT INTO bystander VALUES (1, 0);
			CREATE TABLE notes (id int PRIMARY KEY, body text); INSERT INTO notes SELECT g, md5(g::text) FROM generate_series(0, 99999) g; ANALYZE`)
		require.NoError(t, err)
		require.NoError(t, conn.Close(t.Context()))
	}
	printf(t, "\n| | clients | rounds/s | ÷ PostgreSQL |\n| --- | ---: | ---: | ---: |\n")
	for _, w := range []crowdWorkload{jobs, {name: "keys", round: []string{"SELECT body FROM notes WHERE id = @n"}}} {
		for _, clients := range []int{1, fewClients} {
			load := crowd{w.name, clients, time.Minute, w.round}
			var rates, ratios []float64
			for range 3 {
				own, peer := load.runOn(t, servers[:1], *spanFlag), load.runOn(t, servers[1:], *spanFlag)
				require.NoError(t, own.failure)
				require.NoError(t, peer.failure)
				rates, ratios = append(rates, own.rate), append(ratios, own.rate/peer.rate)
			}
			printf(t, "| %s | %d | %s | %s |\n", w.name, clients, number(median(rates)), number(median(ratios)))
		}
	}
}
