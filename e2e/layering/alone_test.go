package layering

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// asksIfAlone matches the calls that tell whether other nodes or replicas exist.
var asksIfAlone = regexp.MustCompile(`\.([sS]hared|AllowsProvisional|AllowsFollowers|asksLeaders|Sole|sole\.Load|Spread)\(\)`)

// Each place that asks whether the node is alone has two paths, of which a test on one node sees only one.
// alone.txt counts those places in each file, and its numbers may only fall.
func TestFewPlacesAskIfAlone(t *testing.T) {
	var found strings.Builder
	for _, pkg := range packages(t) {
		files, err := filepath.Glob(filepath.Join("../..", pkg, "*.go"))
		require.NoError(t, err)
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") || strings.HasPrefix(pkg, "e2e/") {
				continue
			}
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			if calls := len(asksIfAlone.FindAll(source, -1)); calls > 0 {
				fmt.Fprintln(&found, pkg+"/"+filepath.Base(file), calls)
			}
		}
	}
	listed, err := os.ReadFile("alone.txt")
	require.NoError(t, err)
	require.ElementsMatch(t, strings.Split(string(listed), "\n"), strings.Split(found.String(), "\n"),
		"let both cases take one path; if a count has fallen, lower it in alone.txt")
}
