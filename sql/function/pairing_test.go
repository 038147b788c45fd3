package function

import (
	"context"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dejaq/fasti/meta/types"
	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"
)

// pgLibrary asks a server for what its library has over the types named in $1
// (pg_type.typname): functions, aggregates and window functions as
// "name(args) result", operators alike, and casts as "cast(source,target)
// target". What SQL does not call is left out: functions of types (input,
// output, modifiers, canonical ranges), of operators, of operator classes, of aggregates, of
// planner and upgrade, of casts, those of the system views and of extensions,
// second names that the manual does not mention, and those about large objects,
// statistics, text search, XML and replication, which are not about our types.
const pgLibrary = `
WITH ty(oid) AS (SELECT oid FROM pg_type WHERE typnamespace = 'pg_catalog'::regnamespace AND typname = ANY($1)),
proc AS (
  SELECT p.* FROM pg_proc p
  WHERE pronamespace = 'pg_catalog'::regnamespace AND prorettype IN (SELECT oid FROM ty)
    AND NOT EXISTS (SELECT FROM unnest(proargtypes) a WHERE a NOT IN (SELECT oid FROM ty))
    AND coalesce(obj_description(p.oid, 'pg_proc'), '') !~
      '^(implementation of|I/O|internal|\(internal|less-equal-greater|hash|sort support|statistics:|for use|large object|$)'
    AND proname !~ '^(pg_stat_|lo_|ts_|xml_|binary_upgrade_|brin_|gin_|pg_event_trigger_|pg_replication_|.*_replication_slot)'
    AND proname !~ '(_subdiff|_canonical|_old|_ts_config|_lexize|_config_dump|_is_blocked)$'
    AND proname !~ '^(loread|lowrite|amvalidate|pg_nextoid|pg_stop_making_pinned_objects|dexp|dlog1|dlog10|dround|dtrunc|numeric_.*|int4inc|int8_sum|nameconcatoid|textlen|similar_escape)$'
    AND proname !~ '^(getpgusername|pg_cursor|pg_prepared_.*|pg_lock_status|pg_show_.*|pg_hba_file_rules|pg_ident_file_mappings)$'
    AND proname !~ '^pg_get_(publication_tables|replication_slots|shmem_allocations|backend_memory_contexts|wal_.*)$'
    AND NOT EXISTS (SELECT FROM pg_type WHERE p.oid IN (typinput, typoutput, typreceive, typsend, typmodin, typmodout, typanalyze, typsubscript))
    AND NOT EXISTS (SELECT FROM pg_amproc WHERE amproc = p.oid)
    AND NOT EXISTS (SELECT FROM pg_cast WHERE castfunc = p.oid)
    AND NOT EXISTS (SELECT FROM pg_aggregate WHERE p.oid IN
      (aggtransfn, aggfinalfn, aggcombinefn, aggserialfn, aggdeserialfn, aggmtransfn, aggminvtransfn, aggmfinalfn))
    AND NOT EXISTS (SELECT FROM pg_operator WHERE p.oid IN (oprrest, oprjoin))
    AND NOT EXISTS (SELECT FROM pg_proc s WHERE s.prosupport = p.oid)
)
SELECT proname || '(' || coalesce((SELECT string_agg(t.typname, ',' ORDER BY n)
    FROM unnest(proargtypes) WITH ORDINALITY a(a, n), pg_type t
    WHERE t.oid = CASE WHEN n = pronargs AND provariadic <> 0 THEN provariadic ELSE a END), '')
  || CASE WHEN provariadic <> 0 THEN '...' ELSE '' END || ') ' || r.typname
FROM proc JOIN pg_type r ON r.oid = prorettype
UNION
SELECT oprname || '(' || concat_ws(',', l.typname, r.typname) || ') ' || o.typname
FROM pg_operator JOIN pg_type r ON r.oid = oprright JOIN pg_type o ON o.oid = oprresult LEFT JOIN pg_type l ON l.oid = oprleft
WHERE oprnamespace = 'pg_catalog'::regnamespace AND r.oid IN (SELECT oid FROM ty) AND o.oid IN (SELECT oid FROM ty)
  AND (oprleft = 0 OR l.oid IN (SELECT oid FROM ty))
UNION
SELECT 'cast(' || s.typname || ',' || t.typname || ') ' || t.typname
FROM pg_cast JOIN pg_type s ON s.oid = castsource JOIN pg_type t ON t.oid = casttarget
WHERE s.oid IN (SELECT oid FROM ty) AND t.oid IN (SELECT oid FROM ty)
ORDER BY 1`

// reasons says why functions are left out, by patterns of their signatures. The first that fits
// counts.
var reasons = []struct{ why, pattern string }{
	{"Files of the server: rows are not in files that SQL could name.", `^pg_(ls|read|filenode|tablespace)_`},
	{"Write-ahead log, backup and standbys: Raft has their place, and nobody steers it from SQL.", `^pg_(backup|control|create_restore_point|promote|switch_wal|wal)`},
	{"Logical decoding as text: a change feed has only the binary format of pgoutput.", `^pg_logical_slot_(get|peek)_changes`},
	{"Not implemented: a log position from a number, and the part of a tsquery that an index can search.", `^(pg_lsn|querytree)\(`},
	{
		"Numbers, snapshots and commit times of transactions: a commit has a timestamp, and AS OF SYSTEM TIME reads as of one.",
		`^(currtid|pg_(export_snapshot|get_multixact|last_committed|safe_snapshot|xact_commit))`,
	},
	{
		"The inside of PostgreSQL, for its own tools and tests: addresses of objects, extensions, collations of the system, memory.",
		`^pg_(extension_update_paths|get_catalog_foreign|get_object_address|identify_object_as|import_system|indexam_progress|log_backend)`,
	},
}

// Goal: what PostgreSQL's library has over our types and Fasti lacks is left out
// for a reason, and only shrinks. Method: the signatures of a server, as recorded,
// without those of the table must be the list in testdata/missing.txt, where each
// stands below its reason; -record writes both files anew.
func TestMissingIsKnown(t *testing.T) {
	const library, list = "testdata/library.txt", "testdata/missing.txt"
	if *record != "" {
		conn, err := pgx.Connect(context.Background(), *record)
		require.NoError(t, err)
		defer conn.Close(context.Background())
		rows, err := conn.Query(context.Background(), pgLibrary, typeNames())
		require.NoError(t, err)
		lines, err := pgx.CollectRows(rows, pgx.RowTo[string])
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(library, []byte(strings.Join(lines, "\n")+"\n"), 0o644))
	}
	all, err := os.ReadFile(library)
	require.NoError(t, err, "record it with -record")
	groups := make([]string, len(reasons))
	for line := range strings.Lines(string(all)) {
		if id, _, _ := strings.Cut(line, " "); !has(id) {
			i := slices.IndexFunc(reasons, func(r struct{ why, pattern string }) bool { return regexp.MustCompile(r.pattern).MatchString(line) })
			if i < 0 {
				t.Errorf("neither there nor left out for a reason: %s", line)
				continue
			}
			groups[i] += line
		}
	}
	var missing strings.Builder
	for i, g := range groups {
		require.NotEmpty(t, g, "nothing is left out because of %s", reasons[i].why)
		missing.WriteString("# " + reasons[i].why + "\n" + g)
	}
	if *record != "" {
		require.NoError(t, os.WriteFile(list, []byte(missing.String()), 0o644))
	}
	want, err := os.ReadFile(list)
	require.NoError(t, err)
	require.Equal(t, string(want), missing.String(), "the list changes: record it with -record")
}

// typeNames are pg_type's names of the types that signatures may have.
func typeNames() []string {
	names := []string{"any", "anyelement", "anyarray", "anynonarray", "anyenum", "anycompatible", "anycompatiblearray", "anycompatiblenonarray", "record", "void"}
	for _, ty := range types.All() {
		if !ty.ID.IsPseudo() {
			names = append(names, ty.Udt())
		}
	}
	return names
}

// has reports whether the table has a signature of PostgreSQL's: as it is, over
// oid where that one takes a type that prints one by name, or, of the sequence
// functions, which the binder resolves, over the oid of the sequence.
func has(id string) bool {
	name, args, _ := strings.Cut(strings.TrimSuffix(id, ")"), "(")
	plain := strings.Split(args, ",")
	for i, a := range plain {
		for _, r := range regTypes {
			if a == r {
				plain[i] = "oid"
			}
		}
	}
	oids := name + "(" + strings.Join(plain, ",") + ")"
	for _, try := range []string{id, oids, "fasti_" + oids} {
		if ByID(ID(try)) != nil {
			return true
		}
	}
	return false
}
