package settings

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/lex"
)

// TestSettings sets parameters and compares what SHOW prints, or the error, with
// PostgreSQL 15's, but for the lines marked ours. What e2e/clients plays against a
// real server in settings.protocol is not repeated.
func TestSettings(t *testing.T) {
	table := NewRegistry("test", 100)
	for _, tc := range []struct{ name, text, want string }{
		{"statement_timeout", "60000", "1min"},
		{"statement_timeout", " 7 s ", "7s"},
		{"statement_timeout", "0.5s", "500ms"},
		{"statement_timeout", "010", "8ms"},
		{"statement_timeout", ".5", "0"},
		{"statement_timeout", "2.5", "2ms"},
		{"statement_timeout", "1 S", `22023 invalid value for parameter "statement_timeout": "1 S"`},
		{"statement_timeout", "nan", `22023 invalid value for parameter "statement_timeout": "nan"`},
		{"statement_timeout", "-1s", `22023 -1000 ms is outside the valid range for parameter "statement_timeout" (0 ms .. 2147483647 ms)`},
		{"extra_float_digits", "-15", "-15"},
		{"extra_float_digits", "-16", `22023 -16 is outside the valid range for parameter "extra_float_digits" (-15 .. 3)`},
		{"extra_float_digits", "1s", `22023 invalid value for parameter "extra_float_digits": "1s"`},
		{"default_transaction_read_only", "TRUE", "on"},
		{"default_transaction_read_only", "n", "off"},
		{"default_transaction_read_only", "", `22023 parameter "default_transaction_read_only" requires a Boolean value`},
		{"default_transaction_isolation", "READ UNCOMMITTED", "read uncommitted"},
		{"default_transaction_isolation", "SERIALIZABLE", "serializable"},
		{"client_encoding", "Unicode", "UTF8"},
		{"client_encoding", "UTF-8", "UTF8"},
		{"client_encoding", "iso-8859-1", "LATIN1"},
		{"client_encoding", "'utf-8'", "UTF8"},
		{"client_encoding", "johab", "0A000 encoding JOHAB is not supported"}, // ours
		{"DateStyle", "European, ISO", "ISO, DMY"},
		{"datestyle", "sql", "SQL, MDY"},
		{"datestyle", "postgresql, ymd", "Postgres, YMD"},
		{"datestyle", "german", "German, DMY"},
		{"datestyle", "german, us", "German, MDY"},
		{"datestyle", "dmy, default", "ISO, DMY"},
		{"datestyle", "sql, iso", `22023 invalid value for parameter "DateStyle": "sql, iso"`},
		{"datestyle", "post", `22023 invalid value for parameter "DateStyle": "post"`},
		{"TimeZone", "europe/london", "Europe/London"},
		{"TimeZone", "-7", "<-07>+07"},
		{"TimeZone", "167.99", "<+167:59:24>-167:59:24"},
		{"synchronous_commit", "true", "on"},
		{"synchronous_commit", "Remote_Write", "remote_write"},
		{"synchronous_commit", "never", `22023 invalid value for parameter "synchronous_commit": "never"`},
		{"lock_timeout", "0s", "0"},
		{"lock_timeout", "1s", "1s"},
		{"standard_conforming_strings", "1", "on"},
		{"max_query_memory", "1024MB", "1GB"},
		{"max_query_memory", "65536", "64MB"},
		{"max_query_memory", "1.5GB", "1536MB"},
		{"max_query_memory", "1000000B", "1000000B"},
		{"max_query_memory", "1kB", `22023 1024 B is outside the valid range for parameter "max_query_memory" (64 kB .. 1024 TB)`},
		{"max_query_memory", "1 mb", `22023 invalid value for parameter "max_query_memory": "1 mb"`},
		{"search_path", `a, "B c" ,d`, `a, "B c" ,d`},
		{"search_path", `a,,b`, `22023 invalid value for parameter "search_path": "a,,b"`},
		{"server_version_num", "1", `55P02 parameter "server_version_num" cannot be changed`},
		{"my.own", "any text", "any text"},
		{"nope", "1", `42704 unrecognized configuration parameter "nope"`},
	} {
		v := table.NewVariables()
		got := ""
		if err := v.Set(Session, tc.name, tc.text); err != nil {
			var e *sqlerr.Error
			require.ErrorAs(t, err, &e, tc.name)
			got = e.Code + " " + e.Message
		} else {
			got, _ = v.Get(tc.name)
		}
		require.Equal(t, tc.want, got, "set %s = %q", tc.name, tc.text)
	}
}

// TestInitial: every parameter's default passes its own check and prints as it is.
func TestInitial(t *testing.T) {
	table := NewRegistry("test", 100)
	for _, s := range table.All() {
		if name := s.Name; s.check != nil {
			got, err := s.check(s.Default)
			require.NoError(t, err, name)
			if name == "DateStyle" {
				continue // without an order, none is given
			}
			require.Equal(t, s.Default, got, name)
		}
	}
	v := table.NewVariables()
	values := v.Values().Format
	require.Equal(t, "UTC", values.Zone.String())
	require.Equal(t, "MDY", values.DateOrder)
}

// TestLayers: the transaction's value before the session's before that of the start;
// RESET goes back to the start, and restore to what was saved.
func TestLayers(t *testing.T) {
	v := NewRegistry("test", 100).NewVariables()
	const name = "application_name"
	require.NoError(t, v.Set(Startup, name, "start"))
	saved := v.Save()
	require.NoError(t, v.Set(Session, name, "session"))
	require.NoError(t, v.Set(Local, name, "local"))
	require.Equal(t, "local", v.text(name))
	require.NoError(t, v.Reset(Session, name))
	require.Equal(t, "start", v.text(name))
	require.NoError(t, v.Set(Session, name, "again"))
	v.Restore(saved)
	require.Equal(t, "start", v.text(name))
	require.NoError(t, v.Set(Session, name, "later"))
	require.Empty(t, saved.local)

	require.NoError(t, v.Reset(Session, "a.b"))
	_, ok := v.Get("a.b")
	require.False(t, ok)
	require.NoError(t, v.Set(Session, "DateStyle", "dmy"))
	require.NoError(t, v.Set(Session, "datestyle", "iso"))
	require.NoError(t, v.Set(Session, "datestyle", ""))
	require.Equal(t, "ISO, DMY", v.text("datestyle"), "a style without an order keeps the order")
}

// TestSearchPath: names in quotes stay as they are, others are lower case; "$user" and
// repetitions drop out when there is no such user.
func TestSearchPath(t *testing.T) {
	v := NewRegistry("test", 100).NewVariables()
	require.Equal(t, []string{"public"}, v.Values().SearchPath(""))
	for text, want := range map[string][]string{
		``:                   nil,
		`""`:                 nil,
		`A, "B", a , public`: {"a", "B", "public"},
		`"a, b","c""d"`:      {"a, b", `c"d`},
		`"$user",x`:          {"x"},
		"x,\ty\n":            {"x", "y"},
	} {
		require.NoError(t, v.Set(Session, "search_path", text))
		require.Equal(t, want, v.Values().SearchPath(""), text)
	}
	for _, bad := range []string{`a b`, `"a`, `a,`, `,a`, `"a"b`} {
		require.Error(t, v.Set(Session, "search_path", bad), bad)
	}
}

// TestQuoteIdentifier: what would not come back as the same name is quoted.
func TestQuoteIdentifier(t *testing.T) {
	for name, want := range map[string]string{
		"a_1": "a_1", "A": `"A"`, "1a": `"1a"`, "": `""`, `a"b`: `"a""b"`, "ä": `"ä"`, "a b": `"a b"`, "$user": `"$user"`,
		"user": `"user"`,
	} {
		require.Equal(t, want, lex.QuoteIdent(name))
		names, ok := splitIdentifiers(want)
		require.True(t, ok)
		require.Equal(t, []string{name}, names)
	}
}

// TestValues: the typed values follow SET, SET LOCAL, rollbacks and RESET ALL.
func TestValues(t *testing.T) {
	v := NewRegistry("test", 100).NewVariables()
	defaults := *v.Values()
	require.NoError(t, v.Set(Session, "statement_timeout", "1.5s"))
	require.NoError(t, v.Set(Session, "fasti.batch_rows", "7"))
	saved := v.Save()
	require.False(t, v.Restore(saved))
	for range 2 {
		require.NoError(t, v.Set(Local, "statement_timeout", "1min"))
		require.NoError(t, v.Set(Session, "work_mem", "1024"))
		require.NoError(t, v.Set(DryRun, "work_mem", "1GB"))
		require.Equal(t, time.Minute, v.Values().StatementTimeout)
		require.True(t, v.EndTransaction())
		require.Equal(t, 1500*time.Millisecond, v.Values().StatementTimeout)
		require.EqualValues(t, 1<<20, v.Values().WorkMem)
		require.True(t, v.Restore(saved))
		require.Equal(t, defaults.WorkMem, v.Values().WorkMem)
		require.Equal(t, "256MB", v.text("work_mem"))
	}
	v.ResetAll(true)
	defaults.allocated = v.Values().allocated // a running total, which nothing resets
	require.Equal(t, defaults, *v.Values())
}

// TestValuesOfLogins opens sessions with equal and with different startup settings. Each must have the values
// that parsing its own settings gives, under a pointer of its own.
func TestValuesOfLogins(t *testing.T) {
	r := NewRegistry("test", 100)
	var previous *Values
	login := func(timeout string) {
		v := r.NewVariables()
		require.NoError(t, v.Together(func() error { return v.Set(Startup, "lock_timeout", timeout) }))
		got := v.Values()
		require.NotSame(t, previous, got)
		v.rebuild()
		require.Equal(t, v.Values(), got)
		previous = got
	}
	for _, timeout := range []string{"1s", "1s", "2s", "1s"} {
		login(timeout)
	}
	r.system.Store(&systemValues{texts: map[string]string{"statement_timeout": "5s"}})
	login("1s")
	require.Equal(t, 5*time.Second, previous.StatementTimeout)
}
