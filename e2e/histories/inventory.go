package histories

import (
	"regexp"
	"strings"
)

// object is something that a history has created. The letters at the start of its name give its
// kind, as in "rollup2". A renamed object keeps them.
type object struct {
	// schema and name are quoted. schema is empty for roles, schemas and parts.
	schema, name string
	// visible means that the search path finds the object.
	visible bool
	// parts are a relation's columns, policies, triggers and constraints.
	parts []*object
	// labels belong to an enum, or to a column of an enum type.
	labels []string
}

var kindPattern = regexp.MustCompile(`^"?(?:h\d+_)?([a-z]*)`)

func (o *object) kind() string { return kindPattern.FindStringSubmatch(o.name)[1] }

func (o *object) qualified() string {
	if o.schema == "" {
		return o.name
	}
	return o.schema + "." + o.name
}

// inventoryQuery lists a history's objects in PostgreSQL, each followed by its parts. Asking
// PostgreSQL spares the generator a model of CASCADE, rollbacks and refusals. $1 is the prefix of the
// history's schemas and roles. Other names with an underscore were chosen by the server.
const inventoryQuery = `
WITH schemas AS (
	SELECT oid, CASE oid WHEN pg_my_temp_schema() THEN 'pg_temp' ELSE nspname::text END AS schema
	FROM pg_namespace WHERE starts_with(nspname, $1) OR oid = pg_my_temp_schema()
), relations AS (
	SELECT c.oid, schema, relname FROM pg_class c JOIN schemas s ON s.oid = relnamespace WHERE c.oid >= 16384 AND relname !~ '_'
)
SELECT schema, quote_ident(name), quote_ident(part), visible,
	(SELECT string_agg(enumlabel, ',' ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = type)
FROM (
	SELECT schema, relname, NULL::name, pg_table_is_visible(oid), 0::oid FROM relations
	UNION ALL SELECT schema, relname, p.name, true, p.type FROM relations r, LATERAL (
		SELECT attname, atttypid FROM pg_attribute WHERE attrelid = r.oid AND attnum > 0 AND NOT attisdropped
		UNION ALL SELECT polname, 0 FROM pg_policy WHERE polrelid = r.oid
		UNION ALL SELECT tgname, 0 FROM pg_trigger WHERE tgrelid = r.oid AND NOT tgisinternal
		UNION ALL SELECT conname, 0 FROM pg_constraint WHERE conrelid = r.oid AND conname ~ '^"?constraint' OFFSET 0) p (name, type)
	UNION ALL SELECT schema, proname, NULL, pg_function_is_visible(p.oid), 0
		FROM pg_proc p JOIN schemas s ON s.oid = pronamespace WHERE p.oid >= 16384
	UNION ALL SELECT schema, typname, NULL, pg_type_is_visible(t.oid), t.oid
		FROM pg_type t JOIN schemas s ON s.oid = typnamespace WHERE t.oid >= 16384 AND typtype IN ('e', 'd')
	UNION ALL SELECT '', schema::name, NULL, true, 0 FROM schemas WHERE schema <> 'pg_temp'
	UNION ALL SELECT '', rolname, NULL, true, 0 FROM pg_roles WHERE rolname BETWEEN $1::name AND ($1 || 'z')::name
) o (schema, name, part, visible, type) ORDER BY 1, 2, 3 NULLS FIRST`

// parseInventory converts the rows of inventoryQuery.
func parseInventory(rows [][][]byte) (objects []*object) {
	for _, row := range rows {
		var labels []string
		if row[4] != nil {
			labels = strings.Split(string(row[4]), ",")
		}
		if row[2] != nil {
			parent := objects[len(objects)-1]
			parent.parts = append(parent.parts, &object{name: string(row[2]), labels: labels})
			continue
		}
		objects = append(objects, &object{schema: string(row[0]), name: string(row[1]), visible: string(row[3]) == "t", labels: labels})
	}
	return objects
}

// auditQuery lists a history's objects with their owners and privileges. It runs on both servers,
// and shows what a statement has changed beyond the objects that it names.
const auditQuery = `WITH s AS (SELECT oid, nspname, nspowner, nspacl FROM pg_namespace WHERE nspname ~ '^<prefix>'),
 r AS (SELECT c.oid, nspname, relname, relowner, relacl, relkind FROM pg_class c JOIN s ON s.oid = relnamespace WHERE relname !~ '_due_idx')
 SELECT nspname, name, owner::regrole, unnest(array_append(acl::text[], '')) FROM (
 SELECT nspname, '', nspowner, coalesce(nspacl, acldefault('n', nspowner)) FROM s
 UNION ALL SELECT nspname, relname::text, relowner, coalesce(relacl, acldefault(CASE relkind WHEN 'S' THEN 's' ELSE 'r' END::"char", relowner)) FROM r
 UNION ALL SELECT nspname, concat_ws(' ', relname, attname, atthasdef), relowner, attacl FROM r JOIN pg_attribute ON attrelid = r.oid
  WHERE attnum > 0 AND NOT attisdropped AND relkind IN ('r', 'v', 'm')
 UNION ALL SELECT nspname, concat_ws(' ', relname, polname, cardinality(polroles)), relowner, NULL FROM r JOIN pg_policy ON polrelid = r.oid
 UNION ALL SELECT nspname, concat_ws(' ', relname, tgname), relowner, NULL FROM r JOIN pg_trigger ON tgrelid = r.oid WHERE NOT tgisinternal
 UNION ALL SELECT nspname, concat_ws(' ', relname, conname), relowner, NULL FROM r JOIN pg_constraint ON conrelid = r.oid AND contype <> 'n'
 UNION ALL SELECT nspname, proname::text, proowner, coalesce(proacl, acldefault('f', proowner)) FROM pg_proc JOIN s ON s.oid = pronamespace
 UNION ALL SELECT nspname, typname::text, typowner, coalesce(typacl, acldefault('T', typowner)) FROM pg_type JOIN s ON s.oid = typnamespace
  WHERE typtype IN ('e', 'd')) o (nspname, name, owner, acl)`
