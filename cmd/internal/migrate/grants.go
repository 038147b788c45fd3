package migrate

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// This file takes back the privileges that pg_dump has written. Its script leads from an object's
// default privileges to the actual ones, so the opposite statements in reverse order lead back.

// anyWords matches as little SQL as possible, and never ends within a quoted name.
const anyWords = `(?:"[^"]*"|[^";])*?`

var (
	// The groups are the grantor's SET, the prefix of default privileges, the verb, what is granted, and the grantee.
	grantStatement = regexp.MustCompile(`(SET SESSION AUTHORIZATION ` + anyWords + `;\s*)?(ALTER DEFAULT PRIVILEGES ` + anyWords + `)?` +
		`(GRANT|REVOKE) (` + anyWords + `) (?:TO|FROM) (` + anyWords + `)(?: WITH GRANT OPTION)?;(\s*RESET SESSION AUTHORIZATION;)?`)
	// commentTarget matches a COMMENT up to its text.
	commentTarget = regexp.MustCompile(`^COMMENT ON ` + anyWords + ` IS `)
	// allowsWriting matches the grants that people revoke to stop writers.
	allowsWriting = regexp.MustCompile(`^GRANT [^"]*\b(ALL|INSERT|UPDATE|DELETE|TRUNCATE|CONNECT)\b`)
)

// invertGrants returns the script that reverts a script of privileges, and the grants among its statements.
func invertGrants(script string) (undo string, grants []string) {
	var inverse []string
	var grantor string
	for _, parts := range grantStatement.FindAllStringSubmatch(script, -1) {
		if parts[1] != "" {
			grantor = parts[1]
		}
		sql := parts[2] + "GRANT " + parts[4] + " TO " + parts[5] + ";"
		if parts[3] == "GRANT" {
			grants = append(grants, sql)
			sql = parts[2] + "REVOKE " + parts[4] + " FROM " + parts[5] + " CASCADE;"
		}
		if grantor != "" {
			sql = grantor + sql + "RESET SESSION AUTHORIZATION;"
		}
		if inverse = append(inverse, sql); parts[6] != "" {
			grantor = ""
		}
	}
	slices.Reverse(inverse)
	return strings.Join(inverse, "") + ";", grants
}

// withoutMaintain spells out ALL in the grants on tables of a pg_dump before version 17, which meant no MAINTAIN.
func withoutMaintain(script string) string {
	return grantStatement.ReplaceAllStringFunc(script, func(statement string) string {
		verb := grantStatement.FindStringSubmatchIndex(statement)[2*3] // where the third group begins
		if rest, isAll := strings.CutPrefix(statement[verb:], "GRANT ALL ON TABLE"); isAll {
			return statement[:verb] + "GRANT SELECT,INSERT,REFERENCES,DELETE,TRIGGER,TRUNCATE,UPDATE ON TABLE" + rest
		}
		return statement
	})
}

const withdrawalPrefix = "withdrawn: "

// rememberWithdrawals records the grants to writers among outdated steps. We cannot know whether they
// were revoked for good or only for the cutover, so the target loses them too, and the last run lists them.
func (m *migration) rememberWithdrawals(ctx context.Context, outdated []string) error {
	isGone := map[string]bool{}
	for _, key := range outdated {
		isGone[key] = true
	}
	var marks []*step
	for _, key := range outdated {
		r := m.journal.reversalOf(key)
		for _, grant := range r.Grants {
			if allowsWriting.MatchString(grant) && !isGone[r.Holder] {
				marks = append(marks, &step{label: withdrawalPrefix + grant})
			}
		}
	}
	return m.journal.mark(ctx, marks...)
}

func (m *migration) reportWithdrawals() {
	isGranted := map[string]bool{}
	for _, s := range m.plan.steps {
		for _, grant := range s.grants {
			isGranted[grant] = true
		}
	}
	for _, key := range slices.Sorted(maps.Keys(m.journal.steps)) {
		if grant, ok := strings.CutPrefix(key, withdrawalPrefix); ok && !isGranted[grant] {
			m.printOnce("note: the source has revoked or changed these grants, and so has the target; if that was only to stop the writers, run on the target:")
			m.printf("  %s", grant)
		}
	}
}
