// Package shortcut says which tables may be written by which shortcuts.
//
// A shortcut is a way to write rows that leaves out part of an ordinary statement. Each feature of a table
// makes demands of a write, and each shortcut lists the demands that it still meets. A new feature is
// therefore one row of features, and a new demand rules out every shortcut that does not list it.
package shortcut

import (
	"slices"

	"github.com/dejaq/fasti/meta/schema"
)

// Demands is a set of things that a write must do.
type Demands uint16

const (
	// Planning means that the planner has to refuse the write, or to add casts, checks or computed values.
	Planning Demands = 1 << iota
	// Defaults have to be computed for the columns that an insert leaves out.
	Defaults
	// Policies have to be applied, unless the role is exempt.
	Policies
	// Triggers run statements in the session, during the write and after it.
	Triggers
	// References means that the session looks up the rows to which the written ones refer.
	References
	// Referrers means that the session looks for rows that refer to the changed ones.
	Referrers
	// Routing means that the rows are stored in other tables.
	Routing
	// Ancestry means that the constraints of the table's ancestors apply too.
	Ancestry
	// OwnNode means that only the session's node knows the table.
	OwnNode
	// SameStorage means that others rely on seeing each row arrive in the table's present storage.
	SameStorage
	// Expiry means that a stored row may count as absent.
	Expiry
)

// The shortcuts, each as the demands that it meets.
const (
	// DirectInsert stores the rows of a metrics agent without a plan.
	DirectInsert = Referrers | SameStorage | Expiry
	// DraftLoad moves the rows of a large load to a new storage, where nothing else would look for them.
	DraftLoad = Planning | Defaults | Policies | Referrers | Ancestry | OwnNode | Expiry
	// LateKeyCheck leaves the keys of a COPY's last batch to the commit. Nothing that can fail may come
	// in between, because its error would hide a duplicate key.
	LateKeyCheck = Planning | Defaults | Policies | Referrers | OwnNode | SameStorage | Expiry
	// Provisional runs a statement that may be repeated, perhaps on another node and so without its session.
	// One that adds references stays in its session.
	Provisional = Planning | Defaults | Policies | References | SameStorage | Expiry
)

// feature is something that a table may have.
type feature struct {
	// fields names the fields of the descriptor that express it. A test fails for a field without a row.
	fields  string
	demands Demands
	isIn    func(*schema.Table) bool
}

var features = []feature{
	{"Checks", Planning, func(t *schema.Table) bool { return len(t.Checks) > 0 }},
	{"Materialized", Planning, func(t *schema.Table) bool { return t.Materialized != nil }},
	{"Kept", Planning, func(t *schema.Table) bool { return t.Kept != nil }},
	{"Namespace", Planning, func(t *schema.Table) bool { return t.Namespace == schema.RollupNamespace }},
	{"Index.Keys Index.Predicate Index.Unbuilt", Planning, func(t *schema.Table) bool { return len(t.Derived()) > 0 }},
	{"Column.Type Column.Generated Column.Identity Column.Sequence", Planning, inColumn(func(c *schema.Column) bool {
		return c.Type.Mod != -1 || c.Type.Domain != nil || c.Generated || c.Sequence != 0
	})},
	{"Column.Default", Defaults, inColumn(func(c *schema.Column) bool { return c.Default != "" })},
	{"RowSecurity", Policies, func(t *schema.Table) bool { return t.RowSecurity.Enabled }},
	{"Triggers", Triggers, func(t *schema.Table) bool { return len(t.Triggers) > 0 }},
	{"ForeignKeys", References, func(t *schema.Table) bool { return len(t.ForeignKeys) > 0 }},
	{"Referrers", Referrers, func(t *schema.Table) bool { return len(t.Referrers) > 0 }},
	{"Partitioning", Routing, func(t *schema.Table) bool { return t.Partitioning != nil }},
	{"PartitionOf", Ancestry, func(t *schema.Table) bool { return t.PartitionOf != nil }},
	{"Temporary", OwnNode, func(t *schema.Table) bool { return t.Temporary != 0 }},
	{"History", SameStorage, func(t *schema.Table) bool { return t.History > 0 }},
	{"Feed", SameStorage, func(t *schema.Table) bool { return t.Feed.Records(schema.OpInsert) }},
	{"Index.State", SameStorage, func(t *schema.Table) bool {
		return slices.ContainsFunc(t.Indexes, func(x schema.Index) bool { return x.State == schema.IndexBuilding })
	}},
	{"Index.Purpose Index.Unit", Expiry, func(t *schema.Table) bool { _, expires := t.TTL(); return expires }},

	// Every write passes through the code that obeys these, which is in executor/operator/write or below it.
	{fields: "ID Version StorageID Since Former Columns Dropped Column.ID Column.NotNull Column.Missing Key Declared"},
	{fields: "Time TimeUnit Origin Width MaxRows Partitions PartitionBy PartitionStripe StripesNarrow OrderBy OrderedKeys Replicas MaxSize"},
	{fields: "Indexes Index.ID Index.Unique Index.NullsNotDistinct Index.Inverted"},
	// Every statement checks its privileges before it chooses a shortcut.
	{fields: "Owner ACL Column.ACL"},
	// These only describe the table, or concern reads, DDL and background jobs.
	{fields: "Database Name KeyName Comment KeyComment KeyIndexComment Depends Changed LastColumn TimeChoice UnitUnknown FixedOrigin OrderSource OrderWithin"},
	{fields: "Retention RetentionMonths Zone Archive ArchiveFolders Policies MergeAfter Column.Conversions Column.ArchiveKey Column.Name Column.NotNullName Column.Collation Column.Depends Column.Comment"},
	{fields: "Index.Name Index.Constraint Index.Include Index.Depends Index.Since Index.Comment Index.ConstraintComment Index.Hash Index.Options"},
	{fields: "Index.KeepsEntries Index.Replaces Index.FirstID"},
	// The write routes read these before they write.
	{fields: "Mapping Column.Role Column.SentAs"},
}

func inColumn(has func(*schema.Column) bool) func(*schema.Table) bool {
	return func(t *schema.Table) bool {
		for i := range t.Columns {
			if has(&t.Columns[i]) {
				return true
			}
		}
		return false
	}
}

// AnyIn reports whether a table makes any of the demands.
func (d Demands) AnyIn(t *schema.Table) bool {
	return slices.ContainsFunc(features, func(f feature) bool { return f.demands&d != 0 && f.isIn(t) })
}

// Allows reports whether a write that meets only these demands is right for a table.
func (d Demands) Allows(t *schema.Table) bool { return !(^d).AnyIn(t) }
