package ingest

import (
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// Databases and retention policies that send the same point keep their own values, also if they begin together.
func TestOriginsStayApart(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	for range 2 {
		for i, query := range []string{"db=live", "db=it's", "db=live&rp=week", "bucket=live/autogen"} {
			c.post(204, "/write?"+query, fmt.Sprintf("cpu v=%d 1", i%3))
		}
	}
	c.expect(`SELECT a.v, b.v, w.v FROM cpu a, "it's.cpu" b, "live/week.cpu" w`, "0|1|2")

	var senders sync.WaitGroup
	statuses := make([]int, 6)
	for i := range statuses {
		senders.Go(func() { statuses[i], _, _ = c.send("POST", fmt.Sprint("/write?db=d", i), "mem v=1 1") })
	}
	senders.Wait()
	require.Equal(t, []int{204, 204, 204, 204, 204, 204}, statuses)
	c.expect("SELECT count(*) FROM pg_tables WHERE tablename ~ '^(d.[.])?mem$'", "6")
}

// A field that is not stored, because its row exists and the role may only insert, is not acknowledged.
func TestInsertOnlySender(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.exec("CREATE ROLE agent LOGIN; CREATE TABLE cpu (time timestamptz PRIMARY KEY, v float8, w float8); GRANT INSERT ON cpu TO agent")
	c.post(204, "/write?u=agent&precision=s", "cpu v=1 1")
	require.Regexp(t, "partial write.*needs SELECT and UPDATE.*stored=1 dropped=1", c.post(400, "/write?u=agent&precision=s", "cpu w=2 1\ncpu v=3 2"))
	c.post(400, "/api/v3/write_lp?u=agent&precision=s&accept_partial=false", "cpu w=2 1\ncpu v=4 3")
	c.expect("SELECT v, w FROM cpu ORDER BY time", "1|", "3|")
}

// An integer is rejected if its float column would round it.
func TestIntegersKeepTheirDigits(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	c.exec("CREATE TABLE m (time timestamptz PRIMARY KEY, d float8, r real)")
	require.Contains(t, c.post(400, "/write?precision=s", "m d=9007199254740993i 1\nm d=18446744073709551615u 2\nm r=16777217i 3\nm d=9007199254740994i 4"), "stored=1 dropped=3")
	c.post(400, "/write", "n v=9007199254740993i 1\nn v=0.5 2")
	c.expect("SELECT v FROM n", "9007199254740993")
}

// Points get their defaults, however many different sets of columns they omit.
func TestManySetsOfDefaults(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	const columns = 11
	var definition, body strings.Builder
	for i := range columns {
		fmt.Fprintf(&definition, ", c%d float8 NOT NULL DEFAULT 7", i)
	}
	for set := range 1 << columns {
		body.WriteString("m v=1")
		for i := range columns {
			if set>>i&1 == 1 {
				fmt.Fprintf(&body, ",c%d=1", i)
			}
		}
		fmt.Fprintln(&body, "", set)
	}
	c.exec("CREATE TABLE m (time timestamptz PRIMARY KEY, v float8" + definition.String() + ")")
	c.post(204, "/api/v3/write_lp?precision=s&accept_partial=false", body.String())
	c.expect("SELECT count(*), sum(c0), sum(c10) FROM m", "2048|8192|8192")
}

// A request whose body has arrived is stored, although its sender does not wait for the answer.
func TestSenderHangsUp(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	for i := range 10 {
		conn, err := net.Dial("tcp", s.HTTP)
		require.NoError(t, err)
		_, err = fmt.Fprintf(conn, "POST /write HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\ncpu v=1 %d", i)
		require.NoError(t, err)
		require.NoError(t, conn.Close())
	}
	fastitest.AwaitValue(t, s.DSN(), "SELECT count(*) FROM cpu", "10")
}

// SIGTERM does not wait for an upload that stalls.
func TestStopBesideStalledUpload(t *testing.T) {
	gotest.Slow(t)
	s := fastitest.Start(t, "--in-memory")
	conn, err := net.Dial("tcp", s.HTTP)
	require.NoError(t, err)
	defer conn.Close()
	_, err = fmt.Fprint(conn, "POST /write HTTP/1.1\r\nHost: localhost\r\nContent-Length: 99\r\nExpect: 100-continue\r\n\r\n")
	require.NoError(t, err)
	_, err = conn.Read(make([]byte, 1)) // the handler now reads the body
	require.NoError(t, err)
	s.Stop(t)
}

// OTLP senders without an instance get one from their machine or pod.
func TestDerivedInstance(t *testing.T) {
	gotest.Slow(t)
	c := start(t)
	attribute := func(key, value string) string {
		return fmt.Sprintf(`{"key":%q,"value":{"stringValue":%q}}`, key, value)
	}
	for _, attributes := range []string{
		attribute("host.name", "a"), attribute("host.name", "b"),
		attribute("host.name", "a") + "," + attribute("k8s.pod.name", "p") + "," + attribute("k8s.namespace.name", "n"),
		attribute("host.name", "a") + `,{"key":"process.pid","value":{"intValue":"7"}}`,
		attribute("host.name", "a") + "," + attribute("service.instance.id", "own"),
		attribute("host.name", "a") + "," + attribute("container.id", "c1"),
	} {
		c.otlp(`"attributes":[`+attributes+`]`, `{"name":"g","gauge":{"dataPoints":[{"asInt":"1"}]}}`)
	}
	c.expect("SELECT labels ->> 'instance' FROM prometheus.series WHERE labels ->> '__name__' = 'g' ORDER BY 1", "a", "a/7", "a/c1", "b", "own", "p/n")
}
