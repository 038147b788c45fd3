package schema

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// No message uses a number twice. Two lines with one number would both store the same field of the input.
func TestFieldNumbersAreDistinct(t *testing.T) {
	source, err := os.ReadFile("encode.go")
	require.NoError(t, err)
	// A field without a ready-made kind is found by its putBytes, and is decoded by hand below that.
	number := regexp.MustCompile(`(?:\(c, |c\.(?:text|texts|flag|bits|ordinal|ordinals|message|typeOID|putBytes)\()(\d+), (.*)`)
	for _, function := range strings.Split(string(source), "\nfunc ")[1:] {
		seen := map[string]bool{}
		for _, match := range number.FindAllStringSubmatch(function, -1) {
			require.False(t, seen[match[1]], "field %s of %s", match[1], function)
			seen[match[1]] = !strings.Contains(match[2], "Successors") // which has one call for each direction
		}
	}
}
