package acl

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/catalog"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/bound"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/planner/resolve"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// databaseOptions holds the options of one statement as text. DEFAULT leaves an option out.
type databaseOptions map[string]string

// alterableOptions are the options of ALTER DATABASE. CREATE DATABASE takes creationOptions too.
var (
	alterableOptions = [...]string{"allow_connections", "connection_limit", "is_template", "tablespace"}
	creationOptions  = [...]string{
		"owner", "template", "encoding", "locale", "lc_collate", "lc_ctype", "icu_locale", "locale_provider", "collation_version", "strategy", "oid",
		"builtin_locale", "icu_rules",
	}
)

func readDatabaseOptions(list []ast.Option, isNew bool) (databaseOptions, error) {
	options := databaseOptions{}
	for i, o := range list {
		switch {
		case !slices.Contains(alterableOptions[:], o.Name) && (!isNew || !slices.Contains(creationOptions[:], o.Name)):
			return nil, sqlerr.New(sqlerr.SyntaxError, "option \"%s\" not recognized", o.Name).At(o.Pos)
		case slices.ContainsFunc(list[:i], func(earlier ast.Option) bool { return earlier.Name == o.Name }):
			return nil, sqlerr.New(sqlerr.SyntaxError, "conflicting or redundant options").At(o.Pos)
		}
		switch v := o.Value.(type) {
		case *ast.Const:
			options[o.Name] = v.Raw
		case *ast.ColumnRef:
			options[o.Name] = v.Parts[0]
		}
	}
	return options, nil
}

// applyTo sets the options that ALTER DATABASE can change.
func (o databaseOptions) applyTo(to *schema.DatabaseOptions) (err error) {
	if to.IsTemplate, err = o.boolean("is_template", to.IsTemplate); err != nil {
		return err
	}
	allows, err := o.boolean("allow_connections", !to.RefusesConnections)
	if err != nil {
		return err
	}
	to.RefusesConnections = !allows
	if text, ok := o["connection_limit"]; ok {
		n, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return sqlerr.New(sqlerr.SyntaxError, "connection_limit requires an integer value")
		} else if n < -1 {
			return sqlerr.New(sqlerr.InvalidParameterValue, "invalid connection limit: %d", n)
		}
		to.IsLimited, to.MaxSessions = n >= 0, int32(max(n, 0))
	}
	switch name, ok := o["tablespace"]; {
	case !ok || name == "pg_default":
		return nil
	case name == "pg_global":
		return sqlerr.New(sqlerr.InvalidParameterValue, "pg_global cannot be used as default tablespace")
	default:
		return sqlerr.New(sqlerr.UndefinedObject, "tablespace \"%s\" does not exist", name)
	}
}

func (o databaseOptions) boolean(name string, otherwise bool) (bool, error) {
	text, ok := o[name]
	if !ok {
		return otherwise, nil
	}
	switch strings.ToLower(text) {
	case "true", "on", "1":
		return true, nil
	case "false", "off", "0":
		return false, nil
	}
	return false, sqlerr.New(sqlerr.SyntaxError, "%s requires a Boolean value", name)
}

// checkFixed checks the options for which every database has the same value.
func (o databaseOptions) checkFixed(st *bound.Statement) error {
	isOneOf := func(name string, values ...string) bool {
		text, ok := o[name]
		return !ok || slices.Contains(values, strings.ToLower(text))
	}
	switch {
	case !isOneOf("oid"):
		return sqlerr.NotSupported("choosing the OID of a database")
	case !isOneOf("encoding", "utf8", "utf-8", "utf_8", "unicode", "6"):
		return sqlerr.NotSupported("a database with the encoding %s", o["encoding"]).WithHint("Use UTF8. Clients can choose another encoding with client_encoding.")
	case !isOneOf("strategy", "wal_log", "file_copy"):
		return sqlerr.New(sqlerr.InvalidParameterValue, "invalid create database strategy \"%s\"", o["strategy"])
	case !isOneOf("locale_provider", "libc", "icu", "builtin"):
		return sqlerr.New(sqlerr.InvalidObjectDefinition, "unrecognized locale provider: %s", o["locale_provider"])
	}
	// Dumps from PostgreSQL always name a locale. Refusing it would make them impossible to restore.
	for _, name := range []string{"lc_collate", "locale", "icu_locale", "builtin_locale", "icu_rules"} {
		if !isOneOf(name, "", "c", "posix", "c.utf-8", "c.utf8") {
			warning := sqlerr.New(sqlerr.Warning, "locale \"%s\" is ignored; text is sorted by code point, as in the locale \"C\"", o[name])
			warning.Severity = "WARNING"
			st.Notices = append(st.Notices, warning)
			break
		}
	}
	return nil
}

func (b *binder) canCreateDatabases() bool {
	return b.IsSuperuser() || b.View().ObjectByID(b.User()).Role.CreateDB
}

func errDatabaseExists(name string) error {
	return sqlerr.New(sqlerr.DuplicateDatabase, "database \"%s\" already exists", name)
}

func (b *binder) createDatabase(s *ast.CreateDatabase) (*bound.Statement, error) {
	c := bound.NewChange(b.View())
	st := c.Statement("CREATE DATABASE")
	database := &schema.Object{Kind: schema.DatabaseObject, Name: s.Name, Owner: b.User()}
	options, err := readDatabaseOptions(s.Options, true)
	if err == nil {
		err = options.applyTo(&database.Options)
	}
	if err == nil {
		err = options.checkFixed(st)
	}
	if err != nil {
		return nil, err
	}
	if !b.canCreateDatabases() {
		return nil, resolve.PermissionError("permission denied to create database")
	}
	if name, ok := options["owner"]; ok {
		if database.Owner, err = b.NewOwner(name, ""); err != nil {
			return nil, err
		}
	}
	template, err := b.findTemplate(options)
	switch exists := b.View().DatabaseNamed(s.Name) != nil; {
	case err != nil:
		return nil, err
	case exists && s.IfNotExists:
		st.Notice("database \"%s\" already exists, skipping", s.Name)
		return st, nil
	case exists:
		return nil, errDatabaseExists(s.Name)
	}
	return st, copyTemplate(c, b.View().In(template.ID), c.AddObject(database).ID)
}

func (b *binder) findTemplate(options databaseOptions) (*schema.Object, error) {
	name, ok := options["template"]
	if !ok {
		name = catalog.Template1
	}
	template := b.View().DatabaseNamed(name)
	switch {
	case template == nil:
		return nil, sqlerr.New(sqlerr.InvalidCatalogName, "template database \"%s\" does not exist", name)
	case !template.Options.IsTemplate && !privilege.Owns(b.View(), b.User(), template.Owner):
		return nil, resolve.PermissionError("permission denied to copy database \"%s\"", name)
	}
	return template, nil
}

// copyTemplate gives a new database the schemas of its template, which must contain nothing else.
func copyTemplate(c *bound.Change, template *catalog.View, database schema.ObjectID) error {
	notEmpty := sqlerr.NotSupported("copying the contents of the template database \"%s\"", template.Database().Name).
		WithHint("Create the database with TEMPLATE template0, and copy the contents with pg_dump.")
	if slices.ContainsFunc(template.Tables(), func(t *schema.Table) bool { return !schema.TemporaryNamespace(t.Namespace) }) {
		return notEmpty
	}
	for kind := range schema.ObjectKind(math.MaxUint8) {
		for _, o := range template.Objects(kind) {
			switch {
			case catalog.IsShared(o), schema.TemporaryNamespace(o.Namespace):
			case kind != schema.NamespaceObject:
				return notEmpty
			case !schema.TemporaryNamespace(o.Name):
				n := o.Clone()
				n.Database = database
				c.AddObject(n)
			}
		}
	}
	return nil
}

// ownedDatabase returns a database that the current role owns.
func (b *binder) ownedDatabase(name string) (*schema.Object, error) {
	o := b.View().DatabaseNamed(name)
	if o == nil {
		return nil, sqlerr.New(sqlerr.InvalidCatalogName, "database \"%s\" does not exist", name)
	}
	return o, b.CheckOwner("database", o.Name, o.Owner)
}

// dropDatabase binds DROP DATABASE. The change drops only the database's own descriptor. The session
// checks that nobody is connected, and removes the contents after the commit.
func (b *binder) dropDatabase(s *ast.Drop) (*bound.Statement, error) {
	c := bound.NewChange(b.View())
	st, name := c.Statement("DROP DATABASE"), s.Names[0].Parts[0]
	if s.IfExists && b.View().DatabaseNamed(name) == nil {
		st.Notice("database \"%s\" does not exist, skipping", name)
		return st, nil
	}
	o, err := b.ownedDatabase(name)
	switch {
	case err != nil:
		return nil, err
	case o.Options.IsTemplate:
		return nil, sqlerr.New(sqlerr.WrongObjectType, "cannot drop a template database")
	case o.ID == b.View().DatabaseID():
		return nil, sqlerr.New(sqlerr.ObjectInUse, "cannot drop the currently open database")
	}
	c.DropObject(o.ID)
	return st, nil
}

func (b *binder) alterDatabase(s *ast.Alter) (*bound.Statement, error) {
	c := bound.NewChange(b.View())
	st, name, action := c.Statement("ALTER DATABASE"), s.Name.Parts[0], s.Actions[0]
	if action.Kind == "SETTING" {
		return st, b.databaseSetting(c, 0, name, action.Setting)
	}
	old, err := b.ownedDatabase(name)
	if err != nil {
		return nil, err
	}
	o, isCurrent := c.Object(old), old.ID == b.View().DatabaseID()
	switch action.Kind {
	case "RENAME":
		switch {
		case !b.canCreateDatabases():
			return nil, resolve.PermissionError("permission denied to rename database")
		case b.View().DatabaseNamed(action.To) != nil:
			return nil, errDatabaseExists(action.To)
		case isCurrent:
			return nil, sqlerr.New(sqlerr.FeatureNotSupported, "current database cannot be renamed")
		}
		o.Name = action.To
	case "OWNER":
		if err := b.ChangeOwner(old.Owner, action.To, "", &o.Owner, &o.ACL, nil); err != nil {
			return nil, err
		}
		if o.Owner != old.Owner && !b.canCreateDatabases() {
			return nil, resolve.PermissionError("permission denied to change owner of database")
		}
	default:
		options, err := readDatabaseOptions(action.Options, false)
		if err == nil {
			err = options.applyTo(&o.Options)
		}
		if err != nil {
			return nil, err
		}
		if isCurrent && o.Options.RefusesConnections && !old.Options.RefusesConnections {
			return nil, sqlerr.New(sqlerr.InvalidParameterValue, "cannot disallow connections for current database")
		}
	}
	return st, nil
}

// asAlterDatabase returns the equivalent of the only write to a system catalog that Fasti accepts, or
// nil if s is another statement. pg_dumpall --clean sends it before it drops a template:
//
//	UPDATE pg_catalog.pg_database SET datistemplate = false WHERE datname = 'template1'
func asAlterDatabase(s *ast.Update) *ast.Alter {
	where, ok := s.Where.(*ast.Binary)
	if !ok || where.Op != "=" || len(s.Set) != 1 || !slices.Equal(s.Table.Name.Parts, []string{"pg_catalog", "pg_database"}) ||
		s.With != nil || len(s.From)+len(s.Returning) > 0 {
		return nil
	}
	value, isConstant := s.Set[0].Value.(*ast.Const)
	column, isColumn := where.L.(*ast.ColumnRef)
	name, isName := where.R.(*ast.Const)
	if !isConstant || value.Kind != ast.False || !slices.Equal(s.Set[0].Cols[0].Parts, []string{"datistemplate"}) ||
		!isColumn || !slices.Equal(column.Parts, []string{"datname"}) || !isName || name.Kind != ast.String {
		return nil
	}
	options := []ast.Option{{Name: "is_template", Value: &ast.Const{Kind: ast.String, Raw: "false"}}}
	return &ast.Alter{Kind: "DATABASE", Name: ast.Name{Parts: []string{name.Raw}}, Actions: []ast.AlterAction{{Kind: "SET", Options: options}}}
}

// dependentInOtherDatabases counts, for each other database, the objects that a role owns or has
// privileges on. It does not name them, because the current role may have no access to that database.
func (b *binder) dependentInOtherDatabases(role schema.ObjectID) (lines []string) {
	for _, database := range b.View().Objects(schema.DatabaseObject) {
		if database.ID == b.View().DatabaseID() {
			continue
		}
		view, count := b.View().In(database.ID), 0
		other := &binder{resolve.New(resolve.Options{View: view, Catalog: storedTables{view}})}
		for _, h := range other.holdings(bound.NewChange(view)) {
			if o := view.ObjectByID(h.id); (o == nil || !catalog.IsShared(o)) && (h.owner == role || names(h.acl, role)) {
				count++
			}
		}
		if count += len(other.policiesForRole(role)); count == 1 {
			lines = append(lines, "1 object in database "+database.Name)
		} else if count > 1 {
			lines = append(lines, fmt.Sprintf("%d objects in database %s", count, database.Name))
		}
	}
	return lines
}

// storedTables finds the tables of a database other than the session's. It has no system tables.
type storedTables struct{ view *catalog.View }

func (s storedTables) Table(namespace, name string) (t *schema.Table, virtual bool) {
	return s.view.Table(namespace, name), false
}
