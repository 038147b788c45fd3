package cluster

import (
	"context"
	"io"
	"net/http"
	"strings"

	"github.com/jackc/pgx/v5"
)

// The other queues of TestStorm write too little for their followers to become append-only. The table
// churn does: each statement adds 100 rows and deletes as many. Its rows follow from its highest ID.
const (
	createChurn = `CREATE TABLE churn (id bigint PRIMARY KEY, due bigint NOT NULL, body text)`
	indexChurn  = `CREATE INDEX ON churn (due)`
	// Every 500th row stays for long, so that checkpoints have to list it.
	turnChurn = `WITH top AS (SELECT coalesce(max(id), 0) AS n FROM churn),
		gone AS (DELETE FROM churn WHERE id <= (SELECT n FROM top) + 100 - CASE WHEN id % 500 = 0 THEN 20000 ELSE 1000 END),
		added AS (INSERT INTO churn SELECT n + i, n + i, repeat('x', 800) FROM top, generate_series(1, 100) i RETURNING id)
		SELECT max(id) FROM added`
	// checkChurn returns the highest ID, the number of wrong rows, and how many rows the index lacks for the newest IDs.
	checkChurn = `WITH top AS (SELECT max(id) AS n FROM churn),
		wanted AS (SELECT id FROM top, generate_series(greatest(n - 19999, 1), n) id WHERE id % 500 = 0 OR id > n - 1000)
		SELECT (SELECT n FROM top), (SELECT count(*) FROM wanted w FULL JOIN churn c ON c.id = w.id WHERE w.id IS NULL OR length(c.body) IS DISTINCT FROM 800),
			10 - (SELECT count(*) FROM churn WHERE due > (SELECT n FROM top) - 10)`
)

// churner writes and checks that table. One goroutine uses it.
type churner struct {
	w            *workload
	acknowledged int64
	// appendOnly counts how often a node was seen with an append-only shard.
	appendOnly int
}

func (c *churner) turn(ctx context.Context, conn *pgx.Conn, m *member) error {
	for range 5 {
		var top int64
		if err := conn.QueryRow(ctx, turnChurn).Scan(&top); err != nil {
			return err
		}
		if top <= c.acknowledged {
			c.w.errorf(m, "churn has gone back from %d to %d", c.acknowledged, top)
		}
		c.acknowledged = top
	}
	var top, wrong, unindexed int64
	if err := conn.QueryRow(ctx, checkChurn).Scan(&top, &wrong, &unindexed); err != nil {
		return err
	}
	if top < c.acknowledged || wrong != 0 || unindexed != 0 {
		c.w.errorf(m, "churn ends at %d after %d, with %d wrong rows and %d missing entries", top, c.acknowledged, wrong, unindexed)
	}
	if isAppendOnly(ctx, m) {
		c.appendOnly++
	}
	return nil
}

// isAppendOnly returns false for a node that does not answer.
func isAppendOnly(ctx context.Context, m *member) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+m.HTTP+"/metrics", nil)
	if err != nil {
		return false
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	defer func() { _ = response.Body.Close() }()
	body, _ := io.ReadAll(response.Body)
	_, value, found := strings.Cut(string(body), "\nfasti_append_only_bytes ")
	return found && !strings.HasPrefix(value, "0\n")
}
