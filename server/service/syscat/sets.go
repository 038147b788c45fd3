package syscat

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/function"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Set is op.System's: the code of a signature of function.CatalogSets.
func (r *Reader) Set(id function.ID) func(*op.Context, []vector.Datum, func([]vector.Datum) error) error {
	sig := function.ByID(id)
	if sig == nil {
		return nil
	}
	switch sig.Name {
	case "pg_timezone_names", "pg_timezone_abbrevs", "pg_config":
		return r.viewSet(sig.Name)
	case "pg_show_all_settings":
		return r.viewSet("pg_settings")
	case "pg_get_publication_tables":
		return r.tablesOfPublications(sig.Spread)
	case "pg_control_system":
		return r.controlSystem
	case "pg_control_checkpoint":
		return r.controlCheckpoint
	case "pg_control_recovery": // as on a PostgreSQL that is no standby
		return func(_ *op.Context, _ []vector.Datum, add func([]vector.Datum) error) error {
			start := value.LSNDatum(uint64(0))
			return add([]vector.Datum{start, vector.IntDatum(0), start, start, vector.BoolDatum(false)})
		}
	case "pg_ls_waldir":
		return r.logsOfGroups
	case "pg_ls_archive_statusdir", "pg_stat_get_progress_info":
		return func(*op.Context, []vector.Datum, func([]vector.Datum) error) error { return nil }
	case "pg_input_error_info":
		return r.inputErrorInfo
	case "aclexplode":
		return r.explodeACL
	case "pg_get_keywords":
		return keywords
	case "ts_token_type":
		return tokenTypes
	case "pg_options_to_table":
		return options
	case "fasti_sequence":
		return func(q *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
			last, called, err := q.Session.Sequences.State(q.Go, uint32(args[0].I))
			if err != nil {
				return err
			}
			return add([]vector.Datum{vector.IntDatum(last), vector.IntDatum(0), vector.BoolDatum(called)})
		}
	case "pg_get_sequence_data":
		return r.sequenceData
	case "pg_sequence_parameters":
		return func(_ *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
			rows := r.find("pg_sequence", "seqrelid", uint32(args[0].I))
			if len(rows) == 0 {
				return sqlerr.New(sqlerr.UndefinedTable, "could not open relation with OID %d", uint32(args[0].I))
			}
			w := rows[0]
			return add([]vector.Datum{
				w.value("seqstart"), w.value("seqmin"), w.value("seqmax"), w.value("seqincrement"), w.value("seqcycle"), w.value("seqcache"), w.value("seqtypid"),
			})
		}
	case "chunks_detailed_size", "chunk_compression_stats", "chunk_columnstore_stats", "hypertable_compression_stats", "hypertable_columnstore_stats":
		return r.chunkFigures(sig.Name)
	case "hypertable_detailed_size", "hypertable_approximate_detailed_size":
		return func(q *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
			r := r.with(q)
			t := r.slicedTable(uint32(args[0].I))
			if t == nil {
				return nil
			}
			size, err := r.tableFootprint(t, true)
			if err != nil {
				return err
			}
			row := appendFootprint(nil, size)
			if sig.Name == "hypertable_detailed_size" {
				row = append(row, vector.NullDatum) // node_name
			}
			return add(row)
		}
	case "_pg_expandarray":
		array := types.Of(sig.Args[0])
		return func(_ *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
			return expandArray(array, args[0], add)
		}
	case "pg_identify_object":
		return func(q *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
			return add(r.with(q).identify(uint32(args[0].I), uint32(args[1].I), int(args[2].I)))
		}
	case "pg_available_extensions", "pg_available_extension_versions":
		return availableExtensions(sig.Name == "pg_available_extension_versions")
	case "pg_partition_ancestors":
		return r.partitionAncestors
	case "pg_partition_tree":
		return r.partitionTree
	}
	return nil
}

// logsOfGroups is pg_ls_waldir. Monitoring tools add its sizes up, so it lists what stands for the WAL here: the log of each Raft group.
func (r *Reader) logsOfGroups(q *op.Context, _ []vector.Datum, add func([]vector.Datum) error) error {
	for _, info := range r.monitor.Groups(q.Go) {
		if err := add([]vector.Datum{text(fmt.Sprintf("%024X", uint64(info.ID))), number(info.LogBytes), vector.NullDatum}); err != nil {
			return err
		}
	}
	return nil
}

// sequenceData is pg_get_sequence_data. As in PostgreSQL, its row is NULL for anything that the role cannot read as a sequence.
func (r *Reader) sequenceData(q *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
	o := r.view.ObjectByID(schema.ObjectID(args[0].I))
	if o == nil || o.Sequence == nil || !r.with(q).allowed(&privilege.Access{Relation: o.ID, Need: schema.Select}) {
		return add([]vector.Datum{vector.NullDatum, vector.NullDatum})
	}
	last, called, err := q.Session.Sequences.State(q.Go, uint32(o.ID))
	if err != nil {
		return err
	}
	return add([]vector.Datum{vector.IntDatum(last), vector.BoolDatum(called)})
}

// viewSet gives the rows of the view that shows a function's result.
func (r *Reader) viewSet(view string) func(*op.Context, []vector.Datum, func([]vector.Datum) error) error {
	return func(q *op.Context, _ []vector.Datum, add func([]vector.Datum) error) error {
		s, err := r.with(q).of(r.relations[name{pgCatalog, view}])
		if err != nil {
			return err
		}
		row := make([]vector.Datum, len(s.columns))
		for i := range s.rows {
			for c, v := range s.columns {
				row[c] = vector.At(v, i)
			}
			if err := add(row); err != nil {
				return err
			}
		}
		return nil
	}
}

// options is pg_options_to_table: "name=value" elements cut in two.
func options(_ *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
	list := value.Append(nil, types.Of(types.Text).Array(), args[0], value.Default())
	for _, option := range elements(string(list)) {
		name, text, ok := strings.Cut(option, "=")
		row := []vector.Datum{vector.StringDatum(name), vector.NullDatum}
		if ok {
			row[1] = vector.StringDatum(text)
		}
		if err := add(row); err != nil {
			return err
		}
	}
	return nil
}

// expandArray is information_schema._pg_expandarray: elements with their numbers
// from 1, whatever the array's lower bound.
func expandArray(t types.Type, array vector.Datum, add func([]vector.Datum) error) error {
	for i, text := range elements(string(value.Append(nil, t, array, value.Default()))) {
		x, err := value.Parse(t.Elem(), text, value.Default())
		if err != nil {
			return err
		}
		if err := add([]vector.Datum{x, vector.IntDatum(int64(i) + 1)}); err != nil {
			return err
		}
	}
	return nil
}

// tokenTypes is ts_token_type, which lists the tokens of a text search parser. There is one.
func tokenTypes(_ *op.Context, args []vector.Datum, add func([]vector.Datum) error) error {
	if oid := uint32(args[0].I); oid != oidDefaultParser {
		return sqlerr.New(sqlerr.InternalError, "cache lookup failed for text search parser %d", oid)
	}
	for _, f := range member("ts_token_type") {
		id, err := strconv.Atoi(*f[0])
		if err != nil {
			return err
		}
		if err := add([]vector.Datum{vector.IntDatum(int64(id)), vector.StringDatum(*f[1]), vector.StringDatum(*f[2])}); err != nil {
			return err
		}
	}
	return nil
}

func keywords(_ *op.Context, _ []vector.Datum, add func([]vector.Datum) error) error {
	for _, f := range member("pg_get_keywords") {
		row := []vector.Datum{
			vector.StringDatum(*f[0]), vector.StringDatum(*f[1]), vector.BoolDatum(*f[2] == "t"), vector.StringDatum(*f[3]), vector.StringDatum(*f[4]),
		}
		if err := add(row); err != nil {
			return err
		}
	}
	return nil
}

// controlSystem is pg_control_system. The identifier is the same on all nodes of a cluster, and the
// versions are those of PostgreSQL 15.
func (r *Reader) controlSystem(_ *op.Context, _ []vector.Datum, add func([]vector.Datum) error) error {
	const controlVersion, catalogVersion = 1300, 202209061
	return add([]vector.Datum{number(controlVersion), number(catalogVersion), number(r.SystemID()), timestamp(r.started)})
}

// controlCheckpoint is pg_control_checkpoint, from which consumers of feeds read the timeline. Every commit is
// durable, so the checkpoint is the present. The counters of PostgreSQL's transactions and OIDs are 0.
func (r *Reader) controlCheckpoint(q *op.Context, _ []vector.Datum, add func([]vector.Datum) error) error {
	const counters = 10
	now, _, err := r.oracle.Now(q.Go, 1)
	if err != nil {
		return err
	}
	position, timeline := value.LSNDatum(now), vector.IntDatum(1)
	row := []vector.Datum{position, position, vector.StringDatum(walFileName(uint64(now))), timeline, timeline, vector.BoolDatum(true), vector.StringDatum("0:0")}
	row = append(row, slices.Repeat([]vector.Datum{vector.IntDatum(0)}, counters)...)
	return add(append(row, timestamp(q.Clock)))
}

// SystemID identifies the cluster to clients.
func (t *Tables) SystemID() int64 {
	h := fnv.New64a()
	h.Write([]byte(t.cluster.ID()))
	return int64(h.Sum64() >> 1)
}
