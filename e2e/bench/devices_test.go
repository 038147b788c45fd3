package bench

import (
	"flag"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

var (
	devicesFlag   = flag.Bool("devices", false, "run TestDevices")
	devicesNodes  = flag.Int("devices-nodes", 1, "1, or 3 beside a PostgreSQL with two standbys")
	devicesOnly   = flag.String("devices-only", "", "a regular expression for the names of workloads")
	devicesCount  = flag.Int("devices-count", 500, "the number of devices, up to 100,000")
	devicesType   = flag.String("devices-type", "int", "the type of a device's ID: int, text or uuid")
	devicesEvery  = flag.Duration("devices-every", 5*time.Minute, "the time between two loaded readings of a device")
	devicesRounds = flag.Int("devices-rounds", 3, "runs on new servers; each figure is a median")
)

// deviceWorkload is a round of statements about one random device.
type deviceWorkload struct {
	name  string
	round []string
	// isVariant leaves the workload out of the mean.
	isVariant bool
	// setup runs before it, and remains in effect.
	setup string
}

// deviceID returns the expression for the ID of the device that an integer stands for.
func deviceID(t *testing.T, number string) string {
	format, ok := map[string]string{"int": "(%s %% %d)", "text": "('device-' || %s %% %d)", "uuid": "md5((%s %% %d)::text)::uuid"}[*devicesType]
	require.True(t, ok, "unknown type %q", *devicesType)
	return fmt.Sprintf(format, number, *devicesCount)
}

// deviceTables returns the statements that create two tables of a million readings each.
// Only the second table has a primary key and a foreign key.
func deviceTables(t *testing.T) []string {
	return []string{
		"CREATE TABLE bystander (id int PRIMARY KEY, n bigint); INSERT INTO bystander VALUES (1, 0)",
		fmt.Sprintf("CREATE TABLE devices (id %s PRIMARY KEY, seen timestamptz, value float8)", *devicesType),
		fmt.Sprintf("INSERT INTO devices SELECT %s FROM generate_series(1, %d) g", deviceID(t, "g"), *devicesCount),
		fmt.Sprintf("CREATE TABLE readings (ts timestamptz NOT NULL, device %s NOT NULL, value float8)", *devicesType),
		"CREATE INDEX ON readings (device, ts)",
		fmt.Sprintf("INSERT INTO readings SELECT now() - g / %d * interval '%g s', %s, g %% 97 FROM generate_series(1, 1000000) g",
			*devicesCount, devicesEvery.Seconds(), deviceID(t, "g")),
		fmt.Sprintf("CREATE TABLE keyed (ts timestamptz, device %s REFERENCES devices, value float8, PRIMARY KEY (device, ts))", *devicesType),
		"INSERT INTO keyed SELECT * FROM readings",
		"VACUUM ANALYZE",
	}
}

// deviceWorkloads lists the workloads in the order in which they run. The reads come first, so that their table is idle.
func deviceWorkloads(t *testing.T) (list []deviceWorkload) {
	id := deviceID(t, "@n")
	var variants []deviceWorkload
	for _, table := range []string{"readings", "keyed"} {
		from := " FROM " + table + " WHERE device = " + id
		last := "SELECT value" + from + " ORDER BY ts DESC LIMIT 1"
		hour := "SELECT max(value)" + from + " AND ts > now() - interval '1 hour'"
		day := "SELECT avg(value)" + from + " AND ts > now() - interval '3 days' AND ts < now() - interval '2 days'"
		late := "INSERT INTO " + table + " VALUES (clock_timestamp() - @n::int * interval '5 s', " + id + ", 1)"
		state := "UPDATE devices SET seen = now(), value = 1 WHERE id = " + id
		prefix, insert := "", "INSERT INTO readings VALUES (now(), "+id+", 1)"
		if table == "keyed" {
			prefix, insert = "keyed-", "INSERT INTO keyed VALUES (clock_timestamp(), "+id+", 1) ON CONFLICT DO NOTHING"
		}
		add := func(name string, round ...string) {
			list = append(list, deviceWorkload{name: prefix + name, round: round})
		}
		add("last", last)
		add("hour", hour)
		add("day", day)
		add("insert+last", insert, last)
		add("insert+hour", insert, hour)
		add("insert", insert)
		add("insert+state", "BEGIN", insert, state, "COMMIT")
		add("late", late)
		add("late+day", late, day)

		vary := func(name, setup string, round ...string) {
			variants = append(variants, deviceWorkload{prefix + name, round, true, setup})
		}
		vary("insert+twenty", "", insert, "SELECT ts, value"+from+" ORDER BY ts DESC LIMIT 20")
		vary("insert+lateral", "", insert, "SELECT r.value FROM generate_series(@n::int, @n + 4) g, LATERAL (SELECT value FROM "+table+
			" WHERE device = "+deviceID(t, "g")+" ORDER BY ts DESC LIMIT 1) r")
		vary("correction", "", "UPDATE "+table+" SET value = 2 WHERE device = "+id+" AND ts = (SELECT max(ts)"+from+")")
		recent := from + " AND ts > now() - interval '3 hours'"
		vary("insert+distinct", "", insert, "SELECT count(DISTINCT value), array_agg(value ORDER BY ts)"+recent)
		if table == "keyed" {
			upsert := "INSERT INTO keyed VALUES (date_trunc('second', now()), " + id + ", 1) ON CONFLICT (device, ts) DO UPDATE SET value = keyed.value + 1"
			vary("upsert", "", upsert)
			vary("upsert+chart", "", upsert, "SELECT date_bin('15 minutes', ts, '2000-01-01'), avg(value)"+recent+" GROUP BY 1 ORDER BY 1")
		}
		vary("trigger", fmt.Sprintf(`CREATE FUNCTION %[1]s_sum() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
				NEW.value := NEW.value + coalesce((SELECT value FROM %[1]s WHERE device = NEW.device ORDER BY ts DESC LIMIT 1), 0);
				RETURN NEW;
			END $$;
			CREATE TRIGGER add_previous BEFORE INSERT ON %[1]s FOR EACH ROW EXECUTE FUNCTION %[1]s_sum()`, table), insert)
	}
	return append(list, variants...)
}

// TestDevices measures the short statements of an application whose devices report one row at a time.
func TestDevices(t *testing.T) {
	gotest.Slow(t)
	if !*devicesFlag {
		t.Skip("run by make bench NAME=devices")
	}
	only := regexp.MustCompile(*devicesOnly)
	workloads := slices.DeleteFunc(deviceWorkloads(t), func(w deviceWorkload) bool { return !only.MatchString(w.name) })
	// These have the rates of each workload, by round.
	fasti, postgres := map[string][]float64{}, map[string][]float64{}
	measure := func(name string, rates map[string][]float64, start func(*testing.T, int) []string) {
		require.True(t, t.Run(name, func(t *testing.T) {
			dsns := start(t, *devicesNodes)
			s := newSystem(t, name, dsns[0])
			for _, sql := range deviceTables(t) {
				s.exec(t, sql)
			}
			for _, w := range workloads {
				if w.setup != "" {
					s.exec(t, w.setup)
				}
				result := crowd{w.name, fewClients, 30 * time.Second, w.round}.run(t, dsns, *spanFlag)
				require.NoError(t, result.failure, w.name)
				rates[w.name] = append(rates[w.name], result.rate)
			}
		}))
	}
	for range *devicesRounds {
		measure("Fasti", fasti, startCrowdedFasti)
		measure("PostgreSQL", postgres, startCrowdedPostgres)
	}

	printf(t, "\n| %d node(s), %d devices, %s | Fasti, rounds/s | PostgreSQL 18 | Ratio |\n", *devicesNodes, *devicesCount, *devicesType)
	printf(t, "| --- |%s\n", strings.Repeat(" ---: |", 3))
	logs, count := 0.0, 0
	for _, w := range workloads {
		ratios := slices.Clone(fasti[w.name])
		for round := range ratios {
			ratios[round] /= postgres[w.name][round]
		}
		printf(t, "| %s | %s | %s | %s |\n", w.name, number(median(fasti[w.name])), number(median(postgres[w.name])), number(median(ratios)))
		if !w.isVariant {
			logs, count = logs+math.Log(median(ratios)), count+1
		}
	}
	if count > 0 {
		printf(t, "| Geometric mean of the first %d | | | %s |\n", count, number(math.Exp(logs/float64(count))))
	}
}
