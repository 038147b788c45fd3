package cluster

import (
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
)

const monitoringFiles = "../../cmd/fasti/deploy/monitoring/"

var (
	// selector matches the name of a metric (group 1) and its labels (group 2), if it has any.
	selector = regexp.MustCompile(`\b((?:fasti|process|go)_\w+)(?:\{([^}]*)\})?`)
	// labelPair matches a label's name, its operator and its value.
	labelPair = regexp.MustCompile(`(\w+)(=|!=|=~)"([^"]*)"`)
	grouping  = regexp.MustCompile(`\b(?:by|on) \(([^)]*)\)`)
	// manualRow matches the first two cells of a row in a table of metrics.
	manualRow = regexp.MustCompile("(?m)^\\| (`fasti_[^|]*)\\|([^|]*)\\|")
	codeWord  = regexp.MustCompile("`(\\w+)`")
)

// exported has the values of the labels of each metric.
type exported map[string]map[string][]string

func readExported(t *testing.T, c *fastitest.Cluster) exported {
	t.Helper()
	all := exported{}
	for _, n := range c.Nodes {
		for series := range n.Metrics(t) {
			name, labels, _ := strings.Cut(series, "{")
			if all[name] == nil {
				all[name] = map[string][]string{}
			}
			for _, pair := range labelPair.FindAllStringSubmatch(labels, -1) {
				all[name][pair[1]] = append(all[name][pair[1]], pair[3])
			}
		}
	}
	return all
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func firstGroups(re *regexp.Regexp, text string) (list []string) {
	for _, match := range re.FindAllStringSubmatch(text, -1) {
		list = append(list, match[1])
	}
	return list
}

// checkManual checks that the manual lists exactly the exported metrics, with their labels, and
// exactly the shipped alerts.
func checkManual(t *testing.T, all exported) {
	t.Helper()
	manual := readText(t, "../../docs/monitoring.md")
	listed, actual := map[string][]string{}, map[string][]string{}
	for _, row := range manualRow.FindAllStringSubmatch(manual, -1) {
		for _, name := range firstGroups(codeWord, row[1]) {
			listed[name] = slices.Sorted(slices.Values(firstGroups(codeWord, row[2])))
		}
	}
	for name, labels := range all {
		// The series that ends in _count stands for its histogram.
		if strings.HasPrefix(name, "fasti_") && !strings.HasSuffix(name, "_bucket") && !strings.HasSuffix(name, "_sum") {
			actual[strings.TrimSuffix(name, "_count")] = slices.Sorted(maps.Keys(labels))
		}
	}
	require.Equal(t, actual, listed)

	alerts := firstGroups(regexp.MustCompile(`- alert: (\w+)`), readText(t, monitoringFiles+"alerts.yml"))
	require.Equal(t, alerts, firstGroups(regexp.MustCompile("(?m)^\\| `(Fasti\\w+)`"), manual))
}

// checkQueries checks that the alerts and the dashboard name only metrics, labels and values of
// labels that exist.
func checkQueries(t *testing.T, all exported) {
	t.Helper()
	queries := firstGroups(regexp.MustCompile(`(?m)^ +expr: (.*)$`), readText(t, monitoringFiles+"alerts.yml"))
	require.NotEmpty(t, queries)
	var dashboard struct {
		Templating struct{ List []struct{ Query string } }
		Panels     []struct {
			Type, Title string
			Targets     []struct{ Expr string }
		}
	}
	require.NoError(t, json.Unmarshal([]byte(readText(t, monitoringFiles+"dashboard.json")), &dashboard))
	require.NotEmpty(t, dashboard.Panels)
	for _, variable := range dashboard.Templating.List {
		queries = append(queries, variable.Query)
	}
	for _, panel := range dashboard.Panels {
		require.Equal(t, panel.Type == "row", len(panel.Targets) == 0, panel.Title)
		for _, target := range panel.Targets {
			require.Regexp(t, selector, target.Expr, panel.Title)
			queries = append(queries, target.Expr)
		}
	}
	for _, query := range queries {
		known := []string{"job", "instance"} // Prometheus adds these labels
		for _, match := range selector.FindAllStringSubmatch(query, -1) {
			labels, ok := all[match[1]]
			require.True(t, ok, "no metric %s for %s", match[1], query)
			known = slices.AppendSeq(known, maps.Keys(labels))
			for _, pair := range labelPair.FindAllStringSubmatch(match[2], -1) {
				if pair[1] != "job" && pair[1] != "instance" {
					require.Subset(t, labels[pair[1]], strings.Split(pair[3], "|"), query)
				}
			}
		}
		for _, labels := range firstGroups(grouping, query) {
			require.Subset(t, known, strings.Split(labels, ", "), query)
		}
	}
}
