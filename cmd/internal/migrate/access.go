package migrate

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// addAccess adds what pg_dump leaves out or ties to the database's name: roles, memberships, and the
// database's owner, privileges and settings.
func (p *planner) addAccess(ctx context.Context, target connection) error {
	rows, err := target.query(ctx, "SELECT rolname, current_database(), "+rolePowers+" FROM pg_roles")
	if err != nil {
		return err
	}
	powers := map[string][]string{}
	for _, row := range rows {
		powers[row[0]] = strings.Fields(row[2])
	}
	p.addRoles(ctx, powers)
	p.addMemberships(ctx)
	p.findSearchPath(ctx)
	database := identifier(rows[0][1])
	p.addDatabase(ctx, database)
	p.addSettings(ctx, database)
	return nil
}

// addMemberships names INHERIT unless both the role and its membership have it, because a later ALTER ROLE would not
// change the membership. Several grants of one role to one member count together.
func (p *planner) addMemberships(ctx context.Context) {
	for _, row := range p.query(ctx, `SELECT role, format('%I TO %I', role, member), can_set OR inherits OR NOT rolcreaterole, concat_ws(', ',
			CASE WHEN is_admin THEN 'ADMIN OPTION' END, CASE WHEN NOT can_set THEN 'SET FALSE' END, CASE WHEN NOT (inherits AND rolinherit) THEN 'INHERIT ' || inherits END),
			format('REVOKE %I FROM %I', role, member)
		FROM (SELECT r.rolname AS role, u.rolname AS member, u.rolinherit, u.rolcreaterole, bool_or(admin_option) AS is_admin,
				bool_or(coalesce((to_jsonb(m)->>'set_option')::bool, true)) AS can_set,
				bool_or(coalesce((to_jsonb(m)->>'inherit_option')::bool, u.rolinherit)) AS inherits
			FROM pg_auth_members m JOIN pg_roles r ON r.oid = roleid JOIN pg_roles u ON u.oid = m.member
			WHERE u.rolname !~ '^pg_' GROUP BY 1, 2, 3, 4) g ORDER BY 2`) {
		role, grant, isNeeded, options := row[0], row[1], row[2] == "t", row[3]
		if options != "" {
			grant += " WITH " + options
		}
		switch {
		case !isNeeded: // since PostgreSQL 16, CREATE ROLE gives its creator such a grant
			p.notes = append(p.notes, fmt.Sprintf("the grant of %s is left out, because it gives no privileges; "+
				"in Fasti, a role with CREATEROLE administers all roles but superusers", row[1]))
		case strings.HasPrefix(role, "pg_"): // Fasti cannot grant all of the predefined roles
			p.add(&step{label: "privileges from the " + membershipPrefix + grant, sql: "GRANT " + grant, undo: row[4], isOptional: true})
		default:
			p.add(&step{label: membershipPrefix + grant, sql: "GRANT " + grant, undo: row[4]})
		}
	}
}

// findSearchPath collects the schemas in which the source's sessions look for names: first those of the
// database's setting, then those of its roles. pg_catalog stays implicit, and so comes before all of them.
func (p *planner) findSearchPath(ctx context.Context) {
	var schemas []string
	for _, row := range p.query(ctx, `SELECT substr(setting, length('search_path=') + 1)
		FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase, unnest(setconfig) setting
		WHERE (setdatabase = 0 OR datname = current_database()) AND setting ^@ 'search_path=' ORDER BY setrole, setdatabase DESC`) {
		schemas = append(schemas, pathLiterals(row[0])...)
	}
	// The server's own configuration may have a path too.
	for _, row := range p.query(ctx, "SELECT reset_val FROM pg_settings WHERE name = 'search_path'") {
		schemas = append(schemas, pathLiterals(row[0])...)
	}
	var path []string
	for _, schema := range append(schemas, "'public'") {
		if !slices.Contains(path, schema) && !slices.Contains([]string{"''", "'$user'", "'pg_catalog'", "'pg_temp'"}, schema) {
			path = append(path, schema)
		}
	}
	p.searchPath = strings.Join(path, ", ")
}

// pathLiterals returns the elements of a search_path as literals.
func pathLiterals(path string) (literals []string) {
	for _, element := range pathElement.FindAllStringSubmatch(path, -1) {
		literals = append(literals, literal(strings.ReplaceAll(element[1], `""`, `"`)+strings.ToLower(element[2])))
	}
	return literals
}

func (p *planner) addDatabase(ctx context.Context, database string) {
	for _, row := range p.query(ctx, `SELECT format('ALTER DATABASE %s OWNER TO %s;', target, datdba::regrole),
			(SELECT format('REVOKE CONNECT, TEMPORARY ON DATABASE %s FROM PUBLIC;', target)
				|| CASE WHEN cardinality(datacl) > 0 THEN format('REVOKE ALL ON DATABASE %s FROM %s;', target, datdba::regrole) ELSE '' END
				|| concat(string_agg(format('GRANT %s ON DATABASE %s TO %s%s;', privilege_type, target,
				CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END, CASE WHEN is_grantable THEN ' WITH GRANT OPTION' END), ''))
				FROM aclexplode(CASE WHEN cardinality(datacl) > 0 THEN datacl END) HAVING datacl IS NOT NULL),
			CASE WHEN datcollate !~ '^(C|POSIX)($|\.)' THEN datcollate END
		FROM pg_database, (VALUES (`+literal(database)+`)) v (target) WHERE datname = current_database()`) {
		s := p.add(&step{label: "owner and privileges of the database", sql: row[0], isDefinition: true})
		if s.undo, s.grants = invertGrants(row[1]); row[1] != "" { // CREATE is no default, so the undo must not grant it
			s.sql += "REVOKE CREATE ON DATABASE " + database + " FROM PUBLIC;" + row[1]
		}
		if row[2] != "" {
			p.notes = append(p.notes, fmt.Sprintf("the source sorts text by the collation %s, but Fasti sorts it by bytes", row[2]))
		}
	}
}

var pathElement = regexp.MustCompile(`"((?:[^"]|"")*)"|([^\s,]+)`)

// addSettings confines the settings of roles to the target database, because the roles may be in
// use in others.
func (p *planner) addSettings(ctx context.Context, database string) {
	rows := p.query(ctx, `SELECT DISTINCT ON (setrole, split_part(setting, '=', 1)) nullif(setrole, 0)::regrole, setting
		FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase, unnest(setconfig) setting
		WHERE (setdatabase = 0 OR datname = current_database()) AND setting !~ '^timescaledb\.(restoring|telemetry_level)='
		ORDER BY setrole, split_part(setting, '=', 1), setdatabase DESC`)
	for _, row := range append(rows, p.serverDefaults(ctx, rows)...) {
		name, value, _ := strings.Cut(row[1], "=")
		values := []string{literal(value)}
		if name == "search_path" && value != "" {
			values = pathLiterals(value)
		}
		holder, object := "the database", "DATABASE "+database
		if row[0] != "" {
			holder, object = "role "+row[0], "ROLE "+row[0]+" IN "+object
		}
		s := &step{
			label: "setting " + name + " of " + holder, phase: afterVerification,
			sql:  fmt.Sprintf("ALTER %s SET %s TO %s", object, identifier(name), strings.Join(values, ", ")),
			undo: fmt.Sprintf("ALTER %s RESET %s", object, identifier(name)),
		}
		// For a whole database, this setting is how writers are stopped. For a role, it may be meant to last.
		if name == "default_transaction_read_only" && isOn.MatchString(value) {
			if row[0] == "" {
				p.notes = append(p.notes, "the "+s.label+" is left out, so that the target takes writes")
				continue
			}
			p.notes = append(p.notes, "the "+s.label+" moves too; if it was only to stop the writers, run on the target afterwards: "+s.undo)
		}
		p.add(s)
	}
}

// resultSettings change what an application reads or writes. Each has the spellings of Fasti's default.
var resultSettings = map[string][]string{
	"TimeZone": {"UTC", "Etc/UTC", "GMT", "Etc/GMT"}, "DateStyle": {"ISO, MDY"}, "IntervalStyle": {"postgres"}, "bytea_output": {"hex"},
	"default_transaction_isolation": {"read committed"}, "search_path": {`"$user", public`, `"$user",public`},
	"transform_null_equals": {"off"}, "array_nulls": {"on"}, "timezone_abbreviations": {"Default"},
}

// serverDefaults returns the resultSettings that the source has from its server's configuration, in the form of the
// stored settings. It leaves out those that the database overrides.
func (p *planner) serverDefaults(ctx context.Context, stored [][]string) (rows [][]string) {
	for _, name := range slices.Sorted(maps.Keys(resultSettings)) {
		if slices.ContainsFunc(stored, func(row []string) bool {
			return row[0] == "" && strings.HasPrefix(strings.ToLower(row[1]), strings.ToLower(name)+"=")
		}) {
			continue
		}
		switch value, isKnown := p.serverDefault(ctx, name); {
		case !isKnown:
			p.refuse("default of "+name+" on the source's server", "a setting of this role or connection hides it; unset that, or store the default with ALTER DATABASE")
		case value != "" && !slices.ContainsFunc(resultSettings[name], func(usual string) bool { return strings.EqualFold(usual, value) }):
			rows = append(rows, []string{"", name + "=" + value})
		}
	}
	return rows
}

// serverDefault returns the value with which a session starts if neither its role nor its client sets one. It is
// empty for PostgreSQL's built-in default.
func (p *planner) serverDefault(ctx context.Context, name string) (value string, isKnown bool) {
	p.query(ctx, "SAVEPOINT server_default")
	p.query(ctx, "RESET "+name)
	rows := p.query(ctx, "SELECT setting, source IN ('user', 'database user', 'client'), current_setting('is_superuser') FROM pg_settings WHERE name = "+literal(name))
	p.query(ctx, "ROLLBACK TO server_default")
	p.query(ctx, "RELEASE server_default")
	switch {
	case len(rows) == 0:
		return "", true
	case rows[0][1] == "f":
		return rows[0][0], true
	case rows[0][2] != "on":
		return "", false
	}
	for _, row := range p.query(ctx, "SELECT setting FROM pg_file_settings WHERE applied AND lower(name) = lower("+literal(name)+") ORDER BY seqno") {
		value = row[0]
	}
	return value, true
}

// isOn matches the spellings of true in a setting.
var isOn = regexp.MustCompile(`(?i)^(on|[ty1])`)
