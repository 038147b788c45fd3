package routine

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
)

// builtinTriggers has the names of the built-in trigger functions by PostgreSQL's OIDs, which triggers store.
func builtinTriggers() map[schema.ObjectID]string {
	return map[schema.ObjectID]string{3752: "tsvector_update_trigger", 3753: "tsvector_update_trigger_column"}
}

// BuiltinTriggerID returns the ID of the built-in trigger function with a name, or 0.
func BuiltinTriggerID(name []string) schema.ObjectID {
	for id, known := range builtinTriggers() {
		if slices.Equal(name, []string{known}) || slices.Equal(name, []string{"pg_catalog", known}) {
			return id
		}
	}
	return 0
}

// BuiltinTrigger returns the definition of a built-in trigger function, or nil. No catalog stores it.
func BuiltinTrigger(id schema.ObjectID) *schema.Object {
	name := builtinTriggers()[id]
	if name == "" {
		return nil
	}
	config := "TG_ARGV[1]"
	if name == "tsvector_update_trigger_column" {
		config = "fields ->> TG_ARGV[1]"
	}
	return &schema.Object{
		ID: id, Kind: schema.FunctionObject, Namespace: "pg_catalog", Name: name, Owner: schema.BootstrapRole,
		Function: &schema.Function{
			Language: "plpgsql", Result: types.Of(types.Trigger), Volatility: 'v', Settings: []string{"search_path=pg_catalog"},
			Body: "DECLARE fields jsonb := to_jsonb(NEW); config text := " + config + ";" + updateVector,
		},
	}
}

// updateVector stores the lexemes of some columns in another. Its arguments are that column, the
// configuration or its column, and the columns with the text. An UPDATE that changes the vector and
// none of the texts keeps its vector.
const updateVector = `
	previous jsonb := to_jsonb(OLD); document text; is_changed boolean := TG_OP = 'INSERT';
BEGIN
	IF TG_WHEN <> 'BEFORE' OR TG_LEVEL <> 'ROW' OR TG_OP NOT IN ('INSERT', 'UPDATE') OR TG_NARGS < 3 THEN
		RAISE 'tsvector_update_trigger must be fired BEFORE INSERT OR UPDATE for each row, with the arguments tsvector_field, ts_config, text_field1, ...'
			USING ERRCODE = 'trigger_protocol_violated';
	END IF;
	FOR i IN 0 .. TG_NARGS - 1 LOOP
		IF i <> 1 AND NOT fields ? TG_ARGV[i] THEN
			RAISE 'column "%" does not exist', TG_ARGV[i] USING ERRCODE = 'undefined_column';
		ELSIF i > 1 THEN
			document := concat_ws(' ', document, fields ->> TG_ARGV[i]);
			is_changed := is_changed OR fields -> TG_ARGV[i] <> previous -> TG_ARGV[i];
		END IF;
	END LOOP;
	IF config IS NULL THEN
		RAISE 'configuration column "%" must exist and not be null', TG_ARGV[1] USING ERRCODE = 'null_value_not_allowed';
	ELSIF NOT is_changed AND fields -> TG_ARGV[0] <> previous -> TG_ARGV[0] THEN
		RETURN NEW;
	END IF;
	RETURN jsonb_populate_record(NEW, jsonb_build_object(TG_ARGV[0], to_tsvector(config::regconfig, document)::text));
END`
