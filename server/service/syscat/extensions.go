package syscat

import (
	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
)

// extension is a row of pg_extension. Its OID is one of a built-in object, so pg_dump leaves it out.
type extension struct {
	oid                    uint32
	name, version, comment string
}

// extensions returns the installed extensions, which are also all that are available. Fasti names
// itself as one, so that its own namespaces and views do not pass for the user's. Clients such as
// Grafana look for timescaledb before they use time_bucket. Its version is the one whose SQL Fasti follows.
func extensions() []extension {
	return []extension{
		{oidExtension, "fasti", "1.0", "functions over time, and the tables of the cluster"},
		{oidTimescale, "timescaledb", "2.28.0", "Fasti's own implementation of TimescaleDB's functions and views"},
		{oidStatements, StatementsExtension, "1.12", "execution statistics of SQL statements"},
	}
}

func (r *Reader) extensionRows(e *emitter) error {
	for _, x := range extensions() {
		e.add(x.oid, x.name, uint32(schema.BootstrapRole), uint32(schema.CatalogNamespace), false, x.version, nil, nil)
	}
	if r.hasProcedureJobs() {
		e.add(derived(oidDumpedJobs, partLabel, 0), DumpedJobs, uint32(schema.BootstrapRole), uint32(schema.CatalogNamespace), false, "1.0", []int{oidDumpedJobs}, []string{""})
	}
	var frozen []int
	for _, t := range r.frozenTables() {
		frozen = append(frozen, int(t.ID))
	}
	if len(frozen) > 0 {
		e.add(oidRollupExtension, RollupExtension, uint32(schema.BootstrapRole), uint32(schema.CatalogNamespace), false, "1.0", frozen, make([]string, len(frozen)))
	}
	return nil
}

func (r *Reader) availableExtensionRows(e *emitter) error {
	for _, x := range extensions() {
		e.add(x.name, x.version, x.version, x.comment)
	}
	return nil
}

func (r *Reader) extensionVersionRows(e *emitter) error {
	for _, x := range extensions() {
		e.add(x.name, x.version, true, false, true, false, x.comment)
	}
	return nil
}

func extensionSources() map[string]source {
	return map[string]source{
		"pg_available_extensions":         {rows: (*Reader).availableExtensionRows},
		"pg_available_extension_versions": {columns: "name version installed superuser trusted relocatable comment", rows: (*Reader).extensionVersionRows},
	}
}

// availableExtensions returns the code of pg_available_extensions(), or with versions that of
// pg_available_extension_versions().
func availableExtensions(versions bool) func(*op.Context, []vector.Datum, func([]vector.Datum) error) error {
	return func(_ *op.Context, _ []vector.Datum, add func([]vector.Datum) error) error {
		for _, x := range extensions() {
			row := []vector.Datum{text(x.name), text(x.version)}
			if versions {
				row = append(row, vector.BoolDatum(false), vector.BoolDatum(true), vector.BoolDatum(false), vector.NullDatum, vector.NullDatum)
			}
			if err := add(append(row, text(x.comment))); err != nil {
				return err
			}
		}
		return nil
	}
}
