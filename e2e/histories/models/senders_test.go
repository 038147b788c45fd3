package models

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// TestModelOfSenders sends points through all write routes, between changes of their tables. Each acknowledged
// point must be stored once, in its own series and column, and each other one must be reported.
func TestModelOfSenders(t *testing.T) {
	gotest.Slow(t)
	explore(t, newSenders)
}

const (
	// samplesTable takes the points of the Prometheus endpoint.
	samplesTable = "prometheus.samples"
	// sendersRetention is the retention of all tables that have one.
	sendersRetention = 30 * 24 * time.Hour
)

// senders is the model. It does not predict which table takes a point. Each point has a value of its own
// instead, by which the model finds it again.
type senders struct {
	*world
	lastValue, lastName int
	// stored has the points that must be in the tables, by value.
	stored map[int]storedPoint
	// sent has all points so far, and requests those requests that may be repeated.
	sent     []sentPoint
	requests []request
	// shapes has the definitions of the tables that a user has created, by measurement.
	shapes map[string]tableShape
	// full has the tables with a quota that they have exceeded.
	full []string
	// hasRetention says that some table has one. latest is the latest time that the clocks have shown.
	hasRetention bool
	latest       time.Time
}

// sentPoint is a point with one field, or a sample.
type sentPoint struct {
	// origin is the InfluxDB database, or an attribute of the OTLP resource.
	origin, measurement, field string
	tags                       map[string]string
	second                     int64
	// value is negative if a CHECK may refuse it.
	value int
}

// isSameSample reports whether two points differ at most in their field and its value.
func (p sentPoint) isSameSample(o sentPoint) bool {
	return p.origin == o.origin && p.measurement == o.measurement && p.second == o.second && maps.EqualFunc(p.tags, o.tags, strings.EqualFold)
}

// place is where a value has been found.
type place struct {
	table, column string
	row           map[string]any
}

type storedPoint struct {
	sentPoint
	table, column string
}

// tableShape is a kind of table that users create.
type tableShape struct {
	columns string
	// hasNoKey means that points are appended. hasNarrowKey means that the key lacks some tags.
	hasNoKey, hasNarrowKey bool
}

var (
	measurements = []string{"cpu", "mem", "live.cpu", "Disk"}
	tableShapes  = []tableShape{
		{"time timestamptz, host text, core int, note text, tempC float8 CHECK (tempC > 0), PRIMARY KEY (host, time)", false, true},
		{"time timestamptz, host text, core int, device uuid, PRIMARY KEY (host, time)", false, true},
		{"time timestamptz, host text, core int, device uuid, UNIQUE NULLS NOT DISTINCT (host, core, device, time)", false, false},
		{"time timestamptz, series_id bigint, host text, core int, used float8 CHECK (used > 0), PRIMARY KEY (series_id, time)", false, false},
		{"time timestamptz NOT NULL, host text, tempC float8, used float8 CHECK (used > 0)", true, false},
	}
)

func newSenders(w *world) model {
	s := &senders{world: w, stored: map[int]storedPoint{}, shapes: map[string]tableShape{}, latest: w.now()}
	return model{
		setUp: func() {
			s.exec("CREATE SCHEMA senders; CREATE ROLE sender LOGIN SUPERUSER; ALTER ROLE sender SET search_path = senders")
		},
		actions: []action{
			{12, func() { s.send(s.newRequest(lineProtocol)) }},
			{2, func() { s.send(s.newRequest(remoteWriteToTables)) }},
			{3, func() { s.send(s.newRequest(remoteWrite)) }},
			{3, func() { s.send(s.newRequest(otlp)) }},
			{3, s.repeat},
			{4, s.createTable},
			{2, s.comment},
			{1, s.renameTable},
			{1, s.renameField},
			{1, s.fillTable},
			{1, s.setRetention},
			{1, s.restrictSamples},
		},
		check: func() {
			if now := s.now(); now.After(s.latest) {
				s.latest = now
			}
			s.compare(s.findValues())
		},
	}
}

// newRequest draws a few points. They have few series and times, so that they meet earlier ones.
func (s *senders) newRequest(route route) request {
	r := request{route: route}
	origin := oneOf(s.world, "live", "live", "staging")
	if route == remoteWrite {
		origin = ""
	}
	for range 1 + s.random.IntN(6) {
		s.lastValue++
		p := sentPoint{
			origin: origin, measurement: oneOf(s.world, measurements...), field: "value", tags: map[string]string{"host": oneOf(s.world, "a", "b")},
			second: s.now().Truncate(time.Hour).Unix() - oneOf[int64](s.world, 0, 0, 0, 1, 1, 2, 40*24*3600),
			value:  (firstValue + s.lastValue) * oneOf(s.world, 1, 1, 1, 1, 1, 1, 1, -1),
		}
		switch route {
		case lineProtocol:
			p.field = oneOf(s.world, "used", "tempC", "note")
		case remoteWrite, otlp:
			p.measurement = "up"
		case remoteWriteToTables:
			// Its metrics share the tables of the measurements.
		}
		if s.random.IntN(3) == 0 {
			p.tags["core"] = oneOf(s.world, "1", "2")
		}
		if s.random.IntN(6) == 0 {
			p.tags["device"] = "0A1B2C3D-0000-4000-8000-00000000000F"
		}
		// A point that another one of its request replaces could not be found.
		if !slices.ContainsFunc(r.points, func(o sentPoint) bool { return p.isSameSample(o) }) {
			r.points = append(r.points, p)
		}
	}
	if route == lineProtocol && s.random.IntN(8) == 0 {
		r.malformed = 1
	}
	return r
}

// isOrdinary reports whether nothing could justify the rejection of a point.
func (s *senders) isOrdinary(p sentPoint) bool {
	isRival := func(o sentPoint) bool {
		if p.measurement == "up" { // the first value of a sample stays
			return p.isSameSample(o) && p.value != o.value
		}
		return s.shapes[p.measurement].hasNarrowKey && o.measurement == p.measurement && o.second == p.second &&
			o.tags["host"] == p.tags["host"] && !maps.Equal(o.tags, p.tags)
	}
	return p.value > 0 && !s.mayExpire(p) && !slices.ContainsFunc(s.sent, isRival)
}

// mayExpire leaves a margin for the time that a step takes, and for the rest of a frozen bucket.
func (s *senders) mayExpire(p sentPoint) bool {
	const margin = 2 * time.Hour
	return s.hasRetention && time.Unix(p.second, 0).Before(s.latest.Add(margin-sendersRetention))
}

func (s *senders) appends(p sentPoint) bool { return s.shapes[p.measurement].hasNoKey }

// send delivers a request as a sender would, and compares the answer with what has been stored.
func (s *senders) send(r request) {
	s.sent = append(s.sent, r.points...)
	a := s.post(r)
	if a.status == http.StatusServiceUnavailable && len(s.full) > 0 {
		s.requireNoneHeldBack(r)
		for _, table := range s.full {
			s.exec("ALTER TABLE %s RESET (max_size)", table)
		}
		s.full, a = nil, s.post(r)
	}
	require.Contains(s, []int{http.StatusOK, http.StatusNoContent, http.StatusBadRequest}, a.status, "an ordinary request was refused: %s", a.text)

	found, missing, doubtful := s.findValues(), r.malformed, r.malformed
	for _, p := range r.points {
		if !s.isOrdinary(p) {
			doubtful++
		}
		if len(found[p.value]) == 0 {
			require.False(s, s.isOrdinary(p), "the ordinary point %+v is not stored: %s", p, a.text)
			if !s.mayExpire(p) { // the retention may have been quicker than the query
				missing++
			}
			continue
		}
		s.noteStored(p, found[p.value][0])
	}
	require.GreaterOrEqual(s, a.rejected, missing, "points are neither stored nor reported: %s", a.text)
	// A late OTLP point also has a late sample of target_info.
	if r.route != otlp || doubtful == 0 {
		require.LessOrEqual(s, a.rejected, doubtful, "too many points are reported: %s", a.text)
	}
	if !slices.ContainsFunc(r.points, s.appends) {
		s.requests = append(s.requests, r)
	}
}

// requireNoneHeldBack checks that a full table has kept out only its own points, and those that a repeat would double.
func (s *senders) requireNoneHeldBack(r request) {
	found := s.findValues()
	for _, p := range r.points {
		mayBeFull := slices.ContainsFunc(s.full, func(table string) bool {
			return table == samplesTable || strings.Contains(strings.ToLower(table), strings.ToLower(strings.TrimPrefix(p.measurement, "live.")))
		})
		if s.isOrdinary(p) && !s.appends(p) && !mayBeFull {
			require.NotEmpty(s, found[p.value], "a full table has held back %+v", p)
		}
	}
}

// noteStored records a point, which replaces an earlier value of its field unless the table has no key.
func (s *senders) noteStored(p sentPoint, at place) {
	hasKey := s.query(`SELECT count(*) FROM pg_index WHERE indrelid = '%s'::regclass AND indisunique`, at.table)[0] != "0"
	maps.DeleteFunc(s.stored, func(_ int, o storedPoint) bool {
		return at.table != samplesTable && hasKey && o.table == at.table && o.column == at.column && o.isSameSample(p)
	})
	// Only a user's DDL may have folded the name, and then it must not have got a twin.
	if _, isKnown := s.stored[p.value]; !isKnown {
		require.True(s, strings.EqualFold(at.column, p.field), "%+v is in the column %s", p, at.column)
		_, hasTwin := at.row[strings.ToLower(at.column)]
		require.False(s, hasTwin && at.column != strings.ToLower(at.column), "%+v is in a twin of its column", p)
	}
	s.stored[p.value] = storedPoint{p, at.table, at.column}
}

// repeat sends an earlier request again, unless a rename has given its points another place since.
func (s *senders) repeat() {
	if len(s.requests) == 0 {
		return
	}
	if r := oneOf(s.world, s.requests...); !slices.ContainsFunc(r.points, s.appends) {
		s.send(r)
	}
}

// firstValue is above all other numbers in a row, except for the series ID.
const firstValue = 1000

func (s *senders) tables() []string {
	return s.query(`SELECT oid::regclass FROM pg_class WHERE relkind = 'r' AND (relnamespace = 'senders'::regnamespace OR oid = to_regclass('%s'))
		ORDER BY relname`, samplesTable)
}

// findValues reads all tables, and returns the places of each point's value.
func (s *senders) findValues() map[int][]place {
	found := map[int][]place{}
	for _, table := range s.tables() {
		query := `SELECT to_jsonb(t) - 'series_id' || jsonb_build_object('time', extract(epoch FROM time)::int8::text) FROM ` + table + " t"
		if table == samplesTable {
			query = `SELECT labels || jsonb_build_object('time', extract(epoch FROM time)::int8::text, 'value', value)
				FROM prometheus.samples LEFT JOIN prometheus.series ON id = series_id`
		}
		for _, text := range s.query("%s", query) {
			var row map[string]any
			require.NoError(s, json.Unmarshal([]byte(text), &row))
			for column, cell := range row {
				var value int
				if _, err := fmt.Sscan(fmt.Sprint(cell), &value); err == nil && column != "time" && column != "otel_resource" && max(value, -value) > firstValue {
					found[value] = append(found[value], place{table, column, row})
				}
			}
		}
	}
	return found
}

// compare checks that the tables have each stored point once and in its own series, and no other point.
func (s *senders) compare(found map[int][]place) {
	for _, value := range slices.Sorted(maps.Keys(s.stored)) {
		p := s.stored[value]
		if len(found[value]) == 0 && s.mayExpire(p.sentPoint) {
			delete(s.stored, value)
			continue
		}
		require.Len(s, found[value], 1, "%+v must be stored once", p)
		at := found[value][0]
		require.Equal(s, []any{p.table, p.column, fmt.Sprint(p.second)}, []any{at.table, at.column, at.row["time"]}, "the place of %+v", p)
		for _, tag := range []string{"host", "core", "device"} {
			got := ""
			if at.row[tag] != nil {
				got = fmt.Sprint(at.row[tag])
			}
			require.True(s, strings.EqualFold(p.tags[tag], got), "%+v is in the row %v", p, at.row)
		}
	}
	for value, places := range found {
		require.Contains(s, s.stored, value, "a rejected or replaced value is in %v", places)
	}
}

// createTable creates the table of a measurement before its first point, with unquoted names where possible.
func (s *senders) createTable() {
	measurement, shape := oneOf(s.world, measurements...), oneOf(s.world, tableShapes...)
	name := measurement
	if strings.Contains(name, ".") {
		name = `"` + name + `"`
	}
	_, exists := s.shapes[measurement]
	if exists || slices.ContainsFunc(s.sent, func(p sentPoint) bool { return p.measurement == measurement }) ||
		s.query("SELECT to_regclass('senders.%s') IS NULL", name)[0] != "t" {
		return
	}
	s.exec("CREATE TABLE senders.%s (%s)", name, shape.columns)
	s.shapes[measurement] = shape
}

// withTable calls use with one of the tables of line protocol, if there is any.
func (s *senders) withTable(use func(table string)) {
	if tables := slices.DeleteFunc(s.tables(), func(table string) bool { return table == samplesTable }); len(tables) > 0 {
		use(oneOf(s.world, tables...))
	}
}

func (s *senders) comment() {
	s.withTable(func(table string) {
		text := oneOf(s.world, "NULL", "'ours'")
		s.exec("COMMENT ON TABLE %s IS %s", table, text)
		for _, column := range s.query("SELECT quote_ident(attname) FROM pg_attribute WHERE attrelid = '%s'::regclass AND attname IN ('core', 'device')", table) {
			s.exec("COMMENT ON COLUMN %s.%s IS %s", table, column, text)
		}
	})
}

// renameTable keeps the old name as a part of the new one, by which requireNoneHeldBack knows the measurement.
func (s *senders) renameTable() {
	s.withTable(func(table string) {
		s.lastName++
		name := strings.NewReplacer(`"`, "", ".", "_").Replace(strings.ToLower(strings.TrimPrefix(table, "senders."))) + fmt.Sprint("_v", s.lastName)
		if len(name) > 63 {
			return
		}
		s.exec("ALTER TABLE %s RENAME TO %s", table, name)
		if i := slices.Index(s.full, table); i >= 0 {
			s.full[i] = "senders." + name
		}
		s.move(func(p *storedPoint) {
			if p.table == table {
				p.table = "senders." + name
			}
		})
	})
}

func (s *senders) renameField() {
	s.withTable(func(table string) {
		column := oneOf(s.world, "used", "note")
		if s.query("SELECT count(*) FROM pg_attribute WHERE attrelid = '%s'::regclass AND attname = '%s'", table, column)[0] == "0" {
			return
		}
		s.lastName++
		name := fmt.Sprint(column, "_v", s.lastName)
		s.exec("ALTER TABLE %s RENAME %s TO %s", table, column, name)
		s.move(func(p *storedPoint) {
			if p.table == table && p.column == column {
				p.column = name
			}
		})
	})
}

// move follows a rename. Later points go by the names, so a repeat of an earlier request would store a second copy.
func (s *senders) move(change func(*storedPoint)) {
	for value, p := range s.stored {
		change(&p)
		s.stored[value] = p
	}
	s.requests = nil
}

func (s *senders) fillTable() {
	if tables := s.tables(); len(tables) > 0 {
		if table := oneOf(s.world, tables...); !slices.Contains(s.full, table) {
			s.exec("ALTER TABLE %s SET (max_size = '1B')", table)
			s.exec("ANALYZE %s", table) // publishes the size
			s.full = append(s.full, table)
		}
	}
}

func (s *senders) setRetention() {
	s.withTable(func(table string) {
		s.hasRetention = true
		s.exec("ALTER TABLE %s SET (retention = '%d hours')", table, int(sendersRetention.Hours()))
	})
}

// restrictSamples gives the samples a constraint, or a continuous aggregate whose old buckets are frozen.
func (s *senders) restrictSamples() {
	if !slices.Contains(s.tables(), samplesTable) {
		return
	}
	if s.lastName++; s.random.IntN(2) == 0 {
		s.exec("ALTER TABLE %s ADD CONSTRAINT positive%d CHECK (value > 0) NOT VALID", samplesTable, s.lastName)
		return
	}
	if s.query("SELECT to_regclass('senders.hourly') IS NULL")[0] == "t" {
		s.hasRetention = true
		s.exec(`CREATE MATERIALIZED VIEW senders.hourly WITH (timescaledb.continuous) AS
			SELECT time_bucket('1 hour', time) AS hour, series_id, max(value) FROM %s GROUP BY 1, 2`, samplesTable)
		s.exec("ALTER TABLE %s SET (retention = '%d hours')", samplesTable, int(sendersRetention.Hours()))
	}
	s.exec("VACUUM %s", samplesTable)
}
