package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The OIDs of pg_class, pg_proc and pg_constraint, as prefixes of the keys of plan.objects.
const (
	relationClass   = "1259/"
	functionClass   = "1255/"
	constraintClass = "2606/"
)

// A plan is what there is to move at one snapshot.
type plan struct {
	// identity is a record that tells this source from others.
	identity *step
	steps    []*step
	// marks are facts about the source that later runs must know.
	marks []*step
	// objects holds the steps that pg_dump has written, by "catalog/oid".
	objects    map[string]*step
	tables     []*table
	aggregates []*aggregate
	// sequences and materialized name the relations that get their contents after the tables.
	sequences, materialized map[*step]string
	notes                   []string
	// searchPath is the list for SET search_path in which the bodies of functions find their names.
	searchPath string
}

// refuse adds something that cannot move, and that no other step needs.
func (p *plan) refuse(label, reason string) {
	p.steps = append(p.steps, &step{label: label, refusal: reason})
}

func (p *plan) keys() map[string]bool {
	keys := map[string]bool{}
	for _, s := range p.steps {
		keys[s.key()] = true
	}
	return keys
}

// A planner reads the source's catalogs. After an error its queries return no rows.
type planner struct {
	plan
	source  connection
	journal *journal
	// byID holds the steps that pg_dump has written, by the IDs of their entries.
	byID map[string]*step
	// hypertables holds the step that declares the time dimension of a table, by the table's step.
	hypertables map[*step]*step
	err         error
}

func (p *planner) query(ctx context.Context, sql string) (rows [][]string) {
	if p.err == nil {
		rows, p.err = p.source.query(ctx, sql)
	}
	return rows
}

func (p *planner) add(s *step) *step {
	p.steps = append(p.steps, s)
	return s
}

func (p *planner) integer(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	p.err = cmp.Or(p.err, err)
	return n
}

// identityQuery returns the label of plan.identity.
const identityQuery = "SELECT format('source %I with OID %s', datname, oid) FROM pg_database WHERE datname = current_database()"

func readPlan(ctx context.Context, w *worker, j *journal, entries []entry, pieceBytes int64) (*plan, error) {
	p := &planner{source: w.source, journal: j, plan: plan{objects: map[string]*step{}, sequences: map[*step]string{}, materialized: map[*step]string{}}}
	for _, row := range p.query(ctx, identityQuery) {
		p.identity = &step{label: row[0]}
	}
	if err := p.addAccess(ctx, w.target); err != nil {
		return nil, err
	}
	isTimescale, err := hasTimescale(ctx, p.source)
	if p.err = cmp.Or(p.err, err); isTimescale {
		if err := p.checkChunksAreReadable(ctx); err != nil {
			return nil, err
		}
		entries = p.withoutTimescaleInternals(ctx, entries)
	}
	entries = withoutOwnPublication(slices.Clone(entries))
	p.addEntries(entries)
	if j.isResumed {
		p.indexBeforeAttaching(entries)
	}
	p.separateDefaults(ctx)
	p.addRelations(ctx, pieceBytes)
	p.addTablesOfExtensions(ctx)
	if err := p.noteOtherStems(ctx, w.target); err != nil {
		return nil, err
	}
	if isTimescale {
		p.addHypertables(ctx)
		p.addAggregates(ctx)
		p.addJobs(ctx)
	}
	for _, row := range p.query(ctx, `SELECT 'large objects' WHERE EXISTS (SELECT FROM pg_largeobject_metadata) UNION ALL
		SELECT format('subscription %I', subname) FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE datname = current_database()`) {
		p.refuse(row[0], notCopied)
	}
	if p.err != nil {
		return nil, fmt.Errorf("failed to read the source's catalogs: %w", p.err)
	}
	p.steps = ordered(p.steps)
	return &p.plan, nil
}

const notCopied = "fasti migrate does not copy this kind of object"

func (p *planner) addEntries(entries []entry) {
	byID := map[string]*step{}
	p.byID = byID
	for _, e := range entries {
		if s := stepOf(e); s != nil {
			byID[e.id], p.objects[e.catalog+"/"+e.oid] = p.add(s), s
			p.separateReplicaIdentity(e, s)
		}
	}
	for _, e := range entries {
		for _, id := range e.needs {
			if s := byID[e.id]; s != nil && byID[id] != nil {
				s.needs = append(s.needs, byID[id])
			}
		}
		if s := byID[e.id]; s != nil {
			s.holder = holderOf(e, s.needs)
		}
		// A hosted service grants its own roles the use of built-in objects and of those of extensions.
		if s := byID[e.id]; s != nil && e.kind == "ACL" && !strings.Contains(e.create, " FROM PUBLIC;") {
			isOwn := func(x *step) bool { return !x.isExtension && !strings.HasPrefix(x.label, "schema ") }
			s.isOptional = e.namespace != "" && !slices.ContainsFunc(s.needs, isOwn)
		}
	}
}

// holderOf returns the needed object that an entry only modifies or is a part of, or nil.
func holderOf(e entry, needs []*step) *step {
	for _, needed := range needs {
		isTable := strings.HasPrefix(needed.undo, "DROP TABLE ")
		switch e.kind {
		case "TABLE ATTACH", "INDEX ATTACH", "SEQUENCE OWNED BY":
			// These have the name of their object. The label of a constraint also names its table.
			if strings.HasSuffix(needed.label, " "+e.namespace+"."+e.name) ||
				strings.HasPrefix(needed.label, "constraint "+e.namespace+".") && strings.HasSuffix(needed.label, " "+e.name) {
				return needed
			}
		case "CONSTRAINT", "CHECK CONSTRAINT", "INDEX", "SEQUENCE", "DEFAULT", "ACL":
			if isTable {
				return needed
			}
		}
	}
	return nil
}

// separateReplicaIdentity makes a table's replica identity a step of its own. It is then no part of
// the definition, so a user can still set it for a table that has moved.
func (p *planner) separateReplicaIdentity(e entry, table *step) {
	name, isTable := strings.CutPrefix(strings.TrimSuffix(e.drop, ";\n"), "DROP TABLE ")
	for _, identity := range []string{"FULL", "NOTHING"} {
		sql := "\nALTER TABLE ONLY " + name + " REPLICA IDENTITY " + identity + ";\n"
		if i := strings.LastIndex(table.sql, sql); isTable && i >= 0 {
			table.sql = table.sql[:i] + table.sql[i+len(sql):]
			p.add(&step{
				label: "replica identity " + identity + " of " + name, sql: sql, phase: afterRows, needs: []*step{table}, isPart: true,
				undo: "ALTER TABLE ONLY " + name + " REPLICA IDENTITY DEFAULT",
			})
		}
	}
}

// indexBeforeAttaching creates the indexes of a new partition before it is attached. Its parent may
// have indexes from an earlier run. Attaching would copy those, and the partition's own steps would fail.
func (p *planner) indexBeforeAttaching(entries []entry) {
	isNew := map[string]bool{} // by the labels of tables
	for _, e := range entries {
		if e.kind == "TABLE ATTACH" && !p.journal.has(p.byID[e.id]) {
			isNew["table "+e.namespace+"."+e.name] = true
		}
	}
	for _, e := range entries {
		if e.kind != "INDEX" && e.kind != "CONSTRAINT" {
			continue
		}
		index := p.byID[e.id]
		for _, table := range index.needs {
			if isNew[table.label] && index.phase != afterVerification {
				index.phase, table.followers = beforeRows, append(table.followers, index)
			}
		}
	}
}

// stepOf returns nil for an entry that describes the dump, the database or an extension's contents.
func stepOf(e entry) *step {
	s := &step{label: strings.ToLower(e.kind) + " " + strings.TrimPrefix(e.namespace+"."+e.name, "."), sql: e.create, undo: e.drop, phase: afterRows, isDefinition: true}
	if e.isBeforeData {
		s.phase = beforeRows
	}
	s.isFunction, s.isDomain, s.isExtension = e.kind == "FUNCTION", e.kind == "DOMAIN", e.kind == "EXTENSION"
	s.name, _, _ = strings.Cut(e.name, "(")
	if rest, ok := strings.CutPrefix(s.sql, "CREATE UNLOGGED SEQUENCE "); ok { // Fasti logs everything
		s.sql = "CREATE SEQUENCE " + rest
	}
	switch e.kind {
	case "ENCODING", "STDSTRINGS", "SEARCHPATH", "DATABASE", "DATABASE PROPERTIES":
		return nil
	case "COMMENT", "ACL":
		if strings.HasPrefix(e.name, "DATABASE ") || strings.HasPrefix(e.name, "EXTENSION ") {
			return nil
		}
		s.label, s.undo = "comment on "+e.name, commentTarget.FindString(s.sql)+"NULL"
		if e.kind == "ACL" {
			s.label = "privileges on " + e.name
			s.undo, s.grants = invertGrants(s.sql)
			s.owner = e.owner
		}
		if e.namespace != "" {
			s.label += " in " + e.namespace
		}
	case "USER MAPPING", "SERVER", "FOREIGN DATA WRAPPER", "FOREIGN TABLE": // options may hold a password, which must not reach the target's log
		s.sql, s.refusal = "", notCopied
	case "DEFAULT ACL":
		s.undo, _ = invertGrants(s.sql)
		s.phase = afterVerification
	case "CHECK CONSTRAINT", "CONSTRAINT":
		if strings.HasSuffix(s.sql, " NOT VALID;\n") { // it would reject the old rows that it exempts
			s.phase = afterVerification
		}
	case "ROW SECURITY":
		s.undo = strings.TrimSuffix(strings.TrimSpace(s.sql), "ENABLE ROW LEVEL SECURITY;") + "DISABLE ROW LEVEL SECURITY"
	case "TRIGGER":
		s.phase = afterVerification
	case "PUBLICATION": // while it exists, a resumed run could not delete rows without a replica identity
		s.phase = afterVerification
		s.amendment = fmt.Sprintf("ALTER PUBLICATION %s OWNER TO %s", identifier(e.name), identifier(e.owner))
	case "FK CONSTRAINT":
		s.isForeignKey = true
	case "SCHEMA":
		s.amendment = fmt.Sprintf("ALTER SCHEMA %s OWNER TO %s", identifier(e.name), identifier(e.owner))
	case "TABLE", "VIEW", "MATERIALIZED VIEW", "SEQUENCE", "TYPE", "DOMAIN", "FUNCTION", "PROCEDURE", "AGGREGATE":
		// Only DROP has a function's full signature. An identity's sequence has none, and follows its table.
		if object, ok := strings.CutPrefix(strings.TrimSuffix(e.drop, ";\n"), "DROP "); ok {
			s.amendment = fmt.Sprintf("ALTER %s OWNER TO %s", object, identifier(e.owner))
		}
	}
	s.sql += s.amendment
	return s
}

// addRelations finds the relations that have contents. It divides tables into ranges of pages,
// which PostgreSQL can scan since version 14. Only in a heap does the size of the file bound the pages.
func (p *planner) addRelations(ctx context.Context, pieceBytes int64) {
	for _, row := range p.query(ctx, `SELECT c.oid, c.oid::regclass, relkind,
			(SELECT string_agg(quote_ident(attname), ', ' ORDER BY attnum) FROM pg_attribute
				WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = ''),
			(SELECT oid FROM pg_constraint WHERE conrelid = c.oid AND contype = 'p'),
			CASE WHEN current_setting('server_version_num')::int >= 140000 AND relam = (SELECT oid FROM pg_am WHERE amname = 'heap')
				THEN coalesce(pg_relation_size(c.oid), 0) ELSE 0 END,
			current_setting('block_size'), relispartition
		FROM pg_class c WHERE relkind IN ('r', 'p', 'S', 'm') AND relispopulated AND relpersistence <> 't' AND c.oid >= 16384 ORDER BY c.oid`) {
		s, name, kind := p.objects[relationClass+row[0]], row[1], row[2]
		if s == nil {
			continue
		}
		// Adding a primary key after the rows would rewrite them.
		if key := p.objects[constraintClass+row[4]]; key != nil {
			key.phase = beforeRows
			if kind == "r" && row[7] == "f" {
				s.followers = append(s.followers, key)
			}
		}
		switch kind {
		case "S":
			p.sequences[s] = name
		case "m":
			p.materialized[s] = name
		case "r":
			s.table = name
			t := &table{step: s, oid: uint32(p.integer(row[0])), name: name, columns: row[3], counts: []string{"SELECT count(*) FROM ONLY " + name}}
			size, pageSize := p.integer(row[5]), max(p.integer(row[6]), 1)
			pages := max(pieceBytes/pageSize, 1)
			bounds := []int64{0}
			for page := int64(0); page*pageSize < size; page += pages {
				bounds = append(bounds, page+pages)
			}
			if size == 0 {
				bounds = []int64{noStart, noEnd}
			}
			t.divide(bounds)
			p.tables = append(p.tables, t)
		}
	}
}

// addTablesOfExtensions reports the tables that pg_dump leaves to CREATE EXTENSION, which creates none in Fasti.
func (p *planner) addTablesOfExtensions(ctx context.Context) {
	for _, row := range p.query(ctx, `SELECT c.oid::regclass, extname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
			JOIN pg_depend ON (classid, objid, deptype) = (c.tableoid, c.oid, 'e') JOIN pg_extension e ON e.oid = refobjid
		WHERE relkind = 'r' AND nspname !~ '^`+timescaleSchemas+`$' ORDER BY 1`) {
		p.refuse("table "+row[0], "it belongs to the extension "+row[1])
	}
}

// ordered sorts steps by phase, and puts each after those that it needs. Otherwise it keeps their order.
func ordered(steps []*step) []*step {
	var result []*step
	seen := map[*step]bool{}
	var visit func(*step)
	visit = func(s *step) {
		if seen[s] {
			return
		}
		seen[s] = true
		for _, needed := range s.needs {
			visit(needed)
			if s.phase != beforeRows {
				s.phase = max(s.phase, needed.phase)
			}
		}
		result = append(result, s)
		for _, follower := range s.followers {
			visit(follower)
		}
	}
	for _, s := range steps {
		visit(s)
	}
	slices.SortStableFunc(result, func(a, b *step) int { return cmp.Compare(a.phase, b.phase) })
	return result
}
