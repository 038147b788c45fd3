package schema

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzParseSize checks that a size which parses is not negative, and reads the same after it is written.
func FuzzParseSize(f *testing.F) {
	for _, seed := range []string{"0", "10GB", " 1.5 mb ", "1025B", "4096PB", "1e9kB", "-1MB", "."} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if size, ok := ParseSize(text); ok {
			again, ok := ParseSize(FormatSize(size))
			require.True(t, ok && size >= 0)
			require.Equal(t, size, again)
		}
	})
}
