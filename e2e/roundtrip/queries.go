package roundtrip

// query yields one fact for each row. It must return no OID, because OIDs differ in a copy.
type query struct {
	subject string
	keptBy  method
	sql     string
}

const (
	// userSchemas leaves out the built-in and the temporary schemas.
	userSchemas = `(SELECT oid FROM pg_namespace WHERE nspname !~ '^pg_'
		AND nspname NOT IN ('information_schema', 'fasti', 'timescaledb_information'))`
	userRelations = `(SELECT oid FROM pg_class WHERE relnamespace IN ` + userSchemas + `)`

	// listRelations returns the relations that have rows. It gives a continuous aggregate the kind of a table.
	listRelations = `SELECT format('%I.%I', nspname, relname), CASE WHEN view_name IS NULL THEN relkind::text ELSE 'r' END
		FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
		LEFT JOIN timescaledb_information.continuous_aggregates ON view_schema = nspname AND view_name = relname
		WHERE relkind IN ('r', 'm', 'v', 'S') AND n.oid IN ` + userSchemas
)

// privileges returns the expression for the items of a list of privileges. A dump keeps neither their
// order, nor whether the default privileges were spelled out.
func privileges(list, kind, owner string) string {
	return itemsOf("coalesce(" + list + ", acldefault((" + kind + `)::"char", ` + owner + "))")
}

// itemsOf returns the expression that repeats a fact for each item of an array, and once without any.
// That ignores their order, and is much cheaper than a subquery that sorts each array.
func itemsOf(list string) string {
	return "unnest(array_append(" + list + "::text[], NULL)) AS item"
}

var clusterQueries = []query{
	{"role", both, `SELECT rolname, rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin, rolbypassrls, rolconnlimit,
		rolpassword, rolvaliduntil, shobj_description(oid, 'pg_authid') FROM pg_authid`},
	{"membership", both, `SELECT roleid::regrole, member::regrole, admin_option, inherit_option, set_option FROM pg_auth_members`},
	{"database", both, `SELECT datname, datdba::regrole, datistemplate, datconnlimit, ` + privileges("datacl", "'d'", "datdba") + `
		FROM pg_database WHERE datallowconn`},
	{"setting", both, `SELECT datname, setrole::regrole, unnest(setconfig) FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase`},
}

var databaseQueries = []query{
	{"schema", both, `SELECT nspname, nspowner::regrole, ` + privileges("nspacl", "'n'", "nspowner") + `
		FROM pg_namespace WHERE oid IN ` + userSchemas},
	{"relation", both, `SELECT oid::regclass, relkind, relowner::regrole, relrowsecurity, relforcerowsecurity, relreplident,
		` + privileges("relacl", "CASE relkind WHEN 'S' THEN 's' ELSE 'r' END", "relowner") + `
		FROM pg_class WHERE relnamespace IN ` + userSchemas},
	{"partition", both, `SELECT oid::regclass, pg_get_partkeydef(oid), inhparent::regclass, pg_get_expr(relpartbound, oid)
		FROM pg_class LEFT JOIN pg_inherits ON inhrelid = oid WHERE (relkind = 'p' OR relispartition) AND relnamespace IN ` + userSchemas},
	{"option", both, `SELECT oid::regclass, unnest(reloptions) FROM pg_class WHERE relkind <> 'r' AND relnamespace IN ` + userSchemas},
	// A dump leaves out dropped columns, so the position of a column is its rank and not its attnum.
	{"column", both, `SELECT attrelid::regclass, attname, rank() OVER (PARTITION BY attrelid ORDER BY attnum),
		format_type(atttypid, atttypmod), attnotnull, attidentity, attgenerated, pg_get_expr(adbin, adrelid), ` + itemsOf("attacl") + `
		FROM pg_attribute JOIN pg_class c ON c.oid = attrelid LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
		WHERE attnum > 0 AND NOT attisdropped AND relkind NOT IN ('i', 'I') AND relnamespace IN ` + userSchemas},
	{"constraint", both, `SELECT conrelid::regclass, contypid::regtype, conname, pg_get_constraintdef(oid)
		FROM pg_constraint WHERE connamespace IN ` + userSchemas},
	{"index", both, `SELECT pg_get_indexdef(indexrelid), indisreplident FROM pg_index WHERE indrelid IN ` + userRelations},
	{"publication", both, `SELECT pubname, pubowner::regrole, puballtables, pubinsert, pubupdate, pubdelete, pubtruncate FROM pg_publication`},
	{"publication member", both, `SELECT pubname, prrelid::regclass::text FROM pg_publication_rel JOIN pg_publication p ON p.oid = prpubid
		UNION ALL SELECT pubname, 'schema ' || pnnspid::regnamespace::text FROM pg_publication_namespace JOIN pg_publication p ON p.oid = pnpubid`},
	{"published table", both, `SELECT pubname, schemaname, tablename FROM pg_publication_tables`},
	{"view", both, `SELECT oid::regclass, pg_get_viewdef(oid) FROM pg_class WHERE relkind IN ('v', 'm') AND relnamespace IN ` + userSchemas},
	{"sequence", both, `SELECT seqrelid::regclass, seqtypid::regtype, seqstart, seqincrement, seqmin, seqmax, seqcache, seqcycle
		FROM pg_sequence WHERE seqrelid IN ` + userRelations},
	{"type", both, `SELECT oid::regtype, typtype, typowner::regrole, typbasetype::regtype, typtypmod, typnotnull, typdefault,
		` + privileges("typacl", "'T'", "typowner") + ` FROM pg_type WHERE typcategory <> 'A' AND typnamespace IN ` + userSchemas},
	{"enum", both, `SELECT enumtypid::regtype, array_agg(enumlabel::text ORDER BY enumsortorder)
		FROM pg_enum JOIN pg_type t ON t.oid = enumtypid WHERE typnamespace IN ` + userSchemas + ` GROUP BY enumtypid`},
	{"function", both, `SELECT CASE prokind WHEN 'a' THEN oid::regprocedure::text ELSE pg_get_functiondef(oid) END, proowner::regrole, ` + privileges("proacl", "'f'", "proowner") + `
		FROM pg_proc WHERE pronamespace IN ` + userSchemas},
	{"aggregate", both, `SELECT aggfnoid::regprocedure, aggtransfn::regprocedure, aggfinalfn::regprocedure, aggfinalextra, aggtranstype::regtype, agginitval
		FROM pg_aggregate JOIN pg_proc ON oid = aggfnoid WHERE pronamespace IN ` + userSchemas},
	{"trigger", both, `SELECT pg_get_triggerdef(oid), tgenabled FROM pg_trigger WHERE tgrelid IN ` + userRelations},
	{"policy", both, `SELECT schemaname, tablename, policyname, permissive, cmd, qual, with_check, ` + itemsOf("roles") + `
		FROM pg_policies WHERE schemaname !~ '^pg_'`},
	{"default privileges", both, `SELECT defaclrole::regrole, defaclnamespace::regnamespace, defaclobjtype, ` + itemsOf("defaclacl") + `
		FROM pg_default_acl`},
	{"comment", both, `SELECT classoid::regclass, c.oid::regclass, description
		FROM pg_description LEFT JOIN pg_class c ON c.oid = objoid AND classoid = 'pg_class'::regclass
		WHERE objoid >= 16384 AND classoid <> 'pg_namespace'::regclass AND relpersistence IS DISTINCT FROM 't'
		AND (classoid <> 'pg_constraint'::regclass OR objoid IN (SELECT oid FROM pg_constraint WHERE connamespace IN ` + userSchemas + `))`},
	{"table options", both, `SELECT table_schema, table_name, time_column, slice, max_rows, partitions, partition_by, primary_key,
		retention, gc_ttl, due_column, due_by, due_unit, ttl_column, ttl_unit, time_unit, partition_stripe, retention_paused, merge_after, max_size, time_zone
		FROM fasti.tables WHERE table_schema !~ '^pg_'`},
	// A dump keeps an order through its option or its index, and not the order that a dropped index has left.
	{"sort order", backup, `SELECT table_schema, table_name, order_by FROM fasti.tables WHERE table_schema !~ '^pg_'`},
	// An origin that nobody chose is the time of creation. Only a chosen one is among the options.
	{"table option", both, `SELECT oid::regclass, item FROM pg_class, unnest(reloptions) item
		WHERE item ~ '^(origin|order_by|time_unit|retention_paused|influx_database|measurement|point_time|tag_columns|field_columns)=' AND relkind = 'r' AND relnamespace IN ` + userSchemas},
	{"hypertable", both, `SELECT hypertable_schema, hypertable_name FROM timescaledb_information.hypertables WHERE hypertable_schema !~ '^pg_'`},
	{"procedure job", both, `SELECT proc_schema, proc_name, owner, scheduled, schedule_interval, initial_start, max_retries, config
		FROM timescaledb_information.jobs WHERE hypertable_name IS NULL`},
	{"job", backup, `SELECT hypertable_schema, hypertable_name, proc_name, scheduled, schedule_interval, max_retries,
		config - 'hypertable_id' - 'mat_hypertable_id' AS config FROM timescaledb_information.jobs WHERE hypertable_schema !~ '^pg_'`},
}
