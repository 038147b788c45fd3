package manual

import (
	"path/filepath"
	"regexp"
	"testing"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/e2e/previous"
)

// wording matches what a release may change in the output of psql: the messages, and whatever follows the head of a plan.
var wording = regexp.MustCompile(`(?m)^(ERROR):.*|^(?:NOTICE|WARNING|DETAIL|HINT|CONTEXT):.*\n|^ *(QUERY PLAN)\n(?:.+\n)*`)

// TestEarlierExamples runs the examples in the manual of an earlier release, and compares their output.
func TestEarlierExamples(t *testing.T) {
	t.Chdir(filepath.Join(previous.Sources(t), "e2e", "logictest")) // from here, root leads to that release
	for _, page := range pages(t) {
		examples := example.FindAllStringSubmatch(read(t, page), -1)
		if len(examples) == 0 {
			continue
		}
		t.Run(filepath.Base(page), func(t *testing.T) {
			server := fastitest.Start(t, "--in-memory")
			for _, match := range examples {
				sql, want, isCorrected := match[1], match[2], previous.IsCorrected(match[1])
				got := psql(t, server, sql, want != "" || isCorrected)
				if want != "" && !isCorrected && wording.ReplaceAllString(want, "$1$2") != wording.ReplaceAllString(got, "$1$2") {
					t.Errorf("%s\nwas\n%s\nnow\n%s", sql, want, got)
				}
			}
		})
	}
}
