package undo

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/server/service/syscat"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/format"
)

// tableName is the name of a table. namespace is "" if the user has given none.
type tableName struct{ namespace, name string }

// parseName reads a name as SQL writes it.
func parseName(view *catalog.View, text string) (tableName, error) {
	parts, err := syscat.SplitName(text)
	switch {
	case err != nil:
		return tableName{}, err
	case len(parts) > 3:
		return tableName{}, sqlerr.New(sqlerr.SyntaxError, "improper relation name (too many dotted names): %s", resolve.JoinName(parts))
	case len(parts) == 3 && parts[0] != view.Database().Name:
		return tableName{}, sqlerr.New(sqlerr.FeatureNotSupported, "cross-database references are not implemented: \"%s\"", resolve.JoinName(parts))
	}
	parts = append([]string{""}, parts...)
	return tableName{shorten(parts[len(parts)-2], ""), shorten(parts[len(parts)-1], "")}, nil
}

// lockFamily returns the kept table that a name means, followed by those that must return with it. They are locked
// then, so nobody else drops them or brings them back.
func (s Session) lockFamily(ctx context.Context, name tableName) ([]*schema.Table, error) {
	s.Tx.CatalogTx()
	isLocked := map[schema.TableID]bool{}
	for {
		if err := s.Tx.RefreshCatalog(ctx); err != nil {
			return nil, err
		}
		root, err := s.findKept(name)
		if err != nil {
			return nil, err
		}
		a, err := s.Identity.Authority()
		if err != nil {
			return nil, err
		}
		family := withPolicyCycle(a.View, a.Current.ID, root)
		if !slices.ContainsFunc(family, func(t *schema.Table) bool { return !isLocked[t.ID] }) {
			return family, nil
		}
		for _, t := range family {
			// If another transaction was faster, the next round sees what it has done.
			if err := s.Tx.Txn().LockKeptTable(ctx, t.Storage(), true); err != nil && !errors.Is(err, txn.ErrTableGone) {
				return nil, err
			}
			isLocked[t.ID] = true
		}
		if err := s.Engine.DB.Sync(ctx); err != nil {
			return nil, err
		}
	}
}

// withPolicyCycle returns a kept table with its partitions. If its policies lead back to it through those of
// other kept tables, none of them could return first. It then adds all of the caller's tables that they lead to.
func withPolicyCycle(view *catalog.View, caller schema.ObjectID, root *schema.Table) []*schema.Table {
	tables := withKeptPartitions(view, root)
	own, isCycle := len(tables), false
	for i := 0; i < len(tables); i++ {
		k := tables[i].Kept
		d, err := definitionOf(tables[i])
		if err != nil || k.Parent == 0 && d.Tables[0].PartitionOf != nil {
			return tables[:own] // a lone partition has to be attached, so it returns only by its own call
		}
		isRead := map[schema.ObjectID]bool{}
		for _, rule := range d.Tables[0].RowSecurity.Policies {
			rule.Needs(func(on schema.Dependency) { isRead[on.ID] = true })
		}
		for _, successor := range k.Successors {
			switch t := view.TableByID(successor.Kept); {
			case !isRead[schema.ObjectID(successor.Dropped)] || t == nil || t.Kept == nil:
			case slices.Contains(tables, t):
				isCycle = isCycle || i >= own && slices.Index(tables, t) < own
			case privilege.Owns(view, caller, t.Kept.Owner) && checkReturnable(view, t) == nil:
				tables = append(tables, withKeptPartitions(view, t)...)
			}
		}
	}
	if !isCycle {
		return tables[:own]
	}
	return tables
}

// returnedAs returns the table that a kept table has become, or nil. A loop over fasti.kept_tables also names
// the tables that have meanwhile returned with another.
func returnedAs(view *catalog.View, name tableName) *schema.Table {
	end := strings.LastIndexByte(name.name, '_')
	id, err := strconv.ParseUint(name.name[end+1:], 10, 32)
	if err != nil || end < 0 || name.namespace != schema.KeptNamespace {
		return nil
	}
	if t := view.TableByID(schema.TableID(id)); t != nil && t.Kept == nil && strings.HasPrefix(t.Name, name.name[:end]) {
		return t
	}
	return nil
}

func withKeptPartitions(view *catalog.View, root *schema.Table) []*schema.Table {
	family := []*schema.Table{root}
	for i := 0; i < len(family); i++ {
		for _, t := range view.KeptTables() {
			if t.Kept.Parent == family[i].ID {
				family = append(family, t)
			}
		}
	}
	return family
}

// findKept returns the kept table that a name means, if the current role may bring it back.
func (s Session) findKept(name tableName) (*schema.Table, error) {
	a, err := s.Identity.Authority()
	if err != nil {
		return nil, err
	}
	view, path := a.View, s.Identity.SearchPath()
	if name.namespace != "" {
		path = []string{name.namespace}
	}
	// An older table of that name would be a surprise.
	for _, namespace := range path {
		if t := s.Engine.Catalog.View().In(view.DatabaseID()).Table(namespace, name.name); t != nil && t.Kept == nil && view.TableByID(t.ID) == nil {
			return nil, sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "table \"%s\" was dropped by the current transaction", t.Name).
				WithHint("Roll the transaction back to keep the table.")
		}
	}
	named := slices.DeleteFunc(slices.Clone(view.KeptTables()), func(t *schema.Table) bool {
		if name.namespace == schema.KeptNamespace {
			return t.Name != name.name
		}
		return t.Kept.IsRollupState() || t.Kept.Name != name.name || name.namespace != "" && t.Kept.Namespace != name.namespace
	})
	if len(named) == 0 {
		return nil, sqlerr.New(sqlerr.UndefinedTable, "no dropped table \"%s\" is kept", name.name).
			WithHint("The view fasti.kept_tables lists the kept tables. Empty tables are not kept, and others only for the time in fasti.keep_dropped.")
	}
	if named = slices.DeleteFunc(named, func(t *schema.Table) bool { return !privilege.Owns(view, a.Current.ID, t.Kept.Owner) }); len(named) == 0 {
		return nil, sqlerr.New(sqlerr.InsufficientPrivilege, "must be owner of table %s", name.name)
	}
	t, err := choose(named, path)
	if err != nil {
		return nil, err
	}
	return t, checkReturnable(view, t)
}

// choose returns the newest of some namesakes. It prefers dropped tables, and then those on the search path.
func choose(namesakes []*schema.Table, path []string) (*schema.Table, error) {
	prefer := func(isPreferred func(*schema.Kept) bool) (found bool) {
		rest := slices.DeleteFunc(slices.Clone(namesakes), func(t *schema.Table) bool { return !isPreferred(t.Kept) })
		if len(rest) > 0 {
			namesakes = rest
		}
		return len(rest) > 0
	}
	prefer(func(k *schema.Kept) bool { return k.Cause == schema.KeptByDrop })
	isOnPath := prefer(func(k *schema.Kept) bool { return slices.Contains(path, k.Namespace) })
	newest := slices.MaxFunc(namesakes, func(a, b *schema.Table) int { return cmp.Compare(a.ID, b.ID) })
	if !isOnPath && slices.ContainsFunc(namesakes, func(t *schema.Table) bool { return t.Kept.Namespace != newest.Kept.Namespace }) {
		return nil, sqlerr.New(sqlerr.AmbiguousAlias, "tables \"%s\" were dropped from several schemas", newest.Kept.Name).
			WithHint("Name the schema.")
	}
	return newest, nil
}

// checkReturnable refuses a kept table that only has rows to offer, or that is a part of another.
func checkReturnable(view *catalog.View, t *schema.Table) error {
	k := t.Kept
	switch parent := view.TableByID(k.Parent); {
	case k.Cause != schema.KeptByDrop:
		return sqlerr.New(sqlerr.UndefinedTable, "no dropped table \"%s\" is kept", k.Name).
			WithHint("A superuser can copy its former rows from %s.", qualified(t))
	case k.Definition == nil:
		return sqlerr.NotSupported("bringing back a continuous aggregate that was dropped below cluster level 16").WithHint("A superuser can read its stored rows in %s.", qualified(t))
	case parent != nil && parent.Kept != nil:
		return sqlerr.New(sqlerr.WrongObjectType, "table \"%s\" was dropped as a partition of \"%s\"", k.Name, parent.Kept.Name).
			WithHint("Bring back %s.%s, which includes its partitions.", format.Ident(parent.Kept.Namespace), format.Ident(parent.Kept.Name))
	}
	return nil
}
