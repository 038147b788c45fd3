package resolve

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/planner/privilege"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/format"
	"github.com/dejaq/fasti/sql/value"
)

// This file interprets SQL that an earlier release has stored without its author's search path and
// settings. docs/stored-sql.md states the rules.

// homeOf returns the schema of an object that was stored without one, or "" if no schema has the name.
// find returns the ID of the object of that name in a schema, or 0.
//
// A wrong choice would write to the wrong table, or run a stranger's trigger with the privileges of the
// definition's owner. So doubt is an error.
func (r *Resolver) homeOf(name string, find func(namespace string) schema.ObjectID) (string, error) {
	s := r.Stored
	var all, older, newer []string
	for _, ns := range r.View().Namespaces() {
		id := find(ns)
		if id == 0 || schema.TemporaryNamespace(ns) && ns != s.Namespace {
			continue
		}
		all = append(all, ns)
		// IDs increase. OR REPLACE and ALTER keep the definition's ID, so a dependency also proves that
		// an object was there first. A text that is only being printed has no ID.
		if id <= s.ID || s.dependsOn(id) || s.ID == 0 {
			older = append(older, ns)
		} else if r.hasTrustedOwner(id) {
			newer = append(newer, ns)
		}
	}
	if len(all) == 0 {
		return "", nil
	}
	if ns := cmp.Or(s.firstInDeclaredPath(older), s.firstInDeclaredPath(newer)); ns != "" {
		return ns, nil
	}
	candidates := older
	if len(older) == 0 {
		candidates = newer
	}
	if len(candidates) > 1 {
		// If a dependency and public disagree, both stay: the body may copy rows between namesakes.
		candidates = slices.DeleteFunc(candidates, func(ns string) bool { return !r.isLikelyMeant(ns, find(ns)) })
	}
	if len(candidates) == 1 {
		return candidates[0], nil
	}
	return "", r.errNameInDoubt(name, all)
}

// firstInDeclaredPath returns the one of the schemas that a function's SET search_path has first, or "".
func (s *Stored) firstInDeclaredPath(namespaces []string) string {
	if s.Function == nil {
		return ""
	}
	path, _ := DeclaredPath(s.Function)
	for _, ns := range path {
		if slices.Contains(namespaces, ns) {
			return ns
		}
	}
	return ""
}

// isLikelyMeant reports whether there is a reason to prefer an object to its namesakes.
func (r *Resolver) isLikelyMeant(namespace string, id schema.ObjectID) bool {
	s := r.Stored
	// Age does not protect a SECURITY DEFINER function here, because a stranger can rename an old table.
	isSafe := s.Function == nil || !s.Function.SecurityDefiner || r.hasTrustedOwner(id)
	return s.dependsOn(id) || namespace == "public" && s.Namespace == "public" && isSafe
}

// hasTrustedOwner reports whether an object belongs to the definition's owner or to a superuser.
func (r *Resolver) hasTrustedOwner(id schema.ObjectID) bool {
	var owner schema.ObjectID
	if t := r.View().TableByID(schema.TableID(id)); t != nil {
		owner = t.Owner
	} else if o := r.View().ObjectByID(id); o != nil {
		owner = o.Owner
	} else {
		return false
	}
	return owner == r.Stored.Owner || privilege.Superuser(r.View(), cmp.Or(owner, schema.BootstrapRole))
}

func (r *Resolver) errNameInDoubt(name string, namespaces []string) error {
	holder, how := "a definition", "Define the expression or query again"
	if t := r.View().TableByID(schema.TableID(r.Stored.ID)); t != nil {
		holder = format.Ident(t.Namespace) + "." + format.Ident(t.Name)
	} else if o := r.View().ObjectByID(r.Stored.ID); o != nil {
		holder = format.Ident(o.Namespace) + "." + format.Ident(o.Name)
		if o.Domain == nil {
			how = "Define it again with CREATE OR REPLACE"
		}
	}
	return sqlerr.New(sqlerr.AmbiguousAlias, "cannot tell which \"%s\" is meant in %s", name, holder).
		WithDetail("An earlier release stored the name without its schema. It now exists in: %s.", strings.Join(namespaces, ", ")).
		WithHint("%s, and name the schema.", how)
}

// authorSettings returns the settings, as name=value, that the current body has in a new session of its
// owner. The last one of a name counts.
func (r *Resolver) authorSettings() []string {
	owner := cmp.Or(r.Stored.Owner, schema.BootstrapRole)
	var ofDatabase, ofRole, ofBoth []string
	if o := r.View().ObjectByID(owner); o != nil && o.Role != nil {
		ofRole = o.Role.Settings
	}
	if database := r.View().Database(); database != nil {
		for _, s := range database.Settings {
			switch s.Role {
			case 0:
				ofDatabase = append(ofDatabase, s.Text)
			case owner:
				ofBoth = append(ofBoth, s.Text)
			default: // for another role
			}
		}
	}
	return slices.Concat(ofDatabase, ofRole, ofBoth, r.Stored.Function.Settings)
}

// applyTimeSettings makes values read dates and times by the TimeZone and DateStyle among settings.
// The literals that this release stores read the same under all of them.
func applyTimeSettings(values *value.Settings, settings []string) {
	for _, setting := range settings {
		switch name, text, _ := strings.Cut(setting, "="); strings.ToLower(name) {
		case "timezone":
			if hours, err := strconv.ParseFloat(text, 64); err == nil {
				values.Zone = value.FixedZone(int(hours * 3600))
			} else if zone, ok := values.Zones.Load(text); ok {
				values.Zone = zone
			}
		case "datestyle":
			values.DateOrder = cmp.Or(dateOrder(text), values.DateOrder)
		}
	}
}

// dateOrder returns the order of fields that a value of DateStyle sets, or "".
func dateOrder(style string) (order string) {
	for word := range strings.SplitSeq(strings.ToUpper(style), ",") {
		switch word = strings.Trim(word, ` "`); {
		case word == "YMD":
			order = word
		case word == "DMY", strings.HasPrefix(word, "EURO"), word == "GERMAN" && order == "":
			order = "DMY"
		case word == "MDY", word == "US", strings.HasPrefix(word, "NONEURO"):
			order = "MDY"
		}
	}
	return order
}
