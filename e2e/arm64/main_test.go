package arm64

import (
	"os"
	"testing"

	"github.com/dejaq/fasti/e2e/fastitest"
)

func TestMain(m *testing.M) { fastitest.Main(m) }

// arm64Binary returns the path of the server's arm64 build, and skips the test if there is none.
func arm64Binary(t *testing.T) string {
	t.Helper()
	path := os.Getenv("FASTI_ARM64")
	if path == "" {
		t.Skip("needs the arm64 binary; run by make test-arm64")
	}
	return path
}
