package migrate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// This file decides which tables of the source are published. PostgreSQL refuses the updates and
// deletes of a published table that has no usable replica identity, so no such table may be in there.

// A sourceTable is a table of the source that stores rows.
type sourceTable struct {
	name string
	// label is that of its step, or of its hypertable's step.
	label string
	// estimatedRows comes from the source's statistics.
	estimatedRows                    int64
	isUnlogged, isOwned, isPublished bool
	// hidesRows means that row security applies to our role.
	hidesRows bool
	// hasIdentity means that the stream can name the table's rows, and that publishing it harms no writer.
	hasIdentity bool
	// hasVirtual means that it has a virtual generated column, which REPLICA IDENTITY FULL cannot publish.
	hasVirtual bool
	// A hypertable stores no rows itself, so only its chunks are published.
	isHypertable, isChunk bool
	// definition is that of a followedTable, if it was asked for.
	definition string
}

func (t sourceTable) canPublish() bool { return t.hasIdentity && t.isOwned && !t.isUnlogged }

// sourceTablesQuery finds the key by which the target looks rows up: the replica identity's index, or
// the primary key if whole rows are sent. A deferrable key is not unique within a transaction, and
// the stream may lack generated columns, so those keys do not count.
const sourceTablesQuery = `SELECT c.oid, quote_ident(nspname) || '.' || quote_ident(relname), coalesce(part.label, 'table ' || nspname || '.' || relname),
	greatest(reltuples, 0)::int8, relpersistence = 'u', pg_has_role(relowner, 'USAGE'), member.oid IS NOT NULL, row_security_active(c.oid),
	CASE relreplident WHEN 'f' THEN NOT has_virtual ELSE key IS NOT NULL END, has_virtual, %s, part.is_chunk
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
	LEFT JOIN pg_publication p ON pubname = %s LEFT JOIN pg_publication_rel member ON (prpubid, prrelid) = (p.oid, c.oid)
	LEFT JOIN (%s) part (oid, label, is_chunk) ON part.oid = c.oid
	LEFT JOIN LATERAL (SELECT key FROM pg_index, LATERAL (SELECT (indkey::int2[])[0:indnkeyatts - 1]) k (key)
		WHERE indrelid = c.oid AND indisvalid AND indimmediate AND CASE relreplident WHEN 'i' THEN indisreplident WHEN 'n' THEN false ELSE indisprimary END
			AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (key) AND attgenerated <> '')) k ON true,
	LATERAL (SELECT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND attgenerated = 'v')) v (has_virtual)
WHERE relkind = 'r' AND relpersistence <> 't' AND c.oid >= 16384 AND (part.is_chunk OR nspname !~ '^(information_schema|` + timescaleSchemas + `)$')
	AND NOT EXISTS (SELECT FROM pg_depend WHERE (classid, objid, deptype) = (c.tableoid, c.oid, 'e'))`

// hypertablePartsQuery lists the users' hypertables and their chunks, and noPartsQuery replaces it without TimescaleDB.
const (
	hypertablePartsQuery = `SELECT part.oid, 'table ' || nspname || '.' || relname, part.oid <> root.oid
		FROM _timescaledb_catalog.hypertable JOIN pg_namespace n ON nspname = schema_name JOIN pg_class root ON (relnamespace, relname) = (n.oid, table_name),
			LATERAL (SELECT root.oid UNION ALL SELECT inhrelid FROM pg_inherits WHERE inhparent = root.oid) part (oid)
		WHERE nspname !~ '^` + timescaleSchemas + `$'`
	noPartsQuery = "SELECT 0::oid, '', false"
)

func hasTimescale(ctx context.Context, source connection) (bool, error) {
	found, err := source.value(ctx, "SELECT 1 FROM pg_extension WHERE extname = 'timescaledb'")
	return found != "", err
}

// definitionQuery describes a table as JSON. Its Version changes with whatever can change rows behind
// the stream's back: a time outside the publication, a change of that, or an altered column. For
// example, ALTER COLUMN … TYPE … USING can rewrite all values and leave the same definition.
const definitionQuery = `(SELECT json_build_object('Schema', nspname, 'Table', relname, 'Name', c.oid::regclass::text, 'IsFull', relreplident = 'f',
		'Columns', json_agg(json_build_object('Name', attname, 'TypeName', format_type(atttypid, atttypmod), 'Type', atttypid::int8,
			'Modifier', atttypmod, 'IsKey', (attnum = ANY (key)) IS TRUE) ORDER BY attnum) FILTER (WHERE attgenerated = ''),
		'Generated', json_agg(attname ORDER BY attnum) FILTER (WHERE attgenerated <> ''),
		'Version', concat_ws(' ', member.oid, p.xmin, string_agg(a.xmin::text, ' ' ORDER BY attnum)))
	FROM pg_attribute a WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped)`

// readSourceTables returns the tables by their OIDs.
func readSourceTables(ctx context.Context, source connection, publication string, withDefinitions bool) (map[uint32]sourceTable, error) {
	definition := "NULL"
	if withDefinitions {
		definition = definitionQuery
	}
	parts := noPartsQuery
	if found, err := hasTimescale(ctx, source); err != nil {
		return nil, err
	} else if found {
		parts = hypertablePartsQuery
	}
	rows, err := source.query(ctx, fmt.Sprintf(sourceTablesQuery, definition, literal(publication), parts))
	tables := map[uint32]sourceTable{}
	for _, row := range rows {
		oid, oidErr := strconv.ParseUint(row[0], 10, 32)
		estimate, estimateErr := strconv.ParseInt(row[3], 10, 64)
		err = cmp.Or(err, oidErr, estimateErr)
		tables[uint32(oid)] = sourceTable{
			name: row[1], label: row[2], estimatedRows: estimate, isUnlogged: row[4] == "t", isOwned: row[5] == "t", isPublished: row[6] == "t",
			hidesRows: row[7] == "t", hasIdentity: row[8] == "t", hasVirtual: row[9] == "t", definition: row[10],
			isHypertable: row[11] == "f", isChunk: row[11] == "t",
		}
	}
	if err != nil {
		return nil, fmt.Errorf("failed to list the source's tables: %w", err)
	}
	return tables, nil
}

// createPublication returns the statement that creates an empty publication.
func createPublication(source connection, name string) string {
	sql := "CREATE PUBLICATION " + identifier(name)
	// Otherwise PostgreSQL 18 refuses the updates of a table whose identity has a generated column.
	var major int
	if _, err := fmt.Sscanf(source.ParameterStatus("server_version"), "%d", &major); err == nil && major >= 18 {
		sql += " WITH (publish_generated_columns = stored)"
	}
	return sql
}

// refusedLabels returns the labels of the objects that the first run has left out.
func (j *journal) refusedLabels() map[string]bool {
	labels := map[string]bool{}
	for _, s := range j.steps {
		if s.refusal != "" {
			labels[s.label] = true
		}
	}
	return labels
}

// publish adds the tables that can be followed to the publication. It must precede the round's
// snapshot, which waits for the transactions that have written to them unpublished.
func (r *round) publish(ctx context.Context) error {
	tables, err := r.withdraw(ctx, r.control)
	if err != nil {
		return err
	}
	isRefused := r.journal.refusedLabels()
	for oid, t := range tables {
		switch {
		case t.isPublished || isRefused[t.label] || t.isHypertable && t.canPublish():
		case t.canPublish():
			// A table that has been dropped meanwhile is missing from the snapshot too.
			if err := r.publishTable(ctx, oid, t.name); err != nil && !hasState(err, "42P01") {
				return fmt.Errorf("failed to publish %s: %w", t.name, err)
			}
		case t.isChunk: // the note names its hypertable
		case t.isUnlogged:
			r.printOnce("note: %s is unlogged, so only --finish copies it", t.name)
		default:
			r.printOnce("note: %s cannot be followed, so --finish copies it again; it needs a replica identity, and our role as its owner", t.name)
		}
	}
	return nil
}

// publishTable locks only one table, so that it cannot deadlock with a transaction of the source.
// That lock does not block writers.
func (r *round) publishTable(ctx context.Context, oid uint32, name string) error {
	err := r.control.exec(ctx, "BEGIN; ALTER PUBLICATION "+identifier(r.state.slot)+" ADD TABLE ONLY "+name)
	var rows [][]string
	if err == nil { // the table may have lost its key before we got the lock
		// Listing the table as a chunk keeps it in the result if it is in one of TimescaleDB's schemas.
		asChunk := fmt.Sprintf("SELECT %d::oid, '', true", oid)
		rows, err = r.control.query(ctx, fmt.Sprintf(sourceTablesQuery+" AND c.oid = %d", "NULL", literal(r.state.slot), asChunk, oid))
	}
	if err == nil && len(rows) == 1 && rows[0][6] == "t" && rows[0][8] == "t" {
		return r.control.exec(ctx, "COMMIT")
	}
	return cmp.Or(err, r.control.exec(ctx, "ROLLBACK"))
}

// withdraw removes the tables that have lost their replica identity from the publication. It returns all tables.
func (r *round) withdraw(ctx context.Context, source connection) (map[uint32]sourceTable, error) {
	tables, err := readSourceTables(ctx, source, r.state.slot, false)
	for oid, t := range tables {
		if !t.isPublished || t.hasIdentity {
			continue
		}
		if err := source.exec(ctx, "ALTER PUBLICATION "+identifier(r.state.slot)+" DROP TABLE ONLY "+t.name); err != nil {
			return nil, fmt.Errorf("failed to remove %s from the publication: %w", t.name, err)
		}
		fmt.Fprintf(r.Progress, "%s has lost its replica identity, so it is no longer published\n", t.name)
		t.isPublished = false
		tables[oid] = t
	}
	return tables, err
}

// withoutOwnPublication removes the publication of a migration, and the entries for its tables.
func withoutOwnPublication(entries []entry) []entry {
	isOwn := map[string]bool{}
	for _, e := range entries {
		isOwn[e.id] = e.kind == "PUBLICATION" && slotName.MatchString(e.name)
	}
	return slices.DeleteFunc(entries, func(e entry) bool {
		return isOwn[e.id] || strings.HasPrefix(e.kind, "PUBLICATION ") && slices.ContainsFunc(e.needs, func(id string) bool { return isOwn[id] })
	})
}
