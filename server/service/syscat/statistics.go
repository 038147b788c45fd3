package syscat

import (
	"strings"
	"time"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/service/monitor"
	"github.com/dejaq/fasti/sql/value"
)

// statisticSources are the relations of figures that change all the time, and of
// the node's surroundings.
func statisticSources() map[string]source {
	sources := map[string]source{
		"pg_stat_activity": {
			columns: "datid datname pid usesysid usename application_name client_addr client_port backend_start xact_start query_start state_change wait_event_type wait_event state query backend_type",
			rows:    (*Reader).activityRows, live: true,
		},
		"pg_stat_progress_create_index": {
			columns: "pid datid datname relid index_relid command phase tuples_total tuples_done", rows: (*Reader).buildRows, live: true,
		},
		"pg_stats":       {columns: sampleColumns, rows: (*Reader).sampleRows, live: true},
		"pg_locks":       {columns: lockColumns, rows: (*Reader).lockRows, live: true},
		"pg_stat_ssl":    {columns: "pid ssl version cipher bits client_dn client_serial issuer_dn", rows: (*Reader).sslRows, live: true},
		"pg_stat_gssapi": {columns: "pid gss_authenticated encrypted", rows: (*Reader).gssRows, live: true},
		"pg_config": {
			rows: func(r *Reader, e *emitter) error { // the paths and flags of a build are not those of Fasti
				e.add("VERSION", r.q.Session.Version)
				return nil
			},
			live: true,
		},
		"pg_timezone_names":   {rows: (*Reader).zoneRows, live: true},
		"pg_timezone_abbrevs": {rows: (*Reader).zoneAbbreviationRows, live: true},
	}
	for _, which := range []string{"all", "user", "sys"} {
		sources["pg_stat_"+which+"_tables"] = source{columns: "relid schemaname relname n_live_tup n_tup_ins n_tup_upd n_tup_del", rows: (*Reader).tableStatisticRows, live: true}
		sources["pg_stat_"+which+"_indexes"] = source{columns: "relid indexrelid schemaname relname indexrelname", rows: (*Reader).indexStatisticRows, live: true}
	}
	return sources
}

// shows reports whether a view over all, the user's or the system's tables has a
// namespace in it.
func shows(view, namespace string) bool {
	switch {
	case strings.Contains(view, "_user_"):
		return !system(namespace)
	case strings.Contains(view, "_sys_"):
		return system(namespace)
	}
	return true
}

func (r *Reader) tableStatisticRows(e *emitter) error {
	usage, err := r.committedUsage(0)
	if err != nil {
		return err
	}
	delete(usage.Tables, 0) // the sum; some system tables have the relfilenode 0
	changes := r.counters().Tables
	r.each("pg_class", func(w row) {
		if ns := r.namespaceName(w.oid("relnamespace")); (w.isTable() || w.char("relkind") == 'm') && shows(e.rel.def.Name, ns) {
			t := changes[schema.TableID(w.oid("oid"))]
			e.add(w.oid("oid"), ns, w.text("relname"), usage.Tables[schema.TableID(w.oid("relfilenode"))].Rows, t.Inserted, t.Updated, t.Deleted)
		}
	})
	return nil
}

func (r *Reader) indexStatisticRows(e *emitter) error {
	r.each("pg_index", func(w row) {
		table := r.byOID("pg_class", w.oid("indrelid"))
		if ns := r.namespaceName(table.oid("relnamespace")); shows(e.rel.def.Name, ns) {
			e.add(table.oid("oid"), w.oid("indexrelid"), ns, table.text("relname"), r.byOID("pg_class", w.oid("indexrelid")).text("relname"))
		}
	})
	return nil
}

// buildRows are the indexes that are being made; one that the server goes on with after a crash has no pid.
func (r *Reader) buildRows(e *emitter) error {
	builds, silent := r.monitor.Builds(r.q.Go)
	r.warnOfSilent(silent)
	for _, b := range builds {
		var pid any
		if b.PID != 0 {
			pid = b.PID
		}
		index, command, phase := uint32(0), "CREATE INDEX", "building index: scanning table"
		if b.Concurrent { // else the catalog does not have it yet
			index, command = uint32(b.Index), "CREATE INDEX CONCURRENTLY"
		}
		if b.Validating {
			phase = "index validation: scanning table"
		}
		rows, err := r.liveRows(b.Storage)
		if err != nil {
			return err
		}
		database := r.q.Session.Database
		if t := r.view.All().TableByID(b.Table); t != nil {
			if o := r.view.ObjectByID(t.DatabaseID()); o != nil {
				database = o.Name
			}
		}
		e.add(pid, r.databaseOID(database), database, uint32(b.Table), index, command, phase, max(rows, b.Rows), b.Rows)
	}
	return nil
}

// committedUsage returns the figures of a storage, or of all for 0. It waits for the commits that
// have been acknowledged, because a group may apply its part of one a little later.
func (r *Reader) committedUsage(storage schema.TableID) (monitor.Usage, error) {
	ts, err := r.catchUp(r.q.Go)
	if err != nil {
		return monitor.Usage{}, err
	}
	return r.monitor.Usage(r.q.Go, monitor.Query{Storage: storage, After: ts})
}

// liveRows counts the rows of a storage, without waiting for commits.
func (r *Reader) liveRows(storage schema.TableID) (int64, error) {
	usage, err := r.monitor.Usage(r.q.Go, monitor.Query{Storage: storage})
	return usage.Tables[storage].Rows, err
}

func (r *Reader) sslRows(e *emitter) error {
	for _, b := range r.sessions() {
		switch x := b.Encryption; {
		case !r.watches(b.User): // PostgreSQL leaves these sessions out too
		case x.Version == "":
			e.add(b.PID, false, nil, nil, nil, nil, nil, nil)
		case x.ClientSerial == "":
			e.add(b.PID, true, x.Version, x.Cipher, x.Bits, nil, nil, nil)
		default:
			serial, err := value.Parse(types.Of(types.Numeric), x.ClientSerial, value.Default())
			if err != nil {
				return err
			}
			e.add(b.PID, true, x.Version, x.Cipher, x.Bits, x.ClientDN, serial, x.IssuerDN)
		}
	}
	return nil
}

func (r *Reader) gssRows(e *emitter) error {
	for _, b := range r.sessions() {
		e.add(b.PID, false, false)
	}
	return nil
}

func (r *Reader) zoneRows(e *emitter) error {
	for _, n := range r.zones.Names() {
		loc, ok := r.zones.Load(n)
		if !ok {
			continue
		}
		now := r.q.Now.In(loc)
		abbreviation, offset := now.Zone()
		e.add(n, abbreviation, micros(int64(offset)*int64(time.Second/time.Microsecond)), now.IsDST())
	}
	return nil
}

func (r *Reader) databaseOID(name string) uint32 {
	if rows := r.findText("pg_database", "datname", name); len(rows) > 0 {
		return rows[0].oid("oid")
	}
	return 0
}

// statistic is a function pg_stat_get_…: the rows of a table, else 0, or NULL for
// times.
func statistic(name string) code {
	switch {
	case name == "pg_stat_get_live_tuples":
		return func(c *call) (vector.Datum, error) {
			w := c.byOID("pg_class", c.oid(0))
			if !w.ok() || w.oid("relfilenode") == 0 {
				return vector.IntDatum(0), nil
			}
			storage := schema.TableID(w.oid("relfilenode"))
			usage, err := c.committedUsage(storage)
			return vector.IntDatum(usage.Tables[storage].Rows), err
		}
	case name == "pg_stat_get_tuples_inserted", name == "pg_stat_get_tuples_updated", name == "pg_stat_get_tuples_deleted":
		return (*call).changedRows
	case name == "pg_stat_get_backend_pid":
		return func(c *call) (vector.Datum, error) {
			if list := c.sessions(); c.number(0) >= 1 && c.number(0) <= int64(len(list)) {
				return vector.IntDatum(int64(list[c.number(0)-1].PID)), nil
			}
			return vector.NullDatum, nil
		}
	case name == "pg_stat_get_db_numbackends":
		return func(c *call) (vector.Datum, error) {
			n := 0
			for _, b := range c.sessions() {
				if c.databaseOID(b.Database) == c.oid(0) {
					n++
				}
			}
			return vector.IntDatum(int64(n)), nil
		}
	case strings.HasSuffix(name, "_time"):
		return always(vector.NullDatum)
	}
	return always(vector.IntDatum(0))
}

// xid is the xmax of a row that the transaction has changed. It only has to differ from 0, which
// is not worth a call to the timestamp oracle.
func (c *call) xid() (vector.Datum, error) {
	return vector.IntDatum(int64(int32(max(1, uint32(c.q.Now.UnixMicro()))))), nil
}

func (c *call) startTime() (vector.Datum, error) { return timestamp(c.started), nil }

func (r *Reader) zoneAbbreviationRows(e *emitter) error {
	for _, a := range r.zones.Abbreviations(r.q.Now.Unix()) {
		e.add(a.Name, micros(int64(a.Offset)*int64(time.Second/time.Microsecond)), a.DST)
	}
	return nil
}
