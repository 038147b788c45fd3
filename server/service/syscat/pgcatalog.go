package syscat

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/planner/partition"
	"github.com/dejaq/fasti/planner/stored"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// catalogSources are the catalogs that follow from the catalog view: relations,
// their columns, constraints and indexes, types, roles, schemas, comments.
func catalogSources() map[string]source {
	return map[string]source{
		"pg_class": {
			columns: "oid relname relnamespace reltype relowner relam relfilenode relpages reltuples relhasindex relpersistence relkind relnatts " +
				"relchecks relhasrules relhastriggers relispopulated relreplident relminmxid relacl reloptions relrowsecurity relforcerowsecurity " +
				"relhassubclass relispartition relpartbound",
			rows: (*Reader).classRows,
		},
		"pg_attribute": {
			columns: "attrelid attname atttypid attstattarget attlen attnum attndims attcacheoff atttypmod attbyval attalign attstorage " +
				"attnotnull atthasdef attidentity attgenerated attisdropped attislocal attcollation attacl attinhcount",
			rows: (*Reader).attributeRows,
		},
		"pg_trigger": {
			columns: "oid tgrelid tgname tgfoid tgtype tgenabled tgconstraint tgdeferrable tginitdeferred tgnargs tgattr tgargs tgqual tgoldtable tgnewtable tgparentid",
			rows:    (*Reader).triggerRows,
		},
		"pg_inherits": {columns: "inhrelid inhparent inhseqno", rows: (*Reader).inheritsRows},
		"pg_partitioned_table": {
			columns: "partrelid partstrat partnatts partdefid partattrs partclass partcollation partexprs",
			rows:    (*Reader).partitionedTableRows,
		},
		"pg_attrdef": {columns: "oid adrelid adnum adbin", rows: (*Reader).defaultRows},
		"pg_constraint": {
			columns: "oid conname connamespace contype convalidated conrelid conindid confupdtype confdeltype confmatchtype conislocal connoinherit conkey conbin " +
				"condeferrable condeferred confrelid confkey conpfeqop conppeqop conffeqop confdelsetcols contypid conenforced",
			rows: (*Reader).constraintRows,
		},
		"pg_index": {
			columns: "indexrelid indrelid indnatts indnkeyatts indisunique indnullsnotdistinct indisprimary indimmediate indisvalid indisready " +
				"indislive indkey indcollation indclass indoption indexprs indpred indisreplident",
			rows: (*Reader).indexRows,
		},
		"pg_type": {
			columns: "oid typname typnamespace typowner typlen typbyval typtype typcategory typisdefined typdelim typrelid typsubscript typelem " +
				"typarray typinput typoutput typreceive typsend typanalyze typalign typstorage typtypmod typacl " +
				"typnotnull typbasetype typndims typcollation typdefaultbin typdefault",
			rows: (*Reader).typeRows,
		},
		"pg_enum":        {columns: "oid enumtypid enumsortorder enumlabel", rows: (*Reader).enumRows},
		"pg_default_acl": {columns: "oid defaclrole defaclnamespace defaclobjtype defaclacl", rows: (*Reader).defaultACLRows},
		"pg_namespace":   {columns: "oid nspname nspowner nspacl", rows: (*Reader).namespaceRows},
		"pg_database": {
			columns: "oid datname datdba encoding datlocprovider datistemplate datallowconn datconnlimit datfrozenxid datminmxid dattablespace datcollate datctype datacl",
			rows:    (*Reader).databaseRows,
		},
		"pg_extension":  {columns: "oid extname extowner extnamespace extrelocatable extversion extconfig extcondition", rows: (*Reader).extensionRows},
		"pg_proc":       {columns: procedureColumns, rows: (*Reader).procedureRows},
		"pg_aggregate":  {columns: aggregateColumns, rows: (*Reader).aggregateRows},
		"pg_language":   {columns: "oid lanname lanowner lanispl lanpltrusted", rows: (*Reader).languageRows},
		"pg_init_privs": {columns: "objoid classoid objsubid privtype initprivs", rows: (*Reader).initialACLRows},
		"pg_authid": {
			columns: "oid rolname rolsuper rolinherit rolcreaterole rolcreatedb rolcanlogin rolreplication rolbypassrls rolconnlimit rolpassword rolvaliduntil",
			rows:    (*Reader).roleRows,
		},
		"pg_auth_members":    {columns: "oid roleid member grantor admin_option inherit_option set_option", rows: (*Reader).memberRows},
		"pg_db_role_setting": {columns: "setdatabase setrole setconfig", rows: (*Reader).roleSettingRows},
		"pg_description":     {columns: "objoid classoid objsubid description", rows: (*Reader).descriptionRows},
		"pg_shdescription":   {columns: "objoid classoid description", rows: (*Reader).sharedDescriptionRows},
		"pg_sequence":        {columns: "seqrelid seqtypid seqstart seqincrement seqmax seqmin seqcache seqcycle", rows: (*Reader).sequenceRows},
		"pg_rewrite":         {columns: "oid rulename ev_class ev_type ev_enabled is_instead ev_qual ev_action", rows: (*Reader).ruleRows},
		"pg_depend":          {columns: "classid objid objsubid refclassid refobjid refobjsubid deptype", rows: (*Reader).dependRows},
	}
}

// column is a column of a relation of users.
type column struct {
	number, parents              int
	name                         string
	typ                          types.Type
	notNull, hasDefault, dropped bool
	identity, generated          string
	collation                    string
	acl                          []schema.Grant
}

// typeFacts are what pg_attribute repeats of pg_type.
type typeFacts struct {
	length         int
	byValue        bool
	align, storage string
	collation      uint32
	dims           int
}

func (r *Reader) typeFacts(t types.Type) typeFacts {
	w := r.byOID("pg_type", t.OID())
	if !w.ok() {
		return typeFacts{length: -1, align: "i", storage: "x"}
	}
	f := factsOf(w)
	if t.ID.IsArray() && !t.IsDomain() {
		f.dims = 1
	}
	return f
}

// factsOf reads a row of pg_type.
func factsOf(w row) typeFacts {
	return typeFacts{
		length: w.integer("typlen"), byValue: w.bool("typbyval"), align: w.text("typalign"), storage: w.text("typstorage"),
		collation: w.oid("typcollation"),
	}
}

// userTables returns the tables that the catalogs list. The tables in which continuous aggregates
// store their rows belong to no schema, and are left out.
func (r *Reader) userTables() []*schema.Table {
	return slices.DeleteFunc(slices.Clone(r.view.Tables()), func(t *schema.Table) bool { return t.RollupID() != 0 })
}

// owner returns the OID of an object's owner.
func owner(id schema.ObjectID) uint32 {
	if id == 0 {
		return oidBootstrapRole
	}
	return uint32(id)
}

// classRow is what a row of pg_class says that differs between relations.
type classRow struct {
	identity                           schema.ReplicaIdentity
	security                           schema.RowSecurity
	oid, namespace, rowType, owner, am uint32
	file                               uint32 // relfilenode; 0: oid
	name, kind, persistence            string
	columns, checks                    int
	hasPartitions, isPartition         bool
	bound                              string
	indexed, rules, triggers, empty    bool // empty is the opposite of relispopulated
	acl                                []schema.Grant
	options                            []string
	rows                               int64 // of a table, as from sampledRows
}

// persistence is relpersistence of a relation in a namespace.
func persistence(namespace string) string {
	if schema.TemporaryNamespace(namespace) {
		return "t"
	}
	return "p"
}

// tablePersistence is relpersistence of a table and its indexes.
func tablePersistence(t *schema.Table) string {
	if t.Feed.IsUnlogged && !schema.TemporaryNamespace(t.Namespace) {
		return "u"
	}
	return persistence(t.Namespace)
}

// sequencePersistence is relpersistence of a sequence. That of an identity column is its table's, because pg_dump
// would otherwise write an option that PostgreSQL 15.0 lacks.
func (r *Reader) sequencePersistence(o *schema.Object) string {
	if t := r.view.TableByID(schema.TableID(o.Sequence.OwnerTable)); t != nil && o.Sequence.Identity {
		return tablePersistence(t)
	}
	if o.Sequence.IsUnlogged && !schema.TemporaryNamespace(o.Namespace) {
		return "u"
	}
	return persistence(o.Namespace)
}

// sampledRows returns the rows of a table and its partitions by their statistics, or -1 if none has been sampled.
func (r *Reader) sampledRows(t *schema.Table) int64 {
	rows := int64(-1)
	for _, part := range r.view.WithPartitions(t) {
		if stats := cmp.Or(r.pending.Of(part), r.samples.Of(part)); stats != nil && part.Partitioning == nil {
			rows = max(rows, 0) + int64(stats.Rows)
		}
	}
	return rows
}

func (r *Reader) addClass(e *emitter, c classRow) {
	file, tuples, identity, multixact := any(cmp.Or(c.file, c.oid)), int64(-1), "n", "0"
	switch c.kind {
	case "r":
		identity, multixact, tuples = string(c.identity.Letter()), "1", c.rows
	case "m":
		identity, multixact = string(c.identity.Letter()), "1"
		if !c.empty {
			tuples = c.rows
		}
	case "p":
		identity, file, tuples = string(c.identity.Letter()), 0, c.rows
	case "v", "c", "I":
		file = 0
	case "i":
		tuples = 0
	case "S":
		tuples = 1
	}
	var pages int64
	if (c.kind == "r" || c.kind == "m") && tuples > 0 {
		// All rows are in block 0. A guess at more blocks keeps the rows per block, by which tools scale reltuples, plausible.
		const rowsPerBlock = 256
		pages = min(1+tuples/rowsPerBlock, math.MaxInt32)
	}
	var options any
	if len(c.options) > 0 {
		options = c.options
	}
	e.add(c.oid, c.name, c.namespace, c.rowType, c.owner, c.am, file, pages, tuples, c.indexed, c.persistence, c.kind, c.columns,
		c.checks, c.rules, c.triggers, !c.empty, identity, multixact, r.acl(c.acl), options, c.security.Enabled, c.security.Forced,
		c.hasPartitions, c.isPartition, textOrNil(c.bound))
}

func (r *Reader) classRows(e *emitter) error {
	for _, t := range r.ownRelations() {
		id, def := tableOID(t), r.Table(t.Namespace, t.Name)
		if def == nil { // a table of frozen rows beside its view
			def = r.Table(pgCatalog, FrozenRows)
		}
		r.addClass(e, classRow{
			oid: id, name: t.Name, namespace: r.namespaceOID(t.Namespace), rowType: id, owner: oidBootstrapRole,
			kind: string(r.relations[name{def.Namespace, def.Name}].kind), persistence: "p", columns: len(t.Columns), acl: ownACL(), rows: -1,
		})
	}
	earlyKeys := ddl.FindEarlyKeys(r.view)
	for _, t := range r.userTables() {
		id := tableOID(t)
		c := classRow{
			oid: id, name: t.Name, namespace: r.namespaceOID(t.Namespace), rowType: id, owner: owner(t.Owner), am: oidHeap,
			file: uint32(t.Storage()), kind: "r", persistence: tablePersistence(t), columns: int(t.NextColumn()) - 1, checks: len(t.Checks), indexed: len(t.PrimaryKey())+len(t.Indexes) > 0, acl: t.ACL,
			triggers: len(t.Triggers)+len(t.ForeignKeys)+len(t.Referrers) > 0, // PostgreSQL's foreign keys are triggers
			options:  earlyKeys.Options(t), rows: r.sampledRows(t), security: t.RowSecurity, identity: t.Feed.Identity,
		}
		for i := range t.Columns {
			if r.notNullKind(&t.Columns[i]) == "c" && t.Materialized == nil {
				c.checks++
			}
			if r.showsUnvalidatedNotNull(t, &t.Columns[i]) {
				c.checks--
			}
		}
		if m := t.Materialized; m != nil {
			c.kind, c.rules, c.empty, c.options = "m", true, !m.Populated, nil
			// The dump's REFRESH would fail, because the restored table has not claimed its archive yet.
			c.empty = c.empty || r.dump == DumpReads && r.readsArchive(schema.ObjectID(t.ID), map[schema.ObjectID]bool{})
		}
		r.describePartition(&c, t)
		r.addClass(e, c)
		index := classRow{namespace: c.namespace, owner: c.owner, am: oidBtree, kind: "i", persistence: c.persistence, hasPartitions: c.hasPartitions}
		if t.Partitioning != nil {
			index.kind = "I"
		}
		parents := r.parentIndexes(t)
		if len(t.PrimaryKey()) > 0 {
			index.oid, index.name, index.columns = derived(id, partKeyIndex, 0), t.KeyName, len(t.PrimaryKey())
			index.isPartition = parents[index.oid] != 0
			r.addClass(e, index)
		}
		for i := range t.Indexes {
			x := &t.Indexes[i]
			index.oid, index.name, index.columns = uint32(x.ID), x.Name, len(x.Keys)+len(x.Include)
			index.am, index.options = accessMethod(x), x.Options
			index.isPartition = parents[index.oid] != 0
			r.addClass(e, index)
		}
	}
	for _, o := range r.view.Objects(schema.ViewObject) {
		id, options := uint32(o.ID), r.viewOptions(o)
		r.addClass(e, classRow{
			oid: id, name: o.Name, namespace: r.namespaceOID(o.Namespace), rowType: id, owner: owner(o.Owner),
			kind: "v", triggers: len(o.Triggers) > 0, persistence: persistence(o.Namespace), columns: len(o.View.Columns), rules: true, acl: o.ACL, options: options,
		})
	}
	for _, o := range r.compositeTypes() {
		r.addClass(e, classRow{
			oid: uint32(o.ID), name: o.Name, namespace: r.namespaceOID(o.Namespace), rowType: uint32(o.ID), owner: owner(o.Owner),
			kind: "c", persistence: persistence(o.Namespace), columns: len(o.Composite.Columns),
		})
	}
	for _, o := range r.view.Objects(schema.SequenceObject) {
		r.addClass(e, classRow{
			oid: uint32(o.ID), name: o.Name, namespace: r.namespaceOID(o.Namespace), owner: owner(o.Owner), kind: "S",
			persistence: r.sequencePersistence(o), columns: 3, acl: o.ACL,
		})
	}
	return nil
}

func (r *Reader) attributeRows(e *emitter) error {
	defaultTarget := valueIf(r.version < 17, -1) // of the statistics; later versions have NULL
	add := func(relation uint32, c column) {
		f := r.typeFacts(c.typ)
		e.add(relation, c.name, c.typ.OID(), defaultTarget, f.length, c.number, f.dims, -1, typeModifier(c.typ), f.byValue, f.align, f.storage,
			c.notNull, c.hasDefault, c.identity, c.generated, c.dropped, c.parents == 0, r.collation(c.collation, c.typ), r.acl(c.acl), c.parents)
	}
	for _, t := range slices.Concat(r.ownRelations(), r.userTables()) {
		for _, c := range t.Columns {
			d := column{
				number: int(c.ID), name: c.Name, typ: c.Type, notNull: c.NotNull || r.showsUnvalidatedNotNull(t, &c), hasDefault: defaultText(r, &c) != "",
				identity: [...]string{"", "a", "d"}[c.Identity], acl: c.ACL, collation: c.Collation,
			}
			if t.PartitionOf != nil {
				d.parents = 1
			}
			if c.Generated {
				d.generated = "s"
			}
			add(tableOID(t), d)
		}
		for _, c := range t.Dropped {
			add(tableOID(t), column{number: int(c.ID), name: "........pg.dropped." + number10(int(c.ID)) + "........", typ: c.Type, dropped: true})
		}
		for i, o := range t.PrimaryKey() {
			c := t.Columns[o]
			add(derived(tableOID(t), partKeyIndex, 0), column{number: i + 1, name: c.Name, typ: c.Type, collation: c.Collation})
		}
		for i := range t.Indexes {
			x := &t.Indexes[i]
			used := map[string]bool{}
			for k := range x.Keys {
				name := ""
				if o := stored.KeyColumns(t, x)[k]; o >= 0 {
					name = t.Columns[o].Name
				} else {
					name = expressionName(x.Keys[k].Expr)
				}
				for base, n := name, 1; used[name]; n++ {
					name = base + number10(n)
				}
				used[name] = true
				add(uint32(x.ID), column{number: k + 1, name: name, typ: t.KeyType(x, k), collation: keyCollationName(t, &x.Keys[k])})
			}
			for k, o := range x.Include {
				c := t.Columns[o]
				add(uint32(x.ID), column{number: len(x.Keys) + k + 1, name: c.Name, typ: c.Type})
			}
		}
	}
	for _, o := range r.view.Objects(schema.ViewObject) {
		for i, c := range o.View.Columns {
			add(uint32(o.ID), column{number: i + 1, name: c.Name, typ: c.Type, hasDefault: c.Default != "", acl: c.ACL, collation: c.Collation})
		}
	}
	for _, o := range r.compositeTypes() {
		for _, c := range o.Composite.Columns {
			add(uint32(o.ID), column{number: int(c.ID), name: c.Name, typ: c.Type, collation: c.Collation})
		}
	}
	for _, o := range r.view.Objects(schema.SequenceObject) {
		add(uint32(o.ID), column{number: 1, name: "last_value", typ: types.Of(types.Int8), notNull: true})
		add(uint32(o.ID), column{number: 2, name: "log_cnt", typ: types.Of(types.Int8), notNull: true})
		add(uint32(o.ID), column{number: 3, name: "is_called", typ: types.Of(types.Bool), notNull: true})
	}
	return nil
}

// expressionName is the name of an index's column over an expression: the
// function's, else "expr".
func expressionName(sql string) string {
	if isCall(sql) {
		parts, err := SplitName(sql[:strings.IndexByte(sql, '(')])
		if err == nil {
			return parts[len(parts)-1]
		}
	}
	return "expr"
}

// defaultText is the SQL of a column's default, or of what generates it; "" for
// none, and for identity columns.
func defaultText(r *Reader, c *schema.Column) string {
	if c.Sequence != 0 && c.Identity == schema.NoIdentity && c.Default == "" {
		if o := r.view.ObjectByID(c.Sequence); o != nil {
			return "nextval(" + format.String(quote(o.Namespace)+"."+quote(o.Name)) + "::regclass)"
		}
	}
	return c.Default
}

func (r *Reader) defaultRows(e *emitter) error {
	for _, o := range r.view.Objects(schema.ViewObject) {
		for i, c := range o.View.Columns {
			if c.Default != "" {
				e.add(derived(uint32(o.ID), partDefault, i+1), uint32(o.ID), i+1, c.Default)
			}
		}
	}
	for _, t := range r.userTables() {
		for _, c := range t.Columns {
			if d := defaultText(r, &c); d != "" {
				e.add(derived(tableOID(t), partDefault, int(c.ID)), tableOID(t), int(c.ID), d)
			}
		}
	}
	return nil
}

// ids returns the numbers of columns by their ordinals.
func ids(t *schema.Table, ordinals []int) []int {
	numbers := make([]int, len(ordinals))
	for i, o := range ordinals {
		numbers[i] = int(t.Columns[o].ID)
	}
	return numbers
}

func (r *Reader) constraintRows(e *emitter) error {
	for _, t := range r.userTables() {
		ns := r.namespaceOID(t.Namespace)
		if len(t.PrimaryKey()) > 0 {
			e.add(derived(tableOID(t), partConstraint, 0), t.KeyName, ns, "p", true, tableOID(t), derived(tableOID(t), partKeyIndex, 0),
				" ", " ", " ", true, true, ids(t, t.PrimaryKey()), nil, false, false, 0, nil, nil, nil, nil, nil, 0, true)
		}
		for i, c := range t.Checks {
			var columns []int
			for _, id := range c.Columns {
				columns = append(columns, int(id))
			}
			kind := "c"
			if c.IsNotNull && r.version >= 18 {
				kind = "n"
			}
			e.add(derived(tableOID(t), partConstraint, i+1), c.Name, ns, kind, !c.NotValid, tableOID(t), 0, " ", " ", " ", partition.CheckNamed(r.view.Parent(t), c.Name) == nil, false, columns, valueIf(!c.IsNotNull, c.Text),
				false, false, 0, nil, nil, nil, nil, nil, 0, true)
		}
		for i := range t.Indexes {
			x := &t.Indexes[i]
			if !x.Constraint {
				continue
			}
			keys := stored.KeyColumns(t, x)
			e.add(derived(uint32(x.ID), partUnique, 0), x.Name, ns, "u", true, tableOID(t), uint32(x.ID), " ", " ", " ", true, true, ids(t, keys), nil,
				false, false, 0, nil, nil, nil, nil, nil, 0, true)
		}
		for i := range t.ForeignKeys {
			r.foreignKeyRow(e, t, &t.ForeignKeys[i])
		}
		for _, c := range t.Columns {
			if kind := r.notNullKind(&c); kind != "" && t.Materialized == nil {
				e.add(derived(tableOID(t), partLabel, int(c.ID)), ddl.NotNullName(t, &c), ns, kind, true, tableOID(t), 0, " ", " ", " ", true, false, []int{int(c.ID)}, nil,
					false, false, 0, nil, nil, nil, nil, nil, 0, true)
			}
		}
	}
	r.addTriggerConstraints(e)
	for _, o := range r.view.Objects(schema.TypeObject) {
		if o.Domain != nil && r.notNullKind(&o.Domain.Value) != "" {
			e.add(derived(uint32(o.ID), partConstraint, 0), ddl.DomainNotNullName(o), r.namespaceOID(o.Namespace), r.notNullKind(&o.Domain.Value), true, 0, 0, " ", " ", " ", true, false, nil, nil,
				false, false, 0, nil, nil, nil, nil, nil, uint32(o.ID), true)
		}
	}
	r.eachDomainCheck(func(o *schema.Object, oid uint32, k *schema.Check) {
		e.add(oid, k.Name, r.namespaceOID(o.Namespace), "c", !k.NotValid, 0, 0, " ", " ", " ", true, false, nil, k.Text,
			false, false, 0, nil, nil, nil, nil, nil, uint32(o.ID), true)
	})
	return nil
}

// notNullKind returns the contype of a column's NOT NULL, or "" if pg_constraint has no row for it. Tools that are
// told a version before 18 expect none. But pg_dump would then lose a name that was given, so it sees that constraint
// as a check, whose definition it copies.
func (r *Reader) notNullKind(c *schema.Column) string {
	switch {
	case !c.NotNull:
	case r.version >= 18:
		return "n"
	case r.dump == DumpReads && c.NotNullName != "":
		return "c"
	}
	return ""
}

// showsUnvalidatedNotNull reports whether a column has a NOT NULL that is NOT VALID, and the client knows such
// constraints. The others see a check, because they would take the column for free of NULLs.
func (r *Reader) showsUnvalidatedNotNull(t *schema.Table, c *schema.Column) bool {
	return r.version >= 18 && t.UnvalidatedNotNull(c.ID) != nil
}

func foreignKeyOID(t *schema.Table, k *schema.ForeignKey) uint32 {
	return derived(tableOID(t), partConstraint, 1<<10+int(k.ID))
}

func (r *Reader) foreignKeyRow(e *emitter, t *schema.Table, k *schema.ForeignKey) {
	to := r.view.TableByID(k.Table)
	action := func(a schema.Action) string { return string("arcnd"[a]) }
	match, sets := "s", any(nil)
	if k.Full {
		match = "f"
	}
	if len(k.Sets) > 0 {
		sets = numbersOf(k.Sets)
	}
	var same []int // = of the referenced types, which PostgreSQL has for each pair
	for _, o := range to.Ordinals(k.Referenced) {
		same = append(same, r.equality(to.Columns[o].Type))
	}
	e.add(foreignKeyOID(t, k), k.Name, r.namespaceOID(t.Namespace), "f", !k.NotValid, tableOID(t), referencedIndex(to, k.Referenced),
		action(k.OnUpdate), action(k.OnDelete), match, true, true, numbersOf(k.Columns), nil,
		k.Deferrable, k.Deferred, tableOID(to), numbersOf(k.Referenced), same, same, same, sets, 0, true)
}

func numbersOf(ids []schema.ColumnID) []int {
	numbers := make([]int, len(ids))
	for i, id := range ids {
		numbers[i] = int(id)
	}
	return numbers
}

// referencedIndex is the OID of the index that a foreign key to t relies on.
func referencedIndex(t *schema.Table, columns []schema.ColumnID) uint32 {
	if index, _ := t.Identifier(columns); index != 0 {
		return uint32(index)
	}
	return derived(tableOID(t), partKeyIndex, 0)
}

func (r *Reader) indexRows(e *emitter) error {
	for _, t := range r.userTables() {
		if len(t.PrimaryKey()) > 0 {
			var collations, classes []int
			for _, o := range t.PrimaryKey() {
				collations = append(collations, int(r.collation(t.Columns[o].Collation, t.Columns[o].Type)))
				classes = append(classes, int(r.opclass(oidBtree, "", t.Columns[o].Type)))
			}
			e.add(derived(tableOID(t), partKeyIndex, 0), tableOID(t), len(t.PrimaryKey()), len(t.PrimaryKey()), true, false, true, true, partition.IsComplete(r.view, t, 0), true, true,
				ids(t, t.PrimaryKey()), collations, classes, make([]int, len(t.PrimaryKey())), nil, nil, identityIndex(t) == derived(tableOID(t), partKeyIndex, 0))
		}
		for i := range t.Indexes {
			x := &t.Indexes[i]
			var keys, collations, classes, options []int
			var expressions []string
			for k, o := range stored.KeyColumns(t, x) {
				key := &x.Keys[k]
				number := 0
				if o >= 0 {
					number = int(t.Columns[o].ID)
				} else {
					expressions = append(expressions, key.Expr)
				}
				option := 0
				if key.Desc {
					option |= 1
				}
				if key.NullsFirst {
					option |= 2
				}
				keys, options = append(keys, number), append(options, option)
				collations = append(collations, int(r.collation(keyCollationName(t, key), t.KeyType(x, k))))
				classes = append(classes, int(r.opclass(accessMethod(x), key.Class, t.KeyType(x, k))))
			}
			keys = append(keys, ids(t, x.Include)...)
			ready := x.State != schema.IndexBuilding && partition.IsComplete(r.view, t, x.ID)
			e.add(uint32(x.ID), tableOID(t), len(keys), len(x.Keys), x.Unique, x.NullsNotDistinct, false, true, ready, true, true,
				keys, collations, classes, options, listOrNil(expressions), textOrNil(x.Predicate), identityIndex(t) == uint32(x.ID))
		}
	}
	return nil
}

// listOrNil joins expressions; none are NULL.
func listOrNil(list []string) any { return textOrNil(strings.Join(list, ", ")) }

func textOrNil(s string) any {
	if s == "" {
		return nil
	}
	return s
}

// accessMethod returns the OID of the method that an index was declared with.
func accessMethod(x *schema.Index) uint32 {
	if oid := map[string]uint32{"brin": oidBrin, "gist": oidGist, "spgist": oidSpgist, "gin": oidGin}[x.Unbuilt]; oid != 0 {
		return oid
	}
	if x.Inverted {
		return oidGin
	}
	if x.Hash {
		return oidHash
	}
	return oidBtree
}

// opclass returns the OID of the named operator class of an access method. Without a name it
// returns the method's default class for the type.
func (r *Reader) opclass(method uint32, name string, t types.Type) uint32 {
	var byDefault uint32
	for _, w := range r.find("pg_opclass", "opcintype", operandOID(t)) {
		switch {
		case w.oid("opcmethod") != method:
		case w.text("opcname") == name:
			return w.oid("oid")
		case w.bool("opcdefault"):
			byDefault = w.oid("oid")
		}
	}
	return byDefault
}

// collation returns the OID of the named collation, or without a name that of the type.
func (r *Reader) collation(name string, t types.Type) uint32 {
	if name != "" {
		for _, w := range r.find("pg_collation", "collnamespace", oidPgCatalog) {
			if w.text("collname") == name {
				return w.oid("oid")
			}
		}
	}
	return r.typeFacts(t).collation
}

// keyCollationName returns the collation that an index key names or inherits from its column.
func keyCollationName(t *schema.Table, k *schema.IndexKey) string {
	if k.Collation == "" && k.Column >= 0 {
		return t.Columns[k.Column].Collation
	}
	return k.Collation
}

// operandOID is the OID of the type for which PostgreSQL has the operators of t.
func operandOID(t types.Type) uint32 {
	const oidText, oidInet, oidAnyArray, oidAnyEnum = 25, 869, 2277, 3500
	switch oid := t.Base().OID(); {
	case t.ID.IsArray():
		return oidAnyArray
	case t.Udt() == "varchar":
		return oidText
	case t.ID == types.Cidr:
		return oidInet
	case oid >= firstUserOID:
		return oidAnyEnum
	default:
		return oid
	}
}

// equality is the OID of the operator = of two values of t.
func (r *Reader) equality(t types.Type) int {
	of := operandOID(t)
	for _, w := range r.find("pg_operator", "oprleft", of) {
		if w.text("oprname") == "=" && w.oid("oprright") == of {
			return int(w.oid("oid"))
		}
	}
	return 0
}

// The OIDs of the functions that read and write values, in pg_proc.
const (
	oidArrayIn, oidArrayOut, oidArrayRecv, oidArraySend     = 750, 751, 2400, 2401
	oidArrayAnalyze                                         = 3816
	oidRecordIn, oidRecordOut, oidRecordRecv, oidRecordSend = 2290, 2291, 2402, 2403
	oidEnumIn, oidEnumOut, oidEnumRecv, oidEnumSend         = 3506, 3507, 3532, 3533
)

func (r *Reader) typeRows(e *emitter) error {
	// The toolkit's summaries are read and written like bytea, and citext like text.
	const byteaIn, byteaOut, byteaRecv, byteaSend = 1244, 31, 2412, 2413
	const textIn, textOut, textRecv, textSend = 46, 47, 2414, 2415
	for _, t := range types.OfExtensions() {
		array, category, io := t.Array().OID(), "U", [...]int{byteaIn, byteaOut, byteaRecv, byteaSend}
		if t.ID == types.Citext {
			category, io = "S", [...]int{textIn, textOut, textRecv, textSend}
		}
		e.add(t.OID(), t.Udt(), oidPgCatalog, owner(0), -1, false, "b", category, true, ",", 0, 0, 0, array,
			io[0], io[1], io[2], io[3], 0, "i", "x", -1, nil, false, 0, 0, 0, nil, nil)
		r.arrayType(e, array, t.OID(), t.Array().Udt(), oidPgCatalog, owner(0), "i", 0)
	}
	for _, t := range slices.Concat(r.ownRelations(), r.userTables()) {
		r.rowType(e, tableOID(t), t.Name, r.namespaceOID(t.Namespace), owner(t.Owner), nil)
	}
	for _, o := range r.view.Objects(schema.ViewObject) {
		r.rowType(e, uint32(o.ID), o.Name, r.namespaceOID(o.Namespace), owner(o.Owner), nil)
	}
	r.userTypeRows(e)
	return nil
}

func (r *Reader) enumRows(e *emitter) error {
	for _, o := range r.view.Objects(schema.TypeObject) {
		for i, label := range o.Labels {
			e.add(derived(uint32(o.ID), partLabel, i+1), uint32(o.ID), i+1, label)
		}
	}
	return nil
}

// rowType adds the type of a relation's rows and its array type.
func (r *Reader) rowType(e *emitter, relation uint32, name string, namespace, owner uint32, acl []schema.Grant) {
	row, array := relation, derived(relation, partArray, 0)
	e.add(row, name, namespace, owner, -1, false, "c", "C", true, ",", relation, 0, 0, array,
		oidRecordIn, oidRecordOut, oidRecordRecv, oidRecordSend, 0, "d", "x", -1, r.acl(acl), false, 0, 0, 0, nil, nil)
	r.arrayType(e, array, row, "_"+name, namespace, owner, "d", 0)
}

func (r *Reader) arrayType(e *emitter, array, element uint32, name string, namespace, owner uint32, align string, collation uint32) {
	e.add(array, name, namespace, owner, -1, false, "b", "A", true, ",", 0, oidArraySubscript, element, 0,
		oidArrayIn, oidArrayOut, oidArrayRecv, oidArraySend, oidArrayAnalyze, align, "x", -1, nil, false, 0, 0, collation, nil, nil)
}
