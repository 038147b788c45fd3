package syscat

import (
	"cmp"
	"strconv"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
)

func number10(n int) string { return strconv.Itoa(n) }

// viewSources are the views of pg_catalog over its own tables.
func viewSources() map[string]source {
	return map[string]source{
		"pg_tables": {columns: "schemaname tablename tableowner tablespace hasindexes hasrules hastriggers rowsecurity", rows: (*Reader).tableViewRows},
		"pg_views":  {columns: "schemaname viewname viewowner definition", rows: (*Reader).viewViewRows, live: true},
		"pg_matviews": {
			columns: "schemaname matviewname matviewowner tablespace hasindexes ispopulated definition", rows: (*Reader).materializedViewRows, live: true,
		},
		"pg_indexes": {
			columns: "schemaname tablename indexname tablespace indexdef", rows: (*Reader).indexViewRows, live: true,
		},
		"pg_roles": {
			columns: "rolname rolsuper rolinherit rolcreaterole rolcreatedb rolcanlogin rolreplication rolconnlimit rolpassword rolvaliduntil rolbypassrls rolconfig oid",
			rows:    (*Reader).roleViewRows,
		},
		"pg_sequences": {rows: (*Reader).sequenceViewRows, live: true},
		"pg_user":      {columns: "usename usesysid usecreatedb usesuper userepl usebypassrls passwd valuntil useconfig", rows: (*Reader).userViewRows},
		"pg_shadow":    {columns: "usename usesysid usecreatedb usesuper userepl usebypassrls passwd valuntil useconfig", rows: (*Reader).userViewRows},
		"pg_group":     {columns: "groname grosysid grolist", rows: (*Reader).groupViewRows},
	}
}

func (r *Reader) roleName(oid uint32) string {
	if w := r.byOID("pg_authid", oid); w.ok() {
		return w.text("rolname")
	}
	return ""
}

func (r *Reader) tableViewRows(e *emitter) error {
	r.each("pg_class", func(w row) {
		if !w.isTable() {
			return
		}
		var space any
		if w.oid("reltablespace") != 0 {
			space = r.byOID("pg_tablespace", w.oid("reltablespace")).text("spcname")
		}
		e.add(r.namespaceName(w.oid("relnamespace")), w.text("relname"), r.roleName(w.oid("relowner")), space,
			w.bool("relhasindex"), w.bool("relhasrules"), w.bool("relhastriggers"), w.bool("relrowsecurity"))
	})
	return nil
}

func (r *Reader) viewViewRows(e *emitter) error {
	r.each("pg_class", func(w row) {
		if w.char("relkind") == 'v' {
			e.add(r.namespaceName(w.oid("relnamespace")), w.text("relname"), r.roleName(w.oid("relowner")), textOrNil(r.viewText(w.oid("oid"), false)))
		}
	})
	return nil
}

func (r *Reader) materializedViewRows(e *emitter) error {
	for _, t := range r.view.Tables() {
		if m := t.Materialized; m != nil {
			e.add(t.Namespace, t.Name, r.roleName(owner(t.Owner)), nil, len(t.Indexes) > 0, m.Populated, r.viewText(tableOID(t), false))
		}
	}
	return nil
}

func (r *Reader) indexViewRows(e *emitter) error {
	r.each("pg_index", func(w row) {
		index, table := r.byOID("pg_class", w.oid("indexrelid")), r.byOID("pg_class", w.oid("indrelid"))
		if !index.ok() || !table.ok() {
			return
		}
		var space any
		if index.oid("reltablespace") != 0 {
			space = r.byOID("pg_tablespace", index.oid("reltablespace")).text("spcname")
		}
		e.add(r.namespaceName(table.oid("relnamespace")), table.text("relname"), index.text("relname"), space, r.indexText(w, 0, false))
	})
	return nil
}

func (r *Reader) roleViewRows(e *emitter) error {
	r.each("pg_authid", func(w row) {
		e.add(w.text("rolname"), w.bool("rolsuper"), w.bool("rolinherit"), w.bool("rolcreaterole"), w.bool("rolcreatedb"), w.bool("rolcanlogin"),
			w.bool("rolreplication"), w.integer("rolconnlimit"), "********", w.value("rolvaliduntil"), w.bool("rolbypassrls"), r.roleSettings(w), w.oid("oid"))
	})
	return nil
}

// roleSettings returns what a role's sessions begin with in every database.
func (r *Reader) roleSettings(role row) vector.Datum {
	for _, s := range r.find("pg_db_role_setting", "setrole", role.oid("oid")) {
		if s.oid("setdatabase") == 0 {
			return s.value("setconfig")
		}
	}
	return vector.NullDatum
}

func (r *Reader) userViewRows(e *emitter) error {
	r.each("pg_authid", func(w row) {
		if w.bool("rolcanlogin") {
			var password any = "********"
			if e.rel.def.Name == "pg_shadow" {
				password = w.value("rolpassword")
			}
			e.add(w.text("rolname"), w.oid("oid"), w.bool("rolcreatedb"), w.bool("rolsuper"), w.bool("rolreplication"), w.bool("rolbypassrls"),
				password, w.value("rolvaliduntil"), r.roleSettings(w))
		}
	})
	return nil
}

// sequenceViewRows shows a last value only to who may read the sequence.
func (r *Reader) sequenceViewRows(e *emitter) error {
	for _, o := range r.view.Objects(schema.SequenceObject) {
		s := o.Sequence
		var last any
		if r.allowed(privilege.SequenceCall("currval", o)) {
			v, called, err := r.q.Session.Sequences.State(r.q.Go, uint32(o.ID))
			if err != nil {
				return err
			}
			if called {
				last = v
			}
		}
		e.add(o.Namespace, o.Name, r.roleName(uint32(cmp.Or(o.Owner, schema.BootstrapRole))), sequenceType(s.Type),
			s.Start, s.Min, s.Max, s.Increment, s.Cycle, s.Cache, last)
	}
	return nil
}

func (r *Reader) groupViewRows(e *emitter) error {
	r.each("pg_authid", func(w row) {
		if w.bool("rolcanlogin") {
			return
		}
		members := []int{}
		for _, m := range r.find("pg_auth_members", "roleid", w.oid("oid")) {
			members = append(members, int(m.oid("member")))
		}
		e.add(w.text("rolname"), w.oid("oid"), members)
	})
	return nil
}
