package policy

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCheckUnit(t *testing.T) {
	for _, text := range []string{"30", " 1.5 ", "@ 30", "6m", "6 M", "1y6m"} {
		require.Error(t, CheckUnit("retention", text), text)
	}
	for _, text := range []string{"0", "30d", "6 mon", "6 min", "6ms", "1h30m", "P6M", "00:30:00"} {
		require.NoError(t, CheckUnit("retention", text), text)
	}
}
