package maintenance

import (
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// ownExtension is the extension that stands for Fasti's own functions and views.
const ownExtension = "fasti"

// builtIn are extensions of PostgreSQL with which schema files begin, and what Fasti has of
// them from the start.
var builtIn = map[string]string{
	syscat.RollupExtension:     "A dump names it to carry the rows of continuous aggregates.",
	syscat.DumpedJobs:          "A dump names it to carry the jobs of add_job.",
	syscat.StatementsExtension: "The view pg_stat_statements is built into Fasti.",

	"pgcrypto":    "Its functions digest(), hmac(), gen_random_bytes() and gen_random_uuid() are built into Fasti.",
	"btree_gin":   onlyClasses,
	"btree_gist":  onlyClasses,
	"citext":      "The type citext is built into Fasti.",
	"pg_trgm":     "Its functions and operators are built into Fasti. Indexes with its operator classes are accepted, but not built.",
	"plpgsql":     "PL/pgSQL is built into Fasti.",
	"timescaledb": "Hypertables, time_bucket() and most of its other functions are built into Fasti.",
	"uuid-ossp":   "Its functions are built into Fasti.",

	"timescaledb_toolkit": "Of its aggregates, counter_agg(), time_weight(), stats_agg(), percentile_agg(), candlestick_agg(), state_agg(), heartbeat_agg(), hyperloglog() and lttb() are built into Fasti, with their accessors.",
}

const onlyClasses = "Indexes may use its operator classes, but are not built then. Its functions and operators do not exist."

// Extension runs the statements about extensions: there is nothing to load, but files that ask for what
// is there can go on.
func Extension(r Session, st *ast.Extension) (tag string, err error) {
	note := func(code, message, detail string) {
		r.Notice(&sqlerr.Error{Severity: "NOTICE", Code: code, Message: message, Detail: detail})
	}
	name := st.Names[0]
	if st.Update || st.Comment != nil {
		if builtIn[name] == "" && name != ownExtension {
			return "", sqlerr.New(sqlerr.UndefinedObject, "extension \"%s\" does not exist", name)
		}
		if tag = "COMMENT"; st.Update {
			tag = "ALTER EXTENSION"
		}
		note(sqlerr.SuccessfulCompletion, tag+" has no effect: extension \""+name+"\" is built in", "")
		return tag, nil
	}
	if !st.Drop {
		detail, ok := builtIn[name]
		_, there := r.Tx.View().Namespace(st.Schema)
		switch {
		case name != ownExtension && !ok:
			return "", sqlerr.New(sqlerr.FeatureNotSupported, "extension \"%s\" is not available", name)
		case name != ownExtension && st.Schema != "" && !there:
			return "", sqlerr.New(sqlerr.InvalidSchemaName, "schema \"%s\" does not exist", st.Schema)
		case ok:
			note(sqlerr.SuccessfulCompletion, "extension \""+name+"\" has no effect", detail)
		case !st.Lenient:
			return "", sqlerr.New(sqlerr.DuplicateObject, "extension \"%s\" already exists", name)
		default:
			note(sqlerr.DuplicateObject, "extension \""+name+"\" already exists, skipping", "")
		}
		return "CREATE EXTENSION", nil
	}
	for _, name := range st.Names {
		isInstalled := name == "timescaledb" || name == syscat.StatementsExtension
		switch {
		case isInstalled && st.Lenient, !isInstalled && !st.Lenient && builtIn[name] != "": // scripts that start afresh begin with this
			note(sqlerr.SuccessfulCompletion, "extension \""+name+"\" is built in, skipping", "")
			continue
		case name == ownExtension || isInstalled:
			return "", sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot drop extension %s because it is required by the database system", name)
		case !st.Lenient:
			return "", sqlerr.New(sqlerr.UndefinedObject, "extension \"%s\" does not exist", name)
		}
		note(sqlerr.SuccessfulCompletion, "extension \""+name+"\" does not exist, skipping", "")
	}
	return "DROP EXTENSION", nil
}
