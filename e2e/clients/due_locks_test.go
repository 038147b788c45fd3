package clients

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// lockedQueue is a case of TestDueRowsAfterLocks. Its statements call their table q.
type lockedQueue struct {
	name, key, options, prepare, hold, release string
	// mayRepeat is set if the timer cannot know which rows were locked.
	mayRepeat                  bool
	producer, holder, consumer dueSession
}

func (q *lockedQueue) run(s dueSession, statements string) {
	s.do("%s", strings.ReplaceAll(statements, " q", " q_"+q.name))
}

// TestDueRowsAfterLocks lets a transaction hold a due row after its announcement, so that a consumer
// would skip it. However the row becomes free, the consumer must be notified again. The untouched
// backlog in another bucket must not be repeated.
func TestDueRowsAfterLocks(t *testing.T) {
	gotest.Slow(t)
	server := fastitest.Start(t, "--data", t.TempDir())
	const (
		lease = "UPDATE q SET at = now() + interval '1 hour' WHERE id = 1"
		lock  = "SELECT FROM q WHERE id = 1 FOR "
	)
	queues := []*lockedQueue{
		{name: "rollback", hold: lease, release: "ROLLBACK"},
		{name: "disconnect", hold: lease},
		{name: "savepoint", hold: "SAVEPOINT s; DELETE FROM q WHERE id = 1", release: "ROLLBACK TO s"},
		{name: "locked", hold: lock + "KEY SHARE", release: "COMMIT"},
		{name: "column", hold: "UPDATE q SET note = 'seen' WHERE id = 1", release: "COMMIT"},
		{name: "autocommit", hold: "COMMIT", release: "UPDATE q SET note = 'ready' WHERE id = 1"},
		{name: "partitions", options: ", partitions = 4", hold: lease, release: "ROLLBACK"},
		{name: "added_column", prepare: "ALTER TABLE q ADD more int; UPDATE q SET more = 1 WHERE id = 1", hold: lease, release: "ROLLBACK"},
		{name: "packed", key: ", made", prepare: "VACUUM q", hold: lock + "UPDATE", release: "ROLLBACK", mayRepeat: true},
		{
			name: "many", prepare: "INSERT INTO q (id) SELECT generate_series(10, 12000)",
			hold: "SELECT FROM q WHERE id >= 10 FOR UPDATE; " + lease, release: "ROLLBACK", mayRepeat: true,
		},
		// This one comes last, so that its locks do not precede the timers of the others.
		{name: "before_listen", hold: "SELECT FROM q WHERE id = 2 FOR SHARE; SAVEPOINT s; " + lease, release: "ROLLBACK TO s", mayRepeat: true},
	}
	last := queues[len(queues)-1]
	for _, q := range queues {
		q.producer, q.holder, q.consumer = dueSession{server.Connect(t), t}, dueSession{server.Connect(t), t}, dueSession{server.Connect(t), t}
		q.run(q.producer, `CREATE TABLE q (id int, made timestamptz DEFAULT '2020-01-01', at timestamptz, bucket text, note text,
			PRIMARY KEY (id`+q.key+`)) WITH (due_column = 'at', due_by = 'bucket'`+q.options+`);
			INSERT INTO q (id, at, bucket) VALUES (1, '2020-01-01', 'wanted'), (2, '2020-01-01', 'backlog')`)
		if q == last {
			q.run(q.holder, "BEGIN; "+q.hold)
		}
		q.consumer.do("LISTEN q_%s_due", q.name)
		q.consumer.await("wanted", "backlog")
	}
	for _, q := range queues[:len(queues)-1] {
		q.run(q.producer, q.prepare)
		q.run(q.holder, "BEGIN; "+q.hold)
	}

	// Each update of the marker is announced by a reminder. After three of them, the consumer has
	// read all notifications that the steps above have caused.
	for round := range 4 {
		for _, q := range queues {
			q.run(q.producer, fmt.Sprintf(`INSERT INTO q (id, at, bucket) VALUES (3, '2020-01-01', 'marker')
				ON CONFLICT (id%s) DO UPDATE SET note = '%d'`, q.key, round))
		}
		for _, q := range queues {
			q.consumer.await("marker")
		}
	}
	for _, q := range queues {
		if q.release == "" {
			require.NoError(t, q.holder.PgConn().Conn().Close())
		} else {
			q.run(q.holder, q.release)
		}
	}
	for _, q := range queues {
		t.Log(q.name)
		if got := q.consumer.await("wanted"); !q.mayRepeat {
			q.run(q.producer, "INSERT INTO q (id, at, bucket) VALUES (4, '2020-01-01', 'end')")
			require.NotContains(t, got, "backlog")
			require.NotContains(t, q.consumer.await("end"), "backlog")
		}
	}
}
