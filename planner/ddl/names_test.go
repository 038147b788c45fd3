package ddl

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Names are cut where PostgreSQL cuts them, and never inside a character.
func TestObjectName(t *testing.T) {
	long := "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa" // 63
	require.Equal(t, "t_pkey", objectName("t", "pkey"))
	require.Equal(t, long[:58]+"_pkey", objectName(long, "pkey"))
	require.Equal(t, long[:57]+"_pkey", objectName(long[:57]+"ä"+long[:4], "pkey"))
}
