package syscat

import (
	"strings"

	"github.com/dejaq/fasti/kv/column/vector"
)

// identify is pg_identify_object: the kind of an object, its schema and name where they
// name it alone, and what identifies it in its class; all NULL for one that is not there.
func (r *Reader) identify(catalog, oid uint32, sub int) []vector.Datum {
	kind, schema, name, identity := "", "", "", ""
	object := func(word, table, nameColumn, schemaColumn string) bool {
		w := r.byOID(table, oid)
		if !w.ok() {
			return false
		}
		kind, name = word, quote(w.text(nameColumn))
		identity = name
		if schemaColumn != "" {
			schema = quote(r.namespaceName(w.oid(schemaColumn)))
			identity = schema + "." + name
		}
		return true
	}
	class := ""
	if w := r.byOID("pg_class", catalog); w.ok() {
		class = w.text("relname")
	}
	switch class {
	case "pg_class":
		kind = "relation"
		if object("", "pg_class", "relname", "relnamespace") {
			kind = map[byte]string{'r': "table", 'p': "table", 'I': "index", 'v': "view", 'm': "materialized view", 'i': "index", 'S': "sequence"}[r.byOID("pg_class", oid).char("relkind")]
			if sub != 0 {
				kind += " column"
				identity += "." + quote(r.columnName(oid, sub))
			}
		}
	case "pg_type":
		if object("type", "pg_type", "typname", "typnamespace") {
			identity = r.typeName(oid, nil)
		}
	case "pg_proc":
		if object("function", "pg_proc", "proname", "pronamespace") {
			identity += "(" + strings.Join(r.qualifiedTypes(r.byOID("pg_proc", oid).numbers("proargtypes")), ",") + ")"
			name = "" // others may share it
		}
	case "pg_constraint":
		if object("table constraint", "pg_constraint", "conname", "connamespace") {
			identity = name + " on " + schema + "." + quote(r.byOID("pg_class", r.byOID("pg_constraint", oid).oid("conrelid")).text("relname"))
			name = ""
		}
	case "pg_namespace":
		object("schema", "pg_namespace", "nspname", "")
	case "pg_authid":
		object("role", "pg_authid", "rolname", "")
	case "pg_database":
		object("database", "pg_database", "datname", "")
	}
	var row []vector.Datum
	for _, text := range []string{kind, schema, name, identity} {
		d, _ := textOrNull(text)
		row = append(row, d)
	}
	return row
}

// qualifiedTypes names types with their schema, but for those that have words of their own
// in SQL.
func (r *Reader) qualifiedTypes(oids []int) []string {
	names := make([]string, len(oids))
	for i, oid := range oids {
		names[i] = r.typeName(uint32(oid), nil)
		if w := r.byOID("pg_type", uint32(oid)); w.ok() && w.text("typname") == names[i] {
			names[i] = quote(r.namespaceName(w.oid("typnamespace"))) + "." + names[i]
		}
	}
	return names
}
