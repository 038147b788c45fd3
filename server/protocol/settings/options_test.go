package settings

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestStartupOptions reads texts of PGOPTIONS; the errors are PostgreSQL's.
func TestStartupOptions(t *testing.T) {
	for _, c := range []struct{ text, want, err string }{
		{"", "", ""},
		{"-c search_path=a,b  --work-mem=5MB -cdatestyle=iso", "search_path=a,b;work_mem=5MB;datestyle=iso;", ""},
		{`-c application_name=a\ b\\c`, `application_name=a b\c;`, ""},
		{"-c a=b=c", "a=b=c;", ""},
		{"-S 64 -S65 --", "work_mem=64;work_mem=65;", ""},
		{"-S", "", "invalid command-line argument for server process: -S"},
		{"-- -c a=b", "", "invalid command-line argument for server process: -c"},
		{"-c", "", "invalid command-line argument for server process: -c"},
		{"geqo=off", "", "invalid command-line argument for server process: geqo=off"},
		{"-c foo", "", "-c foo requires a value"},
		{"--foo", "", "--foo requires a value"},
	} {
		got := ""
		err := ParseStartupOptions(c.text, func(name, value string) error {
			got += name + "=" + value + ";"
			return nil
		})
		if c.err != "" {
			require.ErrorContains(t, err, c.err, c.text)
			continue
		}
		require.NoError(t, err, c.text)
		require.Equal(t, c.want, got)
	}
}
