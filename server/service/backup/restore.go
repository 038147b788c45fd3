package backup

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/cluster"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/server/service/jobs"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// Target is the cluster into which a backup is restored.
type Target struct {
	// Catalog is the view of the session's database, which receives a single restored table.
	Catalog *catalog.View
	Level   uint32
	// UntilLevelRises is that of the cluster's view.
	UntilLevelRises string
	// User is the current role. It owns a single restored table whose owner does not exist.
	User schema.ObjectID
	// Now is the present time.
	Now time.Time
	// ReserveIDs returns the first of n unused IDs.
	ReserveIDs func(n int) (schema.ObjectID, error)
}

// Restore is the plan of a restore.
type Restore struct {
	// Parts are applied in order, one in each transaction.
	Parts []*Part
	// LateIndexes are built after the last part.
	LateIndexes []LateIndex
	Notes       []string
	// Replaced names the existing tables and objects that the restore drops or changes.
	Replaced []string
}

// Part is what one transaction restores. All IDs are those of the target, unless stated otherwise.
type Part struct {
	Change schema.Change
	// Tables maps the IDs in the backup to the tables that the client has yet to load.
	Tables    map[schema.TableID]schema.TableID
	Sequences []SequenceState
	// Borrowed has the saved positions of existing sequences, which must get at least that far.
	Borrowed []SequenceState
	Frozen   []FrozenRange
	// Created is Catalog.Created, and has the IDs in the backup.
	Created map[schema.TableID]cluster.CreationTimes
	// Final is the catalog after the last part. Rows and indexes may name objects of later parts.
	Final *catalog.View
	// dropped has a key for everything that the whole restore overwrites.
	dropped map[schema.ObjectID]schema.ObjectID
}

// planner holds the state of PlanRestore.
type planner struct {
	Target
	def Definition
	// home is the view of the session's database. Except for a single table, Catalog shows all databases.
	home *catalog.View
	// database is the ID in the backup of the only database to restore, or 0.
	database schema.ObjectID
	// root is the ID in the backup of the only table or continuous aggregate to restore, or 0.
	root schema.ObjectID
	// saved has all descriptors of the backup.
	saved map[schema.ObjectID]descriptor
	// wanted are the descriptors to restore. They are decoded copies, which the planner changes.
	wanted []descriptor
	// ids maps the IDs in the backup to those in the target.
	ids map[schema.ObjectID]schema.ObjectID
	// kept are the IDs in the backup for which the target's object stays as it is.
	kept map[schema.ObjectID]bool
	// dropped maps what is overwritten to the ID in the backup of its replacement.
	dropped map[schema.ObjectID]schema.ObjectID
	// carried are the views of metrics that the backup lacks. They are dropped and created again.
	carried []descriptor
	notes   []string
}

// PlanRestore returns the changes that restore a backup, or the reason why it cannot be restored.
func PlanRestore(def Definition, target Target) (*Restore, error) {
	c, all, err := decodeCatalog(def.Catalog)
	if err != nil {
		return nil, err
	}
	if c.Level > target.Level {
		return nil, sqlerr.NotSupported("restoring a backup of level %d into a cluster of level %d", c.Level, target.Level).
			WithHint("The cluster keeps its level %s.", target.UntilLevelRises)
	}
	p := &planner{
		Target: target, home: target.Catalog, def: def, wanted: all, saved: indexByID(all), ids: map[schema.ObjectID]schema.ObjectID{},
		kept: map[schema.ObjectID]bool{}, dropped: map[schema.ObjectID]schema.ObjectID{},
	}
	for _, d := range all {
		forgetStorage(d)
	}
	switch {
	case def.Table != 0:
		err = p.selectTable()
	case def.Database != "":
		p.Catalog = p.home.All()
		err = p.selectDatabase()
	default:
		p.Catalog = p.home.All()
		p.wanted, p.notes, err = repair(all, func(schema.ObjectID) bool { return false })
	}
	if err != nil {
		return nil, err
	}
	p.pauseDeletion()
	if err := p.matchNames(); err != nil {
		return nil, err
	}
	survivors, err := p.checkDrops()
	if err != nil {
		return nil, err
	}
	if err := p.assignIDs(); err != nil {
		return nil, err
	}
	stored, err := p.translate()
	if err != nil {
		return nil, err
	}
	views, err := p.recreateCarriedViews()
	if err != nil {
		return nil, err
	}
	stored = slices.Concat(stored, views, p.lockLeftoverSuperusers())
	final, late, err := p.preview(stored)
	if err != nil {
		return nil, err
	}
	parts := p.divide(p.arrange(stored, survivors), c, final)
	parts[0].Borrowed = p.borrowSequences(c.Sequences)
	return &Restore{Parts: parts, LateIndexes: late, Notes: p.notes, Replaced: p.listReplaced(stored)}, nil
}

// listReplaced names the existing tables and objects that the restore drops or changes, in sorted order.
func (p *planner) listReplaced(stored []descriptor) (names []string) {
	ids := slices.Collect(maps.Keys(p.dropped))
	for _, d := range stored {
		ids = append(ids, d.id())
	}
	for _, id := range ids {
		old := lookUp(p.Catalog, id)
		if !old.exists() || old.partOf() != 0 && p.dropped[old.partOf()] != 0 {
			continue
		}
		names = append(names, old.fullName(p.Catalog))
	}
	slices.Sort(names)
	return names
}

// lockLeftoverSuperusers returns the built-in superusers that must no longer log in. They have no
// password in a new cluster, and would open the restored data if the backup's cluster had renamed
// or dropped them.
func (p *planner) lockLeftoverSuperusers() (locked []descriptor) {
	for _, id := range []schema.ObjectID{schema.BootstrapRole, schema.FastiRole} {
		o := p.Catalog.ObjectByID(id)
		if p.def.Table != 0 || p.database != 0 || o == nil || !o.Role.Login || o.Role.Password != "" ||
			slices.ContainsFunc(p.wanted, func(d descriptor) bool { return d.is(schema.RoleObject) && d.name() == o.Name }) {
			continue
		}
		// The current role must be able to repeat a restore that fails, and a changed role is in use.
		if id == p.User || o.Version > 0 {
			p.notes = append(p.notes, fmt.Sprintf("role %q is not in the backup and has no password of its own; give it one, or NOLOGIN", o.Name))
			continue
		}
		o = o.Clone()
		o.Role.Login = false
		locked = append(locked, descriptor{object: o})
		p.notes = append(p.notes, fmt.Sprintf("superuser %q is not in the backup and was set to NOLOGIN", o.Name))
	}
	return locked
}

func errInvalid(format string, args ...any) error {
	return sqlerr.New(sqlerr.InvalidParameterValue, "invalid catalog in the backup: %s", fmt.Sprintf(format, args...))
}

// decodeCatalog returns the descriptors of a backup. They may refer to objects that the backup lacks.
func decodeCatalog(encoded []byte) (*Catalog, []descriptor, error) {
	var c Catalog
	if err := json.Unmarshal(encoded, &c); err != nil {
		return nil, nil, errInvalid("%v", err)
	}
	change, err := schema.DecodeChange(c.Descriptors)
	if err != nil {
		return nil, nil, errInvalid("%v", err)
	}
	for _, o := range change.Objects {
		// Earlier releases left out the owner of the schema public, and its privileges until a GRANT.
		if o.ID == schema.PublicNamespace && o.Owner == 0 {
			initial := catalog.PublicSchema(o.ID, schema.FirstDatabase)
			if o.Owner, o.ACL = initial.Owner, privilege.Reowned(o.ACL, 0, initial.Owner); o.ACL == nil {
				o.ACL = initial.ACL
			}
		}
	}
	all := descriptorsOf(change.Tables, change.Objects)
	byID := map[schema.ObjectID]descriptor{}
	for _, d := range all {
		if byID[d.id()].exists() || schema.TemporaryNamespace(d.namespace()) {
			return nil, nil, errInvalid("unexpected %s", d)
		}
		byID[d.id()] = d
	}
	for _, d := range all {
		if id := d.database(); id != 0 && !byID[id].is(schema.DatabaseObject) {
			err = errInvalid("%s is in the missing database %d", d, id)
		}
		if r := d.object.Rollup(); r != nil {
			rows, state, source := byID[schema.ObjectID(r.Rows)].table, byID[schema.ObjectID(r.State)].table, byID[r.Source]
			if rows == nil || !rows.StoresRollup() || state == nil || source.object != nil && source.object.Rollup() == nil {
				err = errInvalid("%s lacks its tables", d)
			}
		}
	}
	return &c, all, err
}

// forgetStorage removes what a descriptor says about the way in which its rows were stored, because
// the restore writes them again. It also makes the default owner explicit, so that it is translated.
func forgetStorage(d descriptor) {
	if d.is(schema.JobObject) {
		d.object.Job.NextStartSet = jobs.Restored
	}
	if d.object != nil {
		if !d.is(schema.RoleObject) {
			d.object.Owner = cmp.Or(d.object.Owner, schema.BootstrapRole)
		}
		return
	}
	t := d.table
	t.Owner = cmp.Or(t.Owner, schema.BootstrapRole)
	t.StorageID, t.Since, t.Changed, t.Former = 0, 0, 0, nil
	if t.Partitioning == nil {
		t.Since = schema.FilledEarly
	}
	for i, c := range t.Dropped {
		// A dropped column only keeps its number now, and its own type may be gone.
		t.Dropped[i] = schema.Column{ID: c.ID, Type: types.Of(types.Bool)}
	}
	for i := range t.Columns {
		t.Columns[i].Missing = nil
	}
	// With the names alone, a single table joins those of its publications that exist, and brings none back.
	for i := range t.Feed.Publications {
		t.Feed.Publications[i].ID = 0
	}
	for i := range t.Policies {
		t.Policies[i].NextStartSet = jobs.Restored
	}
	t.DropUnfinishedIndexes()
	for i := range t.Indexes {
		t.Indexes[i].Since, t.Indexes[i].FirstID = 0, 0
	}
}

// existing returns what has the name of d in the target.
func (p *planner) existing(d descriptor) descriptor {
	if d.database() != 0 && p.ids[d.database()] == 0 {
		return descriptor{} // its database is new
	}
	view := p.Catalog.In(p.ids[d.database()])
	switch o := d.object; {
	case d.table != nil:
		return lookUp(view, view.Relation(d.table.Namespace, d.table.Name))
	case o.Kind.Relation():
		return lookUp(view, view.Relation(o.Namespace, o.Name))
	case o.Kind == schema.FunctionObject:
		return descriptor{object: p.existingFunction(view, o)}
	case o.Kind == schema.DefaultsObject:
		// The name consists of IDs. It matches nothing while the role or the schema is new.
		role, namespace, letter := schema.DefaultsOf(o)
		if p.ids[role] == 0 || namespace != 0 && p.ids[namespace] == 0 {
			return descriptor{}
		}
		return descriptor{object: view.Object(o.Kind, "", schema.DefaultsName(p.ids[role], p.ids[namespace], letter))}
	default:
		return descriptor{object: view.Object(o.Kind, o.Namespace, o.Name)}
	}
}

// maxListed is how many conflicts an error lists.
const maxListed = 10

// matchNames decides for each name that is taken whether the existing object is used or dropped.
func (p *planner) matchNames() error {
	// Databases come first, because they contain the other names. Roles and schemas follow, because
	// default privileges are named after them.
	rank := func(d descriptor) int {
		switch {
		case d.is(schema.DatabaseObject):
			return 0
		case d.is(schema.RoleObject), d.is(schema.NamespaceObject):
			return 1
		}
		return 2
	}
	slices.SortStableFunc(p.wanted, func(a, b descriptor) int { return rank(a) - rank(b) })
	var conflicts []string
	for _, d := range p.wanted {
		how := replaced
		if d.object != nil {
			var err error
			if how, err = treatmentOf(d.object.Kind); err != nil {
				return err
			}
		} else if d.table.RollupID() != 0 {
			continue // it is named after the new ID of its view
		}
		// A single table uses the types and sequences that it shares with others, and never replaces them.
		borrowed := p.def.Table != 0 && d.table == nil && d.partOf() != p.root && d.id() != p.root
		old := p.existing(d)
		switch {
		case !old.exists():
		case borrowed && !p.canBorrow(d, old):
			return sqlerr.New(sqlerr.DuplicateObject, "the table needs %s, which exists with another definition", d)
		case borrowed:
			p.ids[d.id()], p.kept[d.id()] = old.id(), true
		case how == shared || isSameEnum(d.object, old.object):
			// A built-in object that nobody has changed has nothing that could be lost.
			isPristine := isFixed(old.id()) && old.object.Version == 0
			p.ids[d.id()], p.kept[d.id()] = old.id(), !p.def.Overwrite && !isPristine
		case p.def.Overwrite:
			p.dropped[old.id()] = d.id()
		default:
			conflicts = append(conflicts, old.String())
		}
	}
	if len(conflicts) == 0 {
		return nil
	}
	err := sqlerr.New(sqlerr.DuplicateObject, "%s already exists", conflicts[0]).
		WithHint("Restore only what you need with --database or --table, and rename it with --as. --overwrite replaces what exists, and erases its newer rows.")
	if len(conflicts) > 1 {
		err.Detail = fmt.Sprintf("%d names are taken, among them %s.", len(conflicts), strings.Join(conflicts[:min(len(conflicts), maxListed)], ", "))
	}
	return err
}

func isSameEnum(a, b *schema.Object) bool {
	return a != nil && b != nil && len(a.Labels) > 0 && slices.Equal(a.Labels, b.Labels)
}

// checkDrops adds the parts of what is overwritten to the drops, and refuses to drop what others
// depend on. It returns the remaining tables that lose a foreign key that referred to them.
func (p *planner) checkDrops() (survivors []descriptor, err error) {
	if len(p.dropped) == 0 {
		return nil, nil
	}
	isDropped := func(id schema.ObjectID) bool { return p.dropped[id] != 0 }
	all := descriptorsOf(p.Catalog.Tables(), allObjects(p.Catalog))
	for _, d := range all {
		if isDropped(d.partOf()) && !isDropped(d.id()) {
			p.dropped[d.id()] = p.dropped[d.partOf()]
		}
	}
	p.carryOverViews(all)
	for _, d := range all {
		if isDropped(d.id()) {
			// The parent would lose the rows, and foreign keys may refer to them.
			if t := d.table; t != nil && t.PartitionOf != nil && !isDropped(schema.ObjectID(t.PartitionOf.Parent)) {
				return nil, sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot overwrite %s because it is a partition", d).
					WithHint("Detach it first, or restore the table under another name with --as.")
			}
			continue
		}
		d.needs(func(id schema.ObjectID) {
			if isDropped(id) && err == nil {
				err = sqlerr.New(sqlerr.DependentObjectsStillExist, "cannot overwrite %s because %s depends on it", lookUp(p.Catalog, id), d).
					WithHint("Drop what depends on it first, or restore the table under another name with --as.")
			}
		})
		referrerDropped := func(id schema.TableID) bool { return isDropped(schema.ObjectID(id)) }
		if d.table != nil && slices.ContainsFunc(d.table.Referrers, referrerDropped) {
			t := d.table.Clone()
			t.Referrers = slices.DeleteFunc(t.Referrers, referrerDropped)
			survivors = append(survivors, descriptor{table: t})
		}
	}
	return survivors, err
}

// assignIDs gives a new ID to everything that has none in the target. The IDs keep their order,
// because a continuous aggregate must have a higher ID than the one below it.
func (p *planner) assignIDs() error {
	var fresh []schema.ObjectID
	for _, d := range p.wanted {
		if p.ids[d.id()] == 0 {
			fresh = append(fresh, d.id())
		}
		for _, x := range d.indexes() {
			fresh = append(fresh, schema.ObjectID(x.ID))
		}
	}
	slices.Sort(fresh)
	// The last ID is for the schema that marks a restore of several parts as incomplete.
	first, err := p.ReserveIDs(len(fresh) + 1)
	for i, id := range append(fresh, markerID) {
		p.ids[id] = first + schema.ObjectID(i)
	}
	return err
}

// translate puts the target's IDs into the wanted descriptors, and returns those to store.
func (p *planner) translate() (stored []descriptor, err error) {
	for _, d := range p.wanted {
		isKept, database := p.kept[d.id()], p.ids[d.database()]
		d.renumber(func(id schema.ObjectID) schema.ObjectID {
			if isFixed(id) {
				return cmp.Or(p.ids[id], id)
			}
			return p.ids[id]
		})
		d.moveTo(database)
		if d.table != nil {
			// Renumber names the tables of a continuous aggregate after their view.
			(&schema.Change{Tables: []*schema.Table{d.table}}).Renumber(nil)
			d.table.Referrers = slices.DeleteFunc(d.table.Referrers, func(id schema.TableID) bool { return id == 0 })
			stored = append(stored, d)
			continue
		}
		if d.is(schema.DefaultsObject) {
			d.object.Name = schema.DefaultsName(schema.DefaultsOf(d.object))
		}
		if old := p.Catalog.ObjectByID(d.id()); old != nil {
			d.object = p.merge(d.object, old, isKept)
		}
		if d.object != nil {
			stored = append(stored, d)
		}
	}
	// Overwriting must not lock out the role that is needed to finish the restore.
	for _, d := range stored {
		if d.id() == p.User && d.object.Role != nil && !d.object.Role.Superuser {
			return nil, sqlerr.New(sqlerr.ObjectInUse, "cannot overwrite the current %s, which is no superuser in the backup", d)
		}
	}
	return stored, nil
}

// merge returns what to store for an object o of the backup that exists as old, or nil for nothing.
func (p *planner) merge(o, old *schema.Object, isKept bool) *schema.Object {
	if p.def.Table != 0 {
		return nil
	}
	// Stored rows have the numbers of the existing enum.
	o.Numbers, o.Version = old.Numbers, old.Version
	normal := old.Clone()
	forgetStorage(descriptor{object: normal})
	if slices.Equal(schema.AppendObject(nil, o), schema.AppendObject(nil, normal)) {
		return nil
	}
	if !isKept {
		return o
	}
	p.notes = append(p.notes, fmt.Sprintf("%s exists and differs from the backup; it was kept", descriptor{object: old}))
	// The roles that this restore creates still get their memberships and privileges.
	isNew := func(role schema.ObjectID) bool { return role != 0 && p.Catalog.ObjectByID(role) == nil }
	merged, changed := old.Clone(), false
	for _, g := range o.ACL {
		// An empty list stands for the default privileges, which a single entry would revoke.
		if isNew(g.Grantee) && len(old.ACL) > 0 {
			merged.ACL, changed = append(merged.ACL, g), true
		}
	}
	if o.Role != nil {
		for _, m := range o.Role.Members {
			// The existing role may have another INHERIT. Below the level, such a membership cannot be stored.
			merged.Role.SetInherits(&m, o.Role.Inherits(m))
			if isNew(m.Role) && (!m.HasOwnInherit || p.Level >= cluster.LevelMembershipOptions) {
				merged.Role.Members, changed = append(merged.Role.Members, m), true
			}
		}
	}
	if !changed {
		return nil
	}
	return merged
}
