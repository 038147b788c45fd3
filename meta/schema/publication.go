package schema

import "slices"

// Publication is the body of a PublicationObject. The tables that it lists by name say so themselves
// (Published.IsListed), so that they can be dropped without changing it.
type Publication struct {
	Operations Operations
	AllTables  bool
	// IsViaRoot is the option publish_via_partition_root.
	IsViaRoot bool
	// Namespaces are those of FOR TABLES IN SCHEMA. Some may have been dropped since.
	Namespaces []ObjectID
}

// IsPublishable reports whether a publication can cover the table.
func (t *Table) IsPublishable() bool {
	return t.Materialized == nil && t.RollupID() == 0 && t.Kept == nil && !TemporaryNamespace(t.Namespace) && !t.Feed.IsUnlogged
}

// IsListedIn reports whether a publication names the table.
func (t *Table) IsListedIn(publication *Object) bool {
	return slices.ContainsFunc(t.Feed.Publications, func(p Published) bool { return p.IsListed && p.Is(publication) })
}
