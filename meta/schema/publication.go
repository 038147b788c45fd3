package schema

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// Publication is the body of a PublicationObject. The tables that it lists by name say so themselves
// (Published.IsListed), so that they can be dropped without changing it.
type Publication struct {
	Operations Operations
	AllTables  bool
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

const (
	objectPublication = 210 // message

	publicationOperations = 1 // varint
	publicationAllTables  = 2 // varint, 1
	publicationNamespaces = 3 // packed varints
)

func (p *Publication) append(b []byte) []byte {
	if p == nil {
		return b
	}
	m := appendBool(appendUint(nil, publicationOperations, uint64(p.Operations)), publicationAllTables, p.AllTables)
	return appendMessage(b, objectPublication, appendOrdinals(m, publicationNamespaces, p.Namespaces))
}

func (p *Publication) field(num protowire.Number, f field) error {
	switch num {
	case publicationOperations:
		return setUint(&p.Operations, f)
	case publicationAllTables:
		p.AllTables = f.num != 0
	case publicationNamespaces:
		return setIDs(&p.Namespaces, f)
	default: // a field of a later release
	}
	return nil
}
