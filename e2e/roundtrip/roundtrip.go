package roundtrip

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

// Options adjust a Check. The zero value takes both copies.
type Options struct {
	// SkipBackup and SkipDump each leave out one of the copies.
	SkipBackup, SkipDump bool
	// ReadView reports whether to compare the rows of an ordinary view. By default none is read,
	// because a view may depend on the clock or have side effects. The name is qualified and quoted.
	ReadView func(name string) bool
	// Use, unless nil, is called with each copy after it has been compared.
	Use func(*fastitest.Server)
}

// method is a set of ways to copy a server.
type method int

const (
	backup method = 1 << iota
	dump
	both = backup | dump
)

// Check copies the server at dsn, a superuser's connection string, and returns what failed or
// differs. Nothing may write to the server meanwhile, which includes retention and row expiry.
// Each problem begins with "original: ", "backup: " or "pg_dump: ".
func Check(t testing.TB, dsn string, options Options) (problems []string) {
	t.Helper()
	if !options.SkipDump {
		fastitest.Need(t, fastitest.PostgresProgram("pg_dumpall"), fastitest.PostgresProgram("psql"))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	original, err := readFacts(ctx, dsn, options)
	if err != nil {
		return []string{"original: " + err.Error()}
	}
	try := func(name string, m method, copyTo func(target string) (notes string, failures []string)) {
		node := fastitest.Start(t, "--in-memory")
		defer node.Kill()
		notes, found := copyTo(node.DSN())
		// A backup that failed has restored nothing, whereas psql continues after an error.
		if len(found) == 0 || m == dump {
			if copied, err := readFacts(ctx, node.DSN(), options); err != nil {
				found = append(found, err.Error())
			} else {
				found = append(found, compare(original, copied, m)...)
			}
			if options.Use != nil {
				options.Use(node)
			}
		}
		if strings.Contains(notes, "retention_paused") { // the retention would have dropped restored rows
			found = slices.DeleteFunc(found, pausedRetention.MatchString)
		}
		for _, problem := range found {
			problems = append(problems, name+": "+problem)
		}
	}
	if !options.SkipBackup {
		try("backup", backup, func(target string) (string, []string) { return copyByBackup(t, dsn, target) })
	}
	if !options.SkipDump {
		try("pg_dump", dump, func(target string) (string, []string) { return copyByDump(ctx, dsn, target) })
	}
	return problems
}

// pausedRetention matches the differences that the pause of a retention causes.
var pausedRetention = regexp.MustCompile(`"policy_retention"|retention_paused=`)

// copyByBackup also returns what the restore has printed.
func copyByBackup(t testing.TB, source, target string) (out string, problems []string) {
	place := t.TempDir()
	defer func() { _ = os.RemoveAll(place) }()
	for _, args := range [][]string{
		{"backup", "--dsn", source, "--to", place},
		{"backup", "--to", place, "--verify"},
		{"restore", "--dsn", target, "--from", place},
	} {
		var err error
		if out, err = fastitest.Run(t, args...); err != nil {
			return out, []string{fmt.Sprintf("fasti %s: %v: %s", strings.Join(args, " "), err, out)}
		}
	}
	return out, nil
}

// builtIn matches the errors that every dump causes, because a new node has these objects.
var builtIn = regexp.MustCompile(`^(role|database) "(fasti|postgres)" already exists`)

// copyByDump returns one problem for each statement that fails. It has the error, and the statement
// after "STATEMENT:". notes has all messages of psql.
func copyByDump(ctx context.Context, source, target string) (notes string, problems []string) {
	var script, messages bytes.Buffer
	cmd := exec.CommandContext(ctx, fastitest.PostgresProgram("pg_dumpall"), "--no-password", "--dbname", source)
	cmd.Stdout, cmd.Stderr = &script, &messages
	if err := cmd.Run(); err != nil {
		return "", []string{fmt.Sprintf("pg_dumpall: %v: %s", err, &messages)}
	}
	messages.Reset()
	cmd = exec.CommandContext(ctx, fastitest.PostgresProgram("psql"), "-Xq", "--no-password", "--echo-errors", target)
	cmd.Stdin, cmd.Stderr = &script, &messages
	if err := cmd.Run(); err != nil {
		return "", []string{fmt.Sprintf("psql: %v: %s", err, &messages)}
	}
	for _, message := range strings.Split(messages.String(), "ERROR:  ")[1:] {
		if !builtIn.MatchString(message) {
			problems = append(problems, strings.TrimSpace(message))
		}
	}
	return messages.String(), problems
}

// Remember reads the definitions, privileges and rows of the server at dsn. It returns a function that lists
// how a server differs from that state, in all that a backup would restore.
func Remember(t testing.TB, dsn string) (differences func(dsn string) []string) {
	t.Helper()
	original, err := readFacts(t.Context(), dsn, Options{})
	require.NoError(t, err)
	return func(dsn string) []string {
		t.Helper()
		now, err := readFacts(t.Context(), dsn, Options{})
		require.NoError(t, err)
		return compare(original, now, backup)
	}
}
