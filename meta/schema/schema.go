package schema

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/dejaq/fasti/meta/types"
)

// The ids that the whole system speaks of. Each is unique for ever inside one
// cluster and never reused.
type (
	TableID uint32
	GroupID uint32
	NodeID  uint16
	// ColumnID identifies a column of one table for ever; stored rows are in
	// order of the column ids, so that ALTER TABLE need not rewrite them.
	ColumnID uint16
)

// SystemGroup is the group that holds timestamps and no shards.
const SystemGroup GroupID = 0

// NullPartition is the partition of the one shard that holds the rows of a
// sliced table whose time is NULL. Its Start is 0.
const NullPartition uint16 = math.MaxUint16

// IndexPartition is the first of the partitions, up to NullPartition, that hold
// no rows but the homes of primary keys which do not say where their row is.
const IndexPartition uint16 = 0xff00

// ShardID names a shard. The table's rows of one time range, one partition and
// one sequence number.
type ShardID struct {
	Table TableID // Table.Storage
	// Start is the first instant of the range in µs since 2000-01-01 UTC
	// (PostgreSQL's epoch), for a keyed table 0. -infinity and infinity have
	// ranges of their own, which start at math.MinInt64 and math.MaxInt64.
	Start     int64
	Partition uint16
	Sequence  uint16
	// Tier says how many slices the range has. Encodings store it in PackedPartition.
	Tier Tier
}

// Compare orders shards as their keys are ordered: table, time, partition,
// sequence.
func (s ShardID) Compare(o ShardID) int {
	switch {
	case s.Table != o.Table:
		return cmp.Compare(s.Table, o.Table)
	case s.Start != o.Start:
		return cmp.Compare(s.Start, o.Start)
	case s.Partition != o.Partition || s.Tier != o.Tier:
		return cmp.Compare(s.PackedPartition(), o.PackedPartition())
	}
	return cmp.Compare(s.Sequence, o.Sequence)
}

// Index reports whether the shard holds homes of keys instead of rows.
func (s ShardID) Index() bool { return s.Partition >= IndexPartition && s.Partition != NullPartition }

// Column is one column of a table.
type Column struct {
	ID      ColumnID
	Name    string
	Type    types.Type
	NotNull bool
	// NotNullName is the name that the NOT NULL constraint was given, or "".
	NotNullName string
	// Collation is the name of an explicit collation, "" for the type's default. It only shows in
	// the system catalogs, because every supported collation sorts by bytes.
	Collation string
	// Default is the SQL text of the default expression, "" for none. Of a
	// generated column (Generated) it is the expression over the other columns.
	Default   string
	Generated bool
	Identity  Identity
	// Sequence gives the default of a serial or identity column; 0: none.
	Sequence ObjectID
	// Depends lists what the default names.
	Depends []Dependency
	// Missing is the value of rows that were stored before the column was added,
	// as kv/storage/mvcc stores it; nil for NULL.
	Missing []byte
	Comment string
	ACL     []Grant
	// Role belongs to the table's Mapping. SentAs is the name of the tag or field if it differs from the
	// column's in case; see Table.SentName.
	Role   ColumnRole
	SentAs string
	// Conversions lists what DDL has done to the values since the table got an archive, oldest first.
	Conversions []Conversion
	// ArchiveKey identifies the column in archived files. Unlike the ID, it survives a dump, and two copies of a table
	// never give the same one to the columns that they add.
	ArchiveKey string
}

// Conversion is a change of a column's values, which archived files have missed. The zero value is one that cannot be
// repeated. Dumps and archived files have it as JSON.
type Conversion struct {
	// Zone is the time zone of a cast between date, timestamp and timestamptz.
	Zone string `json:"zone,omitempty"`
	// From and To are the labels of ALTER TYPE … RENAME VALUE, which always differ.
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
	// IsCast marks a cast that is repeated by reading the text of a value as the new type. One that IsExact keeps that text.
	IsCast  bool `json:"cast,omitempty"`
	IsExact bool `json:"exact,omitempty"`
	// AddedAs is the type with which ADD COLUMN gave all rows one value, and Value is the text of that value. Only a
	// column's first conversion can have them.
	AddedAs string `json:"added_as,omitempty"`
	Value   string `json:"value,omitempty"`
}

// FirstArchiveKey returns the ArchiveKey of a column that had none when its table began to write files of that origin.
func FirstArchiveKey(origin string, id ColumnID) string { return fmt.Sprint(origin, "/", id) }

// Identity says whether and how a column is an identity column.
type Identity uint8

// An identity column is GENERATED ALWAYS or BY DEFAULT.
const (
	NoIdentity Identity = iota
	IdentityAlways
	IdentityByDefault
)

// Check is a CHECK constraint.
type Check struct {
	Name string
	Text string // SQL of the condition, normalized
	// Columns are the ids of the columns that the condition names.
	Columns []ColumnID
	// NotValid says that rows stored before it have not been checked.
	NotValid bool
	// IsNotNull marks a NOT NULL that is NotValid. Its validation replaces it with the column's NotNull.
	IsNotNull bool
	Comment   string
	// Depends lists the user-defined functions that the condition calls.
	Depends []Dependency
}

// TimeChoice says who has chosen the time column of a table.
type TimeChoice uint8

// Regular tables, and the tables of earlier releases, have TimeUnrecorded.
const (
	TimeUnrecorded TimeChoice = iota
	TimeGuessed
	TimeDeclared
	// TimeAndWidthGuessed is TimeGuessed for a table whose width Fasti has taken from its range as a partition.
	TimeAndWidthGuessed
)

// Table is the descriptor of a table: immutable, shared by all who hold a
// catalog view.
type Table struct {
	ID        TableID
	Database  ObjectID // 0 for FirstDatabase
	Namespace string   // "public"
	Name      string
	// Version grows with every change of the descriptor.
	Version uint32
	Columns []Column
	// Key lists the ordinals of the row key's columns, in key order. It is empty if the rows have
	// generated IDs. The row key is the primary key unless Declared is set; see rowkey.go.
	Key      []int
	Declared *DeclaredLayout
	// KeyName is the name of the primary key.
	KeyName string
	// Time is the ordinal of the time column, -1 for a keyed table.
	Time int
	// TimeChoice says who has chosen the time column.
	TimeChoice TimeChoice
	// TimeUnit converts an integer time column: µs per unit, or for "ns" -1000
	// (units per µs). 0 when the column has a date or timestamp type.
	TimeUnit int64
	// UnitUnknown says that nobody has named the unit of an integer time column. TimeUnit is 1
	// then, which is good for slicing but says nothing about the age of a row.
	UnitUnknown bool
	// Origin is the start of one slice, and Width the length of a slice, both
	// in µs (Origin since 2000-01-01 UTC).
	Origin, Width int64
	// FixedOrigin says that Origin was chosen, by the option origin or by making the table a
	// hypertable. Otherwise it is the instant of the table's creation.
	FixedOrigin bool
	// MaxRows is the row cap of a shard; 0 means none.
	MaxRows int64
	// Partitions ≥ 1; PartitionBy lists the ordinals that are hashed. Without any, a keyed
	// table hashes its key, and all its partitions lie in one group.
	Partitions  int
	PartitionBy []int
	// PartitionStripe is the option partition_stripe, or 0. Stripe says whether it applies.
	PartitionStripe int64
	// StripesNarrow lets the option apply to an int or a smallint. Earlier releases kept PartitionStripe when
	// ALTER TABLE gave the column such a type, and hashed its values from then on.
	StripesNarrow bool
	// OrderBy lists the ordinals by which the rows of a table without a primary key are sorted
	// where many lie together. In tables of earlier versions, OrderedKeys, they lead the row
	// key too.
	OrderBy     []int
	OrderedKeys bool
	OrderSource OrderSource
	// OrderWithin is how many of the columns before the last of OrderBy come from TimescaleDB's orderby
	// and not from its segmentby. It does not affect how rows are stored, so it needs no cluster level.
	OrderWithin uint16
	Replicas    int
	// Retention in µs, 0 for ever.
	Retention int64
	// RetentionMonths says how many calendar months the retention was given with. Retention includes
	// a NominalMonth for each; see RetainedFrom.
	RetentionMonths int32
	// Zone is the option time_zone: the name of the zone in which the table's dates and timestamps
	// without time zone are compared with the clock. It is "" if nobody knows that; see zone.go.
	Zone string
	// Archive is the place that must have the rows of a slice before the slice is dropped, or "". It only
	// holds slices back. The permission to write there is stored outside the catalog, so no copy gets it.
	Archive string
	// ArchiveFolders has the paths of all folders that the table has claimed, so that a restored table finds them
	// again. Like Archive, they give no permission.
	ArchiveFolders []string
	// Policies are the stored settings of the table's background jobs, ordered by kind.
	Policies []Policy
	// Indexes are the secondary indexes in the order of their creation, those of
	// UNIQUE constraints among them.
	Indexes []Index
	// Owner is a role; 0 stands for BootstrapRole.
	Owner      ObjectID
	ACL        []Grant
	Comment    string
	KeyComment string // of the primary key's constraint
	// KeyIndexComment is the comment on the primary key's index.
	KeyIndexComment string
	Checks          []Check
	// ForeignKeys are those of this table, Referrers the tables with one that refers to it.
	ForeignKeys []ForeignKey
	Referrers   []TableID
	// Triggers are ordered by name, which is the order in which they fire.
	Triggers []Trigger
	// RowSecurity has the policies of CREATE POLICY, which are unrelated to Policies.
	RowSecurity RowSecurity
	// Dropped are columns that stored rows still have: their ID, Type and Missing.
	Dropped []Column
	// LastColumn is the highest column id ever given, when that is not the one of
	// a column that is there.
	LastColumn ColumnID
	// Depends lists what the table needs beyond what its columns name.
	Depends []Dependency
	// Materialized is set if the table holds the rows of a materialized view.
	Materialized *Materialized
	// Partitioning is set if the rows are stored in declarative partitions, and PartitionOf if the
	// table is such a partition.
	Partitioning *Partitioning
	PartitionOf  *PartitionBound
	// Temporary is the session that a temporary table belongs to, 0 for none.
	Temporary uint64
	// StorageID is what Storage returns since the rows have been written anew; 0: ID.
	StorageID TableID
	// Since is the commit timestamp from which on that storage is complete: who reads at
	// an older one does not find the rows. For a partitioned table, it is the timestamp from which on
	// its present partitions hold exactly its rows. A new table has one only if it was FilledEarly.
	Since Timestamp
	// Former describes the storage that had the rows before Since, if a rewrite has changed none of them.
	// That storage is removed once no snapshot needs it. The value never changes; see former.go.
	Former *Table
	// Changed is the commit timestamp from which on the table has its present name and
	// columns.
	Changed Timestamp
	// History in µs is how long versions of rows are kept that others have superseded, for
	// reads in the past; 0: until nobody reads them.
	History int64
	// MergeAfter is the option merge_after in µs, NeverMerge, or 0 for the default. MergeAge applies it.
	MergeAfter int64
	// MaxSize is the sum of the shards' bytes from which the table takes no new rows, or 0.
	MaxSize int64
	Mapping Mapping
	Feed    Feed
	// Kept is set if the table only keeps the rows that DDL has taken from another; see kept.go.
	Kept *Kept
}

// KeyOrder returns the ordinals that lead the row key: none in a table whose rows have ids alone.
func (t *Table) KeyOrder() []int {
	switch {
	case len(t.Key) > 0:
		return t.Key
	case t.OrderedKeys:
		return t.OrderBy
	}
	return nil
}

// Storage returns the id by which shards, segments and locks know the table: its own,
// until its rows are written anew.
func (t *Table) Storage() TableID {
	if t.StorageID != 0 {
		return t.StorageID
	}
	return t.ID
}

// NextColumn returns the id of a column that is added.
func (t *Table) NextColumn() ColumnID {
	last := t.LastColumn
	for i := range t.Columns {
		last = max(last, t.Columns[i].ID)
	}
	for i := range t.Dropped {
		last = max(last, t.Dropped[i].ID)
	}
	return last + 1
}

// ColumnByID returns the ordinal of the column with the id, -1 if there is none.
func (t *Table) ColumnByID(id ColumnID) int {
	for i := range t.Columns {
		if t.Columns[i].ID == id {
			return i
		}
	}
	return -1
}

// UnvalidatedNotNull returns the NOT NULL of a column if that is NOT VALID, and otherwise nil.
func (t *Table) UnvalidatedNotNull(id ColumnID) *Check {
	for i := range t.Checks {
		if k := &t.Checks[i]; k.IsNotNull && slices.Contains(k.Columns, id) {
			return k
		}
	}
	return nil
}

// Sliced reports whether the table is cut by time.
func (t *Table) Sliced() bool { return t.Time >= 0 }

// Column returns the ordinal of the named column, -1 if there is none.
func (t *Table) Column(name string) int {
	for i := range t.Columns {
		if t.Columns[i].Name == name {
			return i
		}
	}
	return -1
}

// SliceStart returns the start of the slice that holds µs (since 2000-01-01
// UTC): origin + k·width for whole k, negative too. The infinities are slices
// of their own; what would overflow is clamped to one µs inside them.
func (t *Table) SliceStart(us int64) int64 {
	if us == math.MinInt64 || us == math.MaxInt64 {
		return us
	}
	// The distance may not fit int64, its remainder always does.
	r := (us%t.Width - t.Origin%t.Width) % t.Width
	if r < 0 {
		r += t.Width
	}
	if us < math.MinInt64+1+r {
		return math.MinInt64 + 1
	}
	return us - r
}

// SliceEnd returns the exclusive end of the slice that begins at start;
// math.MaxInt64 stands for the last slice and for the infinities.
func (t *Table) SliceEnd(start int64) int64 {
	switch {
	case start == math.MinInt64:
		return math.MinInt64 + 1
	case start >= math.MaxInt64-t.Width:
		return math.MaxInt64
	case start == math.MinInt64+1:
		return t.SliceStart(start + t.Width) // a clamped, shorter slice
	}
	return start + t.Width
}

// ShardState is where a shard stands in its life.
type ShardState uint8

// A shard is created as pre, becomes open when its group knows it, full when it
// has reached the table's row cap, dropping when the table's rows are going away, and
// expired when its own are, because of the table's retention.
const (
	ShardPre ShardState = iota
	ShardOpen
	ShardFull
	ShardDropping
	ShardExpired
)

// Live reports whether the shard has rows that count.
func (s ShardState) Live() bool { return s < ShardDropping }

func (s ShardState) String() string {
	return [...]string{"pre", "open", "full", "dropping", "expired"}[s]
}

// Shard is the descriptor of a shard in the metadata store. Live counts come
// from the group's leader.
type Shard struct {
	ID    ShardID
	End   int64 // exclusive end of the range in µs; 0 for keyed and NULL shards
	Group GroupID
	State ShardState
}

// Timestamp is a time from the oracle: 46 bits of milliseconds since the Unix
// epoch, 18 logical bits. 0 is before every commit.
type Timestamp uint64

// LogicalBits is how many low bits of a Timestamp count inside a millisecond.
const LogicalBits = 18

// Clone returns a copy of t that shares nothing with it, to be changed and then
// handed to the catalog.
func (t *Table) Clone() *Table {
	c := *t
	c.Columns = slices.Clone(t.Columns)
	for i := range c.Columns {
		col := &c.Columns[i]
		col.Depends, col.ACL, col.Conversions = slices.Clone(col.Depends), slices.Clone(col.ACL), slices.Clone(col.Conversions)
	}
	c.ACL, c.Checks, c.Dropped = slices.Clone(t.ACL), slices.Clone(t.Checks), slices.Clone(t.Dropped)
	c.Depends, c.Materialized = slices.Clone(t.Depends), t.Materialized.clone()
	c.Referrers, c.ForeignKeys = slices.Clone(t.Referrers), slices.Clone(t.ForeignKeys)
	for i := range c.ForeignKeys {
		c.ForeignKeys[i] = t.ForeignKeys[i].clone()
	}
	for i := range c.Checks {
		c.Checks[i].Depends = slices.Clone(c.Checks[i].Depends)
	}
	c.Triggers, c.RowSecurity = cloneTriggers(t.Triggers), t.RowSecurity.clone()
	c.clonePartitionFields()
	c.Key, c.Feed.Publications, c.Feed.IdentityKey = slices.Clone(t.Key), slices.Clone(t.Feed.Publications), slices.Clone(t.Feed.IdentityKey)
	if d := t.Declared; d != nil {
		c.Declared = &DeclaredLayout{Key: slices.Clone(d.Key), OrderBy: slices.Clone(d.OrderBy)}
	}
	c.Policies, c.ArchiveFolders = slices.Clone(t.Policies), slices.Clone(t.ArchiveFolders)
	c.PartitionBy = slices.Clone(t.PartitionBy)
	c.OrderBy = slices.Clone(t.OrderBy)
	c.Indexes = slices.Clone(t.Indexes)
	for i := range c.Indexes {
		c.Indexes[i] = t.Indexes[i].clone()
		c.Indexes[i].Depends = slices.Clone(t.Indexes[i].Depends)
	}
	return &c
}
