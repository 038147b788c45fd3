package migrate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file keeps the roles that the migration has created equal to the source's. It never alters a
// role that the target had before, because other databases may rely on that.

// These begin the labels of steps.
const (
	rolePrefix       = "role "
	membershipPrefix = "grant of "
)

// rolePowers selects the attributes of a role that allow something, and noPowers takes them all away.
const (
	rolePowers = `pg_catalog.concat_ws(' ', CASE WHEN rolcanlogin THEN 'LOGIN' END, CASE WHEN rolsuper THEN 'SUPERUSER' END,
		CASE WHEN rolinherit THEN 'INHERIT' END, CASE WHEN rolcreaterole THEN 'CREATEROLE' END, CASE WHEN rolcreatedb THEN 'CREATEDB' END,
		CASE WHEN rolbypassrls THEN 'BYPASSRLS' END)`
	noPowers = "NOLOGIN NOSUPERUSER NOINHERIT NOCREATEROLE NOCREATEDB NOBYPASSRLS"
)

// addRoles adds the source's roles. targetPowers has an entry for each role of the target.
func (p *planner) addRoles(ctx context.Context, targetPowers map[string][]string) {
	catalog := "pg_roles" // it hides the passwords
	if len(p.query(ctx, "SELECT 1 WHERE has_table_privilege('pg_authid', 'SELECT')")) > 0 {
		catalog = "pg_authid"
	}
	sourcePowers := map[string][]string{}
	for _, row := range p.query(ctx, "SELECT rolname, "+rolePowers+", rolpassword, rolconnlimit, rolvaliduntil FROM "+catalog+" WHERE rolname !~ '^pg_' ORDER BY 1") {
		name, powers, verifier, expiry := row[0], strings.Fields(row[1]), row[2], row[4]
		sourcePowers[name] = powers
		s := &step{label: rolePrefix + name}
		if existing, exists := targetPowers[name]; exists && !p.journal.has(s) {
			p.noteSharedRole(name, powers, existing)
			continue
		}
		options := strings.Fields(noPowers)
		for i, option := range options {
			if power := strings.TrimPrefix(option, "NO"); slices.Contains(powers, power) {
				options[i] = power
			}
		}
		switch {
		case strings.HasPrefix(verifier, "SCRAM-SHA-256$"):
			options = append(options, "PASSWORD "+literal(verifier))
		case options[0] == "LOGIN": // Fasti would let every local client in as this role
			p.notes = append(p.notes, fmt.Sprintf("role %s has no readable SCRAM password, so it cannot log in until you run ALTER ROLE with LOGIN PASSWORD", name))
			if options[0] = ""; catalog == "pg_authid" { // an earlier password may have moved
				options[0] = "NOLOGIN PASSWORD NULL"
			}
		}
		role := "ROLE " + identifier(name) + " " + strings.Join(options, " ") + " CONNECTION LIMIT " + row[3]
		if expiry != "" {
			role += " VALID UNTIL " + literal(expiry)
		}
		s.sql, s.amendment = "CREATE "+role, "ALTER "+role
		p.add(s)
	}
	for _, name := range slices.Sorted(maps.Keys(targetPowers)) {
		for _, power := range targetPowers[name] {
			if _, exists := sourcePowers[name]; !exists && power == "INHERIT" { // its memberships are revoked
				continue
			}
			if mark := sharedPower(name, power); p.journal.has(mark) && !slices.Contains(sourcePowers[name], power) {
				p.refuse("withdrawal of the "+mark.label, "the target had this role before the migration; run ALTER ROLE "+identifier(name)+" NO"+power+" there")
			}
		}
	}
}

// sharedPower is the journal's record that the source has had an attribute of a role that the migration has not created.
func sharedPower(role, power string) *step {
	return &step{label: "attribute " + power + " of role " + role}
}

func (p *planner) noteSharedRole(name string, inSource, inTarget []string) {
	if slices.Contains(inTarget, "SUPERUSER") && !slices.Contains(inSource, "SUPERUSER") {
		p.notes = append(p.notes, fmt.Sprintf("role %s is a superuser only on the target, so its members, views, jobs and SECURITY DEFINER functions gain privileges", name))
	}
	p.notes = append(p.notes, fmt.Sprintf("role %s exists on the target, and keeps its attributes and password", name))
	for _, power := range inSource {
		p.marks = append(p.marks, sharedPower(name, power))
	}
}

// dropRoles drops the roles that the source has dropped. It must follow the steps that give their objects new owners.
func (m *migration) dropRoles(ctx context.Context) error {
	isPlanned := m.plan.keys()
	for key, r := range m.journal.steps {
		name, isRole := strings.CutPrefix(key, rolePrefix)
		if !isRole || isPlanned[key] || r.refusal != "" {
			continue
		}
		forget, outcome := m.journal.forget(key), "the target does too"
		err := m.journal.target.exec(ctx, forget+"DROP ROLE IF EXISTS "+identifier(name))
		if refusal := refusalOf(err); refusal != "" { // another database has begun to use it
			outcome = "it loses its attributes on the target, which cannot drop it: " + refusal
			err = m.journal.target.exec(ctx, forget+"ALTER ROLE "+identifier(name)+" "+noPowers)
		}
		if err != nil {
			return fmt.Errorf("failed to drop %s: %w", key, err)
		}
		m.printf("note: the source has dropped %s, so %s", key, outcome)
	}
	return nil
}
