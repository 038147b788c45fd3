package background

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// A scheduled procedure holds all work and releases it, without waiting for itself. It then stays in its
// run, which must not keep a second procedure from starting.
func TestJobControlsWork(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	c := client{t, fastitest.Start(t, "--in-memory").Connect(t)}
	c.run("CREATE TABLE steps (name text)",
		"CREATE PROCEDURE second(job int, config jsonb) LANGUAGE sql AS $$ INSERT INTO steps VALUES ('second') $$",
		`CREATE PROCEDURE first(job int, config jsonb) LANGUAGE plpgsql AS $$ BEGIN
			PERFORM fasti.hold_work('all', '1 hour');
			PERFORM fasti.await_idle('1 hour');
			PERFORM fasti.hold_work('all', '0');
			BEGIN PERFORM fasti.run_work('user_jobs'); EXCEPTION WHEN object_not_in_prerequisite_state THEN INSERT INTO steps VALUES ('refused'); END;
			PERFORM add_job('second', '1 day', initial_start => now());
			COMMIT;
			PERFORM pg_sleep(3600);
		END $$`,
		"SELECT add_job('first', '1 day', initial_start => now())")
	require.Eventually(t, func() bool {
		return c.run("SELECT string_agg(name, ' ' ORDER BY name) FROM steps") == "refused second"
	}, time.Minute, 50*time.Millisecond)
}
