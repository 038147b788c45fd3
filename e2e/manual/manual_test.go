package manual

import (
	"flag"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/planner/ddl"
	"github.com/dejaq/fasti/server/config"
	"github.com/dejaq/fasti/sql/function"
)

const root = "../.."

var record = flag.Bool("record", false, "write what psql prints into the output blocks of the manual")

var (
	// example matches an SQL block (group 1) and the output block after it (group 2), if any.
	example       = regexp.MustCompile("(?ms)^```sql\n(.*?)^```\n(?:\n*```output\n(.*?)^```\n)?")
	codeBlock     = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
	link          = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading       = regexp.MustCompile(`(?m)^#+ (.*)$`)
	punctuation   = regexp.MustCompile(`[^\pL\pN _-]`)
	trailingSpace = regexp.MustCompile(`(?m) +$`)
	flagInUsage   = regexp.MustCompile(`(?m)^  --?([a-z-]+)`)
)

func TestMain(m *testing.M) { fastitest.Main(m) }

// TestExamples runs the SQL examples of each page with psql and compares their output. Any
// version of psql will do, so make test runs them too if there is one.
func TestExamples(t *testing.T) {
	fastitest.Need(t, "psql")
	for _, page := range pages(t) {
		text := read(t, page)
		examples := example.FindAllStringSubmatchIndex(text, -1)
		require.Len(t, examples, strings.Count(text, "```sql"), "%s: an SQL block is indented or not closed", page)
		if len(examples) == 0 {
			continue
		}
		t.Run(filepath.Base(page), func(t *testing.T) {
			server := fastitest.Start(t, "--in-memory")
			var recorded strings.Builder
			copied := 0
			for _, at := range examples {
				sql, hasOutput := text[at[2]:at[3]], at[4] >= 0
				got := psql(t, server, sql, hasOutput)
				switch {
				case hasOutput && *record:
					recorded.WriteString(text[copied:at[4]] + got)
					copied = at[5]
				case hasOutput:
					require.Equal(t, text[at[4]:at[5]], got, "output of:\n%s", sql)
				}
			}
			if *record {
				require.NoError(t, os.WriteFile(filepath.Join(root, page), []byte(recorded.String()+text[copied:]), 0o644))
			}
		})
	}
}

// psql runs a script and returns what it prints. An SQL error fails the test unless mayFail is set.
func psql(t *testing.T, server *fastitest.Server, script string, mayFail bool) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "psql", "--no-psqlrc", "--quiet", "--pset=footer=off", server.DSN())
	if !mayFail {
		cmd.Args = append(cmd.Args, "--set=ON_ERROR_STOP=1")
	}
	cmd.Dir, cmd.Stdin = root, strings.NewReader(script)
	cmd.Env = append(os.Environ(), "PGCLIENTENCODING=UTF8", "PGTZ=UTC", "LC_ALL=C")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s\n%s", script, out)
	return strings.TrimRight(trailingSpace.ReplaceAllString(string(out), ""), "\n") + "\n"
}

// TestLinks checks that each relative link leads to a file, and to a heading if it names one.
func TestLinks(t *testing.T) {
	for _, page := range pages(t) {
		for _, match := range link.FindAllStringSubmatch(prose(t, page), -1) {
			to, err := url.Parse(match[1])
			require.NoError(t, err, page)
			if to.IsAbs() {
				continue
			}
			target := page
			if to.Path != "" {
				target = filepath.Join(filepath.Dir(page), to.Path)
			}
			_, err = os.Stat(filepath.Join(root, target))
			require.NoError(t, err, "%s links to %s", page, to)
			if to.Fragment != "" {
				require.Contains(t, anchors(t, target), to.Fragment, "%s links to %s", page, to)
			}
		}
	}
}

// TestReadme checks that the README stays short and links to every other page.
func TestReadme(t *testing.T) {
	readme := read(t, "README.md")
	require.LessOrEqual(t, strings.Count(readme, "\n"), 130, "README.md is too long: move details to docs/")
	unlisted := slices.DeleteFunc(pages(t), func(page string) bool {
		return page == "README.md" || strings.Contains(readme, "]("+page+")")
	})
	require.Empty(t, unlisted, "README.md does not link to these pages")
}

// TestFlags checks that the configuration page names every flag that fasti start --help prints.
func TestFlags(t *testing.T) {
	var usage strings.Builder
	_, err := config.Parse([]string{"--help"}, func(string) (string, bool) { return "", false }, &usage)
	require.ErrorIs(t, err, flag.ErrHelp)
	flags := flagInUsage.FindAllStringSubmatch(usage.String(), -1)
	require.NotEmpty(t, flags)
	page := read(t, "docs/configuration.md")
	var missing []string
	for _, match := range flags {
		if !strings.Contains(page, "`--"+match[1]+"`") {
			missing = append(missing, match[1])
		}
	}
	require.Empty(t, missing, "docs/configuration.md lacks these flags")
}

// TestLists checks that the manual lists every table option and every function that manages nodes.
func TestLists(t *testing.T) {
	tables, operations := read(t, "docs/tables.md"), read(t, "docs/operations.md")
	var options, functions []string
	for _, option := range ddl.OptionColumns() {
		if !strings.Contains(tables, "`"+option.Name+"`") {
			options = append(options, option.Name)
		}
	}
	for _, f := range function.All() {
		if function.ManagesNodes(f.Name) && !strings.Contains(operations, "`fasti."+f.Name+"(") {
			functions = append(functions, f.Name)
		}
	}
	require.Empty(t, options, "docs/tables.md lacks these options")
	require.Empty(t, functions, "docs/operations.md lacks these functions")
}

// pages returns the Markdown files in the root and in docs/, relative to the root.
func pages(t *testing.T) []string {
	t.Helper()
	var all []string
	for _, pattern := range []string{"*.md", "docs/*.md"} {
		files, err := filepath.Glob(filepath.Join(root, pattern))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range files {
			all = append(all, strings.TrimPrefix(file, root+"/"))
		}
	}
	return all
}

func read(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, page))
	require.NoError(t, err)
	return string(text)
}

// prose returns a page without its code blocks.
func prose(t *testing.T, page string) string {
	t.Helper()
	return codeBlock.ReplaceAllString(read(t, page), "")
}

// anchors returns the URL fragments of a page's headings, as GitHub derives them.
func anchors(t *testing.T, page string) []string {
	t.Helper()
	var all []string
	for _, match := range heading.FindAllStringSubmatch(prose(t, page), -1) {
		title := punctuation.ReplaceAllString(strings.ToLower(match[1]), "")
		all = append(all, strings.ReplaceAll(title, " ", "-"))
	}
	return all
}
