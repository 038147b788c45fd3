package layering

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
)

// TestIndirectDependencies lists everything that two programs link. Some releases of Prometheus's
// engine import a Kubernetes client, and its neighbouring packages import cloud SDKs.
func TestIndirectDependencies(t *testing.T) {
	require.NoError(t, gotest.DependOnSources())
	for pkg, unwanted := range map[string][]string{
		"server/embedded": {"github.com/prometheus/prometheus/"},
		"cmd/fasti":       {"k8s.io/client-go", "k8s.io/api", "github.com/aws/", "github.com/Azure/", "cloud.google.com/", "prometheus/tsdb\n"},
	} {
		list, err := exec.CommandContext(t.Context(), "go", "list", "-buildvcs=false", "-deps", module+pkg).Output()
		require.NoError(t, err)
		require.Contains(t, string(list), module+"server/node\n")
		for _, name := range unwanted {
			require.NotContains(t, string(list), name, pkg)
		}
	}
}
