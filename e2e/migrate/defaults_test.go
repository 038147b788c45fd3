package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// The defaults of the source's server become those of the target database, even if the migrating role has its own.
func TestServerDefaults(t *testing.T) {
	gotest.Slow(t)
	postgres := fastitest.StartPostgres(t, "-c", "default_transaction_isolation=serializable")
	p := newPair(t, postgres, fastitest.Start(t, "--in-memory"), "defaults")
	for _, sql := range []string{
		"ALTER SYSTEM SET DateStyle = 'ISO, DMY'", "ALTER SYSTEM SET TimeZone = 'Europe/Berlin'", "SELECT pg_reload_conf()",
		"ALTER ROLE CURRENT_USER SET TimeZone = 'Asia/Tokyo'", "CREATE TABLE t (n int)",
	} {
		p.source.run(t, sql)
	}
	fastitest.AwaitValue(t, p.source.dsn, "SHOW DateStyle", "ISO, DMY")
	p.migrate(t, 0)
	p.target.run(t, "ALTER ROLE CURRENT_USER IN DATABASE new_defaults RESET TimeZone")
	require.Equal(t, "ISO, DMY Europe/Berlin serializable", open(t, p.target.dsn).run(t,
		"SELECT concat_ws(' ', current_setting('DateStyle'), current_setting('TimeZone'), current_setting('default_transaction_isolation'))"))
}
