package migrate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"
)

// timescaleSchemas matches the schemas that belong to TimescaleDB and its toolkit.
const timescaleSchemas = "(_timescaledb_(internal|catalog|config|cache|functions|debug)|timescaledb_(information|experimental)|toolkit_experimental)"

var errDumpBlocked = errors.New("pg_dump cannot lock a table of the source")

// concurrentDDL matches the complaints about an object that is locked, or has been dropped since the snapshot.
var concurrentDDL = regexp.MustCompile(`LOCK TABLE|cache lookup failed|could not open relation|appears to be empty|ERROR: .* does not exist`)

// dumpSchema runs pg_dump at a snapshot. The password travels in the environment, because every
// user of the machine can read a command line.
func (m *migration) dumpSchema(ctx context.Context, snapshot string, patience time.Duration) ([]entry, error) {
	dsn, err := withoutPassword(m.Source)
	if err != nil {
		return nil, err
	}
	// With our name, pg_dump gives way like our own sessions. The last value of an option counts.
	switch name := m.source.RuntimeParams["application_name"]; {
	case !dsnURL.MatchString(dsn):
		dsn += " application_name='" + name + "'"
	case strings.Contains(dsn, "?"):
		dsn += "&application_name=" + url.PathEscape(name)
	default:
		dsn += "?application_name=" + url.PathEscape(name)
	}
	cmd := exec.CommandContext(ctx, m.PgDump, "--format=custom", "--schema-only", "--no-password", "--encoding=UTF8", "--no-subscriptions",
		fmt.Sprint("--lock-wait-timeout=", patience.Milliseconds()), "--exclude-schema="+timescaleSchemas, "--snapshot="+snapshot, "--dbname="+dsn)
	// The text of a definition must be the same in each run, and mean the same on the target.
	cmd.Env = append(os.Environ(), "PGPASSWORD="+m.source.Password, "PGTZ=UTC", "PGOPTIONS="+os.Getenv("PGOPTIONS")+" -c standard_conforming_strings=on")
	var complaints bytes.Buffer
	cmd.Stderr = &complaints
	archive, err := cmd.Output()
	if err != nil && concurrentDDL.Match(complaints.Bytes()) && !strings.Contains(complaints.String(), "permission denied") {
		return nil, fmt.Errorf("%w:\n%s", errDumpBlocked, &complaints)
	}
	if err != nil {
		return nil, fmt.Errorf("failed to read the schema: %w\n%sThis needs a pg_dump that is at least as new as the source; name it with --pg-dump", err, &complaints)
	}
	entries, err := parseArchive(archive)
	// The options of a connection string replace PGOPTIONS. The target would then double every backslash.
	if slices.ContainsFunc(entries, func(e entry) bool { return e.kind == "STDSTRINGS" && strings.Contains(e.create, "'off'") }) {
		return nil, errors.New("add -c standard_conforming_strings=on to the options of the source's connection string")
	}
	// For an index or a trigger that has been dropped since the snapshot, pg_dump writes an empty statement.
	if i := slices.IndexFunc(entries, func(e entry) bool { return strings.HasPrefix(e.create, ";") }); i >= 0 {
		return nil, fmt.Errorf("%w: %s", errTableReplaced, entries[i].name)
	}
	return entries, err
}

var (
	dsnSetting = regexp.MustCompile(`(?s)([^\s=]+)\s*=\s*('(?:[^'\\]|\\.)*'|(?:[^\s\\]|\\.)*)`)
	// The groups are the scheme, the user, the hosts with the database, and the parameters.
	dsnURL = regexp.MustCompile(`(?s)^(postgres(?:ql)?://)(?:([^:/?]*)(?::[^/]*)?@)?([^?]*)\??(.*)$`)
)

// withoutPassword removes the password from a valid connection string of either form.
func withoutPassword(dsn string) (string, error) {
	var kept []string
	var err error
	keep := func(key, setting string) {
		if key == "sslpassword" { // it has no environment variable
			err = errors.New("sslpassword would appear in the command line of pg_dump; put it into a service file")
		} else if key != "password" && key != "" {
			kept = append(kept, setting)
		}
	}
	parts := dsnURL.FindStringSubmatch(dsn)
	if parts == nil {
		for _, setting := range dsnSetting.FindAllStringSubmatch(dsn, -1) {
			keep(setting[1], setting[0])
		}
		return strings.Join(kept, " "), err
	}
	for setting := range strings.SplitSeq(parts[4], "&") {
		key, _, _ := strings.Cut(setting, "=")
		key, _ = url.QueryUnescape(key) // an invalid key becomes empty, and is left out
		keep(key, setting)
	}
	if parts[2] != "" {
		parts[2] += "@"
	}
	return strings.TrimSuffix(parts[1]+parts[2]+parts[3]+"?"+strings.Join(kept, "&"), "?"), err
}
