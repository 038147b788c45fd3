package syscat

import (
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/kv/column/nested"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bind"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// functionNamed returns the code of a function, nil when there is none.
func functionNamed(name string) code {
	if f := lsnFunction(name); f != nil {
		return f
	}
	if f := lengthFunction(name); f != nil {
		return f
	}
	if f := transactionFunction(name); f != nil {
		return f
	}
	switch name {
	case "format_type":
		return (*call).formatType
	case "pg_get_partkeydef", "pg_get_partition_constraintdef", "pg_partition_root":
		return (*call).describeHierarchy
	case "pg_get_expr":
		return (*call).expression
	case "pg_get_constraintdef":
		return (*call).constraintDefinition
	case "pg_get_indexdef":
		return (*call).indexDefinition
	case "pg_get_triggerdef":
		return (*call).triggerDefinition
	case "pg_get_viewdef":
		return (*call).viewDefinition
	case "pg_get_serial_sequence":
		return (*call).serialSequence
	case "pg_get_userbyid":
		return (*call).userByID
	case "pg_get_function_arguments":
		return func(c *call) (vector.Datum, error) { return c.functionArguments(true) }
	case "pg_get_function_identity_arguments":
		return func(c *call) (vector.Datum, error) { return c.functionArguments(false) }
	case "pg_get_function_result":
		return (*call).functionResult
	case "pg_get_functiondef":
		return (*call).functionDefinition
	case "pg_get_function_sqlbody":
		return (*call).standardBody
	case "pg_get_function_arg_default":
		return (*call).argumentDefault
	case "obj_description":
		return (*call).objectDescription
	case "shobj_description":
		return (*call).sharedDescription
	case "col_description":
		return (*call).columnDescription
	case "pg_describe_object":
		return (*call).describeObject
	case "pg_cancel_backend":
		return (*call).cancelBackend
	case "pg_terminate_backend":
		return (*call).terminateBackend
	case "drain_node":
		return requestNodeState(cluster.NodeDraining)
	case "leader_node":
		return (*call).leaderNode
	case "move_shards":
		return (*call).moveShards
	case "balance_shards":
		return (*call).balanceShards
	case "group_replicas":
		return (*call).groupReplicas
	case "repair_node":
		return (*call).repairNode
	case "abandon_node":
		return (*call).abandonNode
	case "recovery_report", "recover_groups":
		return (*call).recoverGroups
	case "schedule_backups", "unschedule_backups", "request_backup":
		return (*call).controlBackups
	case "hold_work", "run_work", "await_idle":
		return (*call).controlWork
	case "confirm_clock":
		return (*call).confirmClock
	case "rotate_secret":
		return (*call).rotateSecret
	case "undrain_node":
		return requestNodeState(cluster.NodeActive)
	case "decommission_node":
		return requestNodeState(cluster.NodeDecommissioning)
	case "pg_client_encoding":
		return (*call).clientEncoding
	case "pg_table_is_visible":
		return isVisible(classRelation)
	case "pg_type_is_visible":
		return isVisible(classType)
	case "pg_function_is_visible":
		return isVisible(classProc)
	case "pg_operator_is_visible":
		return isVisible(classOperator)
	case "pg_opclass_is_visible":
		return isVisible(classOpclass)
	case "pg_opfamily_is_visible":
		return isVisible(classOpfamily)
	case "pg_conversion_is_visible":
		return isVisible(classConversion)
	case "pg_collation_is_visible":
		return isVisible(classCollation)
	case "pg_ts_config_is_visible":
		return isVisible(classConfig)
	case "pg_ts_dict_is_visible":
		return isVisible(classDictionary)
	case "pg_ts_parser_is_visible":
		return isVisible(classParser)
	case "pg_ts_template_is_visible":
		return isVisible(classTemplate)
	case "pg_statistics_obj_is_visible":
		return isVisible(classStatistics)
	case "pg_encoding_to_char":
		return encodingName
	case "pg_char_to_encoding":
		return encodingNumber
	case "to_ascii":
		return (*call).toASCII
	case "pg_encoding_max_length":
		return encodingMaxLength
	case "acldefault":
		return (*call).defaultPrivileges
	case "pg_settings_get_flags":
		return (*call).settingFlags
	case "set_config":
		return (*call).setConfig
	case "getdatabaseencoding":
		return always(vector.StringDatum("UTF8"))
	case "pg_size_pretty":
		return sizePretty
	case "pg_size_bytes":
		return sizeBytes
	case "pg_has_role":
		return (*call).hasRole
	case "pg_sequence_last_value":
		return (*call).sequenceLastValue
	case "oidvectortypes":
		return (*call).typeNames
	case "pg_indexam_has_property":
		return (*call).methodProperty
	case "pg_index_has_property", "pg_index_column_has_property":
		return (*call).indexProperty
	case "pg_get_replica_identity_index":
		return (*call).replicaIdentity
	case "row_security_active":
		return (*call).rowSecurityActive
	case "pg_reload_conf":
		return (*call).reloadConfiguration
	case "pg_jit_available", "pg_is_wal_replay_paused", "pg_rotate_logfile": // the last: nothing has been done
		return always(vector.BoolDatum(false))
	case "pg_my_temp_schema":
		return func(c *call) (vector.Datum, error) { return vector.IntDatum(int64(int32(c.temporaryOID()))), nil }
	case "pg_is_other_temp_schema":
		return func(c *call) (vector.Datum, error) {
			return vector.BoolDatum(schema.TemporaryNamespace(c.namespaceName(c.oid(0))) && c.oid(0) != c.temporaryOID()), nil
		}
	case "pg_trigger_depth":
		return func(c *call) (vector.Datum, error) { return vector.IntDatum(int64(c.session.TriggerDepth())), nil }
	case "pg_stat_statements_reset":
		return (*call).resetStatements
	case "fasti_is_input_of":
		return (*call).isInputOf
	case "pg_restore_relation_stats", "pg_restore_attribute_stats": // Fasti samples the rows itself
		return always(vector.BoolDatum(true))
	case "pg_stat_clear_snapshot", "pg_clear_relation_stats", "pg_clear_attribute_stats":
		return always(vector.StringDatum(""))
	case "age", "mxid_age":
		// Numbers of transactions do not wrap around in Fasti, so that nothing has to be
		// frozen: what asks for the age of the oldest one is told that there is no hurry.
		return always(vector.IntDatum(0))
	case "fasti_xid":
		return (*call).xid
	case "pg_postmaster_start_time", "pg_conf_load_time":
		return (*call).startTime
	case "pg_tablespace_location":
		return (*call).tablespaceLocation
	case "pg_database_size":
		return (*call).databaseSize
	case "pg_relation_size", "pg_table_size", "pg_total_relation_size", "pg_indexes_size":
		return (*call).relationSize
	case "approximate_row_count":
		return (*call).approximateRowCount
	case "hypertable_index_size":
		return (*call).hypertableIndexSize
	case "hypertable_size", "hypertable_approximate_size":
		return func(c *call) (vector.Datum, error) { return c.hypertableSize(c.oid(0)) }
	case "pg_tablespace_size":
		return (*call).tablespaceSize
	case "pg_relation_filenode":
		return func(c *call) (vector.Datum, error) {
			if w := c.byOID("pg_class", c.oid(0)); w.ok() && w.oid("relfilenode") != 0 {
				return w.value("relfilenode"), nil
			}
			return vector.NullDatum, nil
		}
	case "current_schema":
		return (*call).currentSchema
	case "current_schemas":
		return (*call).currentSchemas
	case "pg_relation_is_publishable":
		return (*call).publishable
	case "pg_relation_is_updatable", "pg_column_is_updatable":
		return (*call).updatable
	}
	switch {
	case strings.HasPrefix(name, "has_") && strings.HasSuffix(name, "_privilege"):
		return (*call).hasPrivilege
	case strings.HasPrefix(name, "to_reg"):
		return (*call).toReg
	case strings.HasPrefix(name, "pg_stat_get_"):
		return statistic(name)
	}
	// What Fasti has none of: rules, statistics objects,
	// the positions of a standby.
	return always(vector.NullDatum)
}

func isVisible(class class) code {
	return func(c *call) (vector.Datum, error) {
		v, ok := c.visible(class, c.oid(0))
		if !ok {
			return vector.NullDatum, nil
		}
		return vector.BoolDatum(v), nil
	}
}

func (c *call) userByID() (vector.Datum, error) {
	if w := c.byOID("pg_authid", c.oid(0)); w.ok() {
		return vector.StringDatum(w.text("rolname")), nil
	}
	return vector.StringDatum("unknown (OID=" + strconv.FormatUint(uint64(c.oid(0)), 10) + ")"), nil
}

// description returns the comment on an object or one of its columns.
func (c *call) description(class, oid uint32, column int) (vector.Datum, error) {
	for _, w := range c.find("pg_description", "objoid", oid) {
		if (class == 0 || w.oid("classoid") == class) && w.integer("objsubid") == column {
			return vector.StringDatum(w.text("description")), nil
		}
	}
	return vector.NullDatum, nil
}

func (c *call) objectDescription() (vector.Datum, error) {
	if len(c.args) == 1 {
		return c.description(0, c.oid(0), 0)
	}
	rel := c.relations[name{pgCatalog, c.text(1)}]
	if rel == nil {
		return vector.NullDatum, nil
	}
	return c.description(uint32(rel.def.ID), c.oid(0), 0)
}

func (c *call) columnDescription() (vector.Datum, error) {
	return c.description(uint32(c.relations[name{pgCatalog, "pg_class"}].def.ID), c.oid(0), int(c.number(1)))
}

func (c *call) sharedDescription() (vector.Datum, error) {
	rel := c.relations[name{pgCatalog, c.text(1)}]
	for _, w := range c.find("pg_shdescription", "objoid", c.oid(0)) {
		if rel != nil && w.oid("classoid") == uint32(rel.def.ID) {
			return vector.StringDatum(w.text("description")), nil
		}
	}
	return vector.NullDatum, nil
}

// describeObject names an object in words; see getObjectDescription.
func (c *call) describeObject() (vector.Datum, error) {
	catalog, oid, sub := c.oid(0), c.oid(1), int(c.number(2))
	if catalog == 0 && oid == 0 {
		return vector.NullDatum, nil
	}
	rel := c.byOID("pg_class", catalog)
	if !rel.ok() {
		return vector.NullDatum, sqlerr.New(sqlerr.InternalError, "unsupported object class: %d", catalog)
	}
	type word struct {
		class
		word string
	}
	simple := map[string]word{
		"pg_type": {classType, "type"}, "pg_collation": {classCollation, "collation"}, "pg_conversion": {classConversion, "conversion"},
		"pg_namespace": {classNamespace, "schema"}, "pg_authid": {classRole, "role"}, "pg_database": {classDatabase, "database"},
		"pg_ts_config": {classConfig, "text search configuration"}, "pg_ts_dict": {classDictionary, "text search dictionary"},
	}
	switch table := rel.text("relname"); table {
	case "pg_class":
		w := c.byOID("pg_class", oid)
		if !w.ok() {
			return vector.NullDatum, nil
		}
		word := map[byte]string{'r': "table", 'p': "table", 'I': "index", 'v': "view", 'm': "materialized view", 'i': "index", 'S': "sequence"}[w.char("relkind")] + " " + c.displayName(classRelation, w)
		if sub != 0 {
			word = "column " + quote(c.columnName(oid, sub)) + " of " + word
		}
		return vector.StringDatum(word), nil
	case "pg_constraint":
		w := c.byOID("pg_constraint", oid)
		if !w.ok() {
			return vector.NullDatum, nil
		}
		return vector.StringDatum("constraint " + quote(w.text("conname")) + " on table " + c.relationName(w.oid("conrelid"))), nil
	case "pg_attrdef":
		w := c.byOID("pg_attrdef", oid)
		if !w.ok() {
			return vector.NullDatum, nil
		}
		return vector.StringDatum("default value for column " + quote(c.columnName(w.oid("adrelid"), w.integer("adnum"))) +
			" of table " + c.relationName(w.oid("adrelid"))), nil
	case "pg_proc":
		w := c.byOID("pg_proc", oid)
		if !w.ok() {
			return vector.NullDatum, nil
		}
		return vector.StringDatum("function " + c.procedureName(w)), nil
	default:
		if s, ok := simple[table]; ok {
			if w := c.byOID(table, oid); w.ok() {
				return vector.StringDatum(s.word + " " + c.displayName(s.class, w)), nil
			}
		}
	}
	return vector.NullDatum, nil
}

// columnName returns the name of a column, "" when there is none.
func (r *Reader) columnName(relation uint32, number int) string {
	for _, w := range r.find("pg_attribute", "attrelid", relation) {
		if w.integer("attnum") == number {
			return w.text("attname")
		}
	}
	return ""
}

func (r *Reader) columnNames(relation uint32, numbers []int) []string {
	names := make([]string, len(numbers))
	for i, n := range numbers {
		names[i] = r.columnName(relation, n)
	}
	return names
}

// serialSequence is pg_get_serial_sequence.
func (c *call) serialSequence() (vector.Datum, error) {
	oid, err := c.regclass(c.text(0))
	if err != nil {
		return vector.NullDatum, err
	}
	number := 0
	for _, w := range c.find("pg_attribute", "attrelid", oid) {
		if w.text("attname") == c.text(1) {
			number = w.integer("attnum")
		}
	}
	if number == 0 {
		return vector.NullDatum, sqlerr.New(sqlerr.UndefinedColumn, "column \"%s\" of relation \"%s\" does not exist",
			c.text(1), c.byOID("pg_class", oid).text("relname"))
	}
	for _, d := range c.find("pg_depend", "refobjid", oid) {
		if d.integer("refobjsubid") != number || !strings.ContainsRune("ai", rune(d.char("deptype"))) {
			continue
		}
		if w := c.byOID("pg_class", d.oid("objid")); w.ok() && w.char("relkind") == 'S' {
			return vector.StringDatum(quote(c.namespaceName(w.oid("relnamespace"))) + "." + quote(w.text("relname"))), nil
		}
	}
	return vector.NullDatum, nil
}

// temporaryOID returns the OID of the session's temporary namespace, 0 while there is
// none.
func (c *call) temporaryOID() uint32 {
	for _, n := range c.q.Session.SearchPath {
		if schema.TemporaryNamespace(n) {
			return c.namespaceOID(n)
		}
	}
	return 0
}

// currentSchema returns the first schema of the search path that exists, or NULL.
func (c *call) currentSchema() (vector.Datum, error) {
	for _, name := range c.q.Session.SearchPath {
		if !schema.TemporaryNamespace(name) && c.namespaceOID(name) != 0 {
			return vector.StringDatum(name), nil
		}
	}
	return vector.NullDatum, nil
}

func (c *call) currentSchemas() (vector.Datum, error) {
	path := c.q.Session.SearchPath
	if c.flag(0) {
		path = c.path()
	} else {
		path = slices.DeleteFunc(slices.Clone(path), schema.TemporaryNamespace)
	}
	var names []string
	for _, n := range path {
		if c.namespaceOID(n) != 0 {
			names = append(names, n)
		}
	}
	return c.result(arrayText(names))
}

// sequenceLastValue is pg_sequence_last_value: NULL until nextval has been called.
func (c *call) sequenceLastValue() (vector.Datum, error) {
	if o := c.view.ObjectByID(schema.ObjectID(c.oid(0))); o != nil && o.Sequence != nil && !c.allowed(privilege.SequenceCall("currval", o)) {
		return vector.NullDatum, privilege.Denied("sequence", o.Name)
	}
	last, called, err := c.q.Session.Sequences.State(c.q.Go, c.oid(0))
	if err != nil || !called {
		return vector.NullDatum, err
	}
	return vector.IntDatum(last), nil
}

// indexProperty is pg_index_has_property and, with the number of a column, that of
// columns. Every index that is not inverted is a B-tree; a property that is not known is NULL.
func (c *call) indexProperty() (vector.Datum, error) {
	rows := c.find("pg_index", "indexrelid", c.oid(0))
	if len(rows) == 0 {
		return vector.NullDatum, nil
	}
	property := strings.ToLower(c.text(len(c.args) - 1))
	ordered := c.byOID("pg_class", c.oid(0)).oid("relam") != oidGin
	if len(c.args) == 2 {
		switch property {
		case "clusterable", "index_scan", "bitmap_scan", "backward_scan":
			return vector.BoolDatum(ordered || property == "bitmap_scan"), nil
		}
		return vector.NullDatum, nil
	}
	options := rows[0].numbers("indoption")
	n := int(c.number(1))
	if n < 1 || n > len(options) {
		return vector.NullDatum, nil
	}
	desc, nullsFirst := options[n-1]&1 != 0, options[n-1]&2 != 0
	known := map[string]bool{
		"asc": !desc, "desc": desc, "nulls_first": nullsFirst, "nulls_last": !nullsFirst, "orderable": true, "distance_orderable": false,
		"returnable": true, "search_array": true, "search_nulls": true,
	}
	has, ok := known[property]
	if !ok {
		return vector.NullDatum, nil
	}
	return vector.BoolDatum(has && ordered), nil
}

// methodProperty is pg_indexam_has_property. It answers as PostgreSQL does for the access method.
func (c *call) methodProperty() (vector.Datum, error) {
	method := c.byOID("pg_am", c.oid(0))
	having, known := map[string][]string{
		"can_order": {"btree"}, "can_unique": {"btree"}, "can_multi_col": {"btree", "gist", "gin", "brin"},
		"can_exclude": {"btree", "hash", "gist", "spgist"}, "can_include": {"btree", "gist", "spgist"},
	}[strings.ToLower(c.text(1))]
	if !known || !method.ok() || method.char("amtype") != 'i' {
		return vector.NullDatum, nil
	}
	return vector.BoolDatum(slices.Contains(having, method.text("amname"))), nil
}

// typeNames is oidvectortypes.
func (c *call) typeNames() (vector.Datum, error) {
	oids, err := nested.PeekArray(c.text(0))
	if err != nil {
		return vector.NullDatum, err
	}
	names := make([]string, oids.Len())
	for i := range names {
		names[i] = c.typeName(uint32(oids.Int(i)), nil)
	}
	return vector.StringDatum(strings.Join(names, ", ")), nil
}

// replicaIdentity is pg_get_replica_identity_index: the index of the primary key.
func (c *call) replicaIdentity() (vector.Datum, error) {
	for _, w := range c.find("pg_index", "indrelid", c.oid(0)) {
		if w.bool("indisreplident") || w.bool("indisprimary") && c.byOID("pg_class", c.oid(0)).char("relreplident") == 'd' {
			return w.value("indexrelid"), nil
		}
	}
	return vector.NullDatum, nil
}

func (c *call) publishable() (vector.Datum, error) {
	w := c.byOID("pg_class", c.oid(0))
	if !w.ok() {
		return vector.NullDatum, nil
	}
	return vector.BoolDatum(w.isTable() && w.oid("oid") >= firstUserOID && w.char("relpersistence") == 'p'), nil
}

// What can be done with a relation, as pg_relation_is_updatable has it.
const (
	eventUpdate = 4
	eventInsert = 8
	eventDelete = 16
)

// writes returns what can be done with a relation, and which columns of a view can be
// written; nil for all.
func (r *Reader) writes(oid uint32) (columns []bool, events int) {
	const all = eventUpdate | eventInsert | eventDelete
	w := r.byOID("pg_class", oid)
	if w.ok() && w.isTable() {
		return nil, all
	}
	o := r.view.ObjectByID(schema.ObjectID(oid))
	if o == nil || o.Kind != schema.ViewObject {
		return nil, 0
	}
	columns, ok := bind.Updatable(r.view, o)
	switch {
	case slices.Contains(columns, true):
		return columns, all
	case ok:
		return columns, eventDelete
	}
	return columns, 0
}

// writesColumn reports whether column n of a relation can be written.
func (r *Reader) writesColumn(oid uint32, n int) bool {
	columns, events := r.writes(oid)
	return n > 0 && events != 0 && (columns == nil || n <= len(columns) && columns[n-1])
}

// updatable is pg_relation_is_updatable and pg_column_is_updatable.
func (c *call) updatable() (vector.Datum, error) {
	if c.sig.Name == "pg_column_is_updatable" {
		return vector.BoolDatum(c.writesColumn(c.oid(0), int(c.number(1)))), nil
	}
	_, events := c.writes(c.oid(0))
	return vector.IntDatum(int64(events)), nil
}
