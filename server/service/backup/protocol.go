package backup

import (
	"encoding/json"

	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
)

// Relation is the name in pg_catalog that marks a COPY as a step of this protocol.
const Relation = "fasti_backup"

// MaxDefinitionBytes limits the JSON that StepPlan reads. It allows for all that etcd can store.
const MaxDefinitionBytes int64 = 3 << 30

// MaxLineBytes limits the text of a row, which can be many times longer than the stored row.
const MaxLineBytes = 1 << 30

// Step names what a Request asks for.
type Step string

// The steps of a backup come first, then those of a restore.
const (
	// StepSnapshot takes the transaction's snapshot and returns a Summary.
	StepSnapshot Step = "snapshot"
	// StepSlices returns the Listing of a table.
	StepSlices Step = "slices"
	// StepRead returns the rows of a table in a Range.
	StepRead Step = "read"
	// StepRelease gives up a table that the client has read, if Summary.Locked or HoldsTables is set.
	StepRelease Step = "release"

	// StepPlan reads a Definition, and checks that it can be restored. It changes nothing.
	StepPlan Step = "plan"
	// StepDescribe returns a Planned.
	StepDescribe Step = "describe"
	// StepDefine adds the next part of the plan to the transaction, and returns a Defined.
	StepDefine Step = "define"
	// StepLoad reads the rows of one table of that part.
	StepLoad Step = "load"
)

// Request is the argument of one step.
type Request struct {
	Step Step `json:"step"`
	// Table is the ID that the table has in the backup.
	Table schema.TableID `json:"table,omitzero"`
	Range Range          `json:"range,omitzero"`
	// Lock asks StepSnapshot to keep DDL from removing the rows of each table until StepRelease.
	Lock bool `json:"lock,omitzero"`
	// Imported lets StepSnapshot follow SET TRANSACTION SNAPSHOT. The catalog may then be newer than the
	// snapshot, so the client must compare it with the exporter's.
	Imported bool `json:"imported,omitzero"`
	// ByKey lets StepSlices divide a large regular table. Earlier clients would drop the bounds of the keys.
	ByKey bool `json:"by_key,omitzero"`
	// Jobs is how many transactions write the rows of StepLoad concurrently. Earlier releases use one.
	Jobs int `json:"jobs,omitzero"`
}

// Range selects the slices in [Start, End), in the µs by which slices count. With Untimed it selects
// the rows without a time instead, which in a regular table are all rows.
type Range struct {
	Start   int64 `json:"start,omitzero"`
	End     int64 `json:"end,omitzero"`
	Untimed bool  `json:"untimed,omitzero"`
	// The first column of a regular table's row key is in [KeyFrom, KeyTo). Each is a value in the encoding
	// of package keys, in hexadecimal, or "" for no bound.
	KeyFrom string `json:"key_from,omitzero"`
	KeyTo   string `json:"key_to,omitzero"`
}

// Summary describes the snapshot of a backup.
type Summary struct {
	Cluster   string           `json:"cluster"`
	Timestamp schema.Timestamp `json:"timestamp"`
	// Catalog is an encoded Catalog, which the client stores without reading it.
	Catalog json.RawMessage `json:"catalog"`
	// Tables are in the order in which the client should read them.
	Tables []TableName `json:"tables"`
	// Locked confirms Request.Lock, which earlier releases ignore.
	Locked bool `json:"locked,omitzero"`
	// HoldsTables says that StepRelease lets garbage collection and packing go on in a table.
	HoldsTables bool `json:"holds_tables,omitzero"`
}

// TableName identifies a table of a backup. The table with the rows of a continuous aggregate has
// the name of its view.
type TableName struct {
	ID       schema.TableID `json:"id"`
	Database string         `json:"database"`
	Schema   string         `json:"schema"`
	Name     string         `json:"name"`
	// Parent is the table of which this is a partition, or 0.
	Parent schema.TableID `json:"parent,omitzero"`
}

// Listing describes where a table has rows.
type Listing struct {
	// Signature changes with everything but the rows that affects the result of StepRead.
	Signature string `json:"signature"`
	// Rows is the number of rows in the snapshot. It is -1 if the rows of unchanged slices may
	// differ from that, as in a table whose rows expire.
	Rows int64 `json:"rows"`
	// Slices are in order of time. Untimed ones come last.
	Slices []Slice `json:"slices"`
}

// Slice describes the shards of one time range.
type Slice struct {
	Range
	// Version is the same in two snapshots only if the rows are. It is "" if the slice has been
	// written since the snapshot, because its last commit before the snapshot is then unknown.
	Version string `json:"version"`
	// Bytes estimates the size of the rows.
	Bytes int64 `json:"bytes"`
}

// Catalog is everything in a backup but the rows. It is stored in backups, so its encoding may only
// gain fields.
type Catalog struct {
	// Level is the level of the cluster. An earlier release would ignore fields of a later level.
	Level uint32 `json:"level"`
	// Descriptors is the record of a schema.Change that creates all tables and objects.
	Descriptors []byte          `json:"descriptors"`
	Sequences   []SequenceState `json:"sequences"`
	Frozen      []FrozenRange   `json:"frozen"`
	// Created has the creation times of the slices of hypertables.
	Created map[schema.TableID]cluster.CreationTimes `json:"created,omitzero"`
}

// SequenceState holds the arguments of setval for a sequence.
type SequenceState struct {
	ID     schema.ObjectID `json:"id"`
	Last   int64           `json:"last"`
	Called bool            `json:"called"`
}

// FrozenRange is a rollup.FrozenRange.
type FrozenRange struct {
	Rollup schema.ObjectID `json:"rollup"`
	From   int64           `json:"from"`
	To     int64           `json:"to"`
}

// Definition says what to restore.
type Definition struct {
	Catalog json.RawMessage `json:"catalog"`
	// Table is the only table to restore, or 0 for everything.
	Table schema.TableID `json:"table,omitzero"`
	// Database is the only database to restore, unless it is "" or Table is set.
	Database string `json:"database,omitzero"`
	// AsSchema and AsName replace the schema and the name of that table or database, unless they are "".
	AsSchema  string `json:"as_schema,omitzero"`
	AsName    string `json:"as_name,omitzero"`
	Overwrite bool   `json:"overwrite,omitzero"`
	// Oldest has, for each time-partitioned table with rows, the Start of its oldest Range.
	Oldest map[schema.TableID]int64 `json:"oldest,omitzero"`
}

// Planned is the result of StepDescribe.
type Planned struct {
	// Replaced is Restore.Replaced.
	Replaced []string `json:"replaced"`
}

// Defined is the result of StepDefine.
type Defined struct {
	// Tables are those that the client has to load, by their IDs in the backup.
	Tables []schema.TableID `json:"tables"`
	// More says that another part follows after the commit.
	More bool `json:"more"`
	// Notes tell the user what the restore leaves out.
	Notes []string `json:"notes"`
}
