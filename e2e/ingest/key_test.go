package ingest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestKeysAndDefaults sends each request twice to a table that a user has created. What a point
// stores must depend neither on the repetition nor on the other points of its request.
func TestKeysAndDefaults(t *testing.T) {
	server := start(t)
	var merged strings.Builder
	for i := range 12000 {
		fmt.Fprintf(&merged, "merged,host=h%d,core=%d v=%d 1\n", i%2, i, i)
	}
	for _, test := range []struct {
		table, columns, lines, refusal, query string
		want                                  []string
	}{
		{
			"serial_key", "id serial, v float8, PRIMARY KEY (id, time)", "serial_key v=1 1\nserial_key id=50i,v=2 1",
			`column \"id\" would get a new value`, "id, v",
			[]string{"50|2"},
		},
		{
			"random_key", "id uuid DEFAULT gen_random_uuid(), v float8, PRIMARY KEY (id, time)", "random_key v=1 1",
			"stored=0 dropped=1", "v", nil,
		},
		{
			"defaults", "host text DEFAULT 'none', v float8 NOT NULL DEFAULT 7, w float8, PRIMARY KEY (host, time)",
			"defaults,host=a v=1 1\ndefaults,host=b w=2 1\ndefaults v=3 1\ndefaults,host=a w=4 1", "", "host, v, w",
			[]string{"a|1|4", "b|7|2", "none|3|"},
		},
		{
			"merged", "host text, PRIMARY KEY (host, time)", "merged,host=h0,rack=r w=1 1\n" + merged.String(), "", "host, core, rack, v, w",
			[]string{"h0|11998|r|11998|1", "h1|11999||11999|"},
		},
		{
			"field_key", "sensor int, v float8, PRIMARY KEY (sensor, time)", "field_key sensor=1i,v=1 1\nfield_key sensor=2i,v=2 1\nfield_key sensor=1i,v=3 1",
			"", "sensor, v",
			[]string{"1|3", "2|2"},
		},
		{
			"decimals", "a numeric, b numeric(6,2), PRIMARY KEY (time)", "decimals a=-12345.00067,b=21.5 1\ndecimals a=1e-9,b=0 2\ndecimals a=1e20,b=1234.567 3",
			"", "a, b",
			[]string{"-12345.00067|21.50", "0.000000001|0.00", "100000000000000000000|1234.57"},
		},
	} {
		t.Run(test.table, func(t *testing.T) {
			c := client{t, server.http, server.sql}
			c.exec(fmt.Sprintf("CREATE TABLE %s (time timestamptz, %s)", test.table, test.columns))
			for range 2 {
				if test.refusal == "" {
					c.post(204, "/write?precision=s", test.lines)
				} else {
					require.Contains(t, c.post(400, "/write?precision=s", test.lines), test.refusal)
				}
				c.expect(fmt.Sprintf("SELECT %s FROM %s ORDER BY 1", test.query, test.table), test.want...)
			}
		})
	}
}
