package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// A variable that is nearly that of a flag is refused. Those of Kubernetes and of the other commands are not.
func TestMisspeltVariables(t *testing.T) {
	for name, meant := range map[string]string{
		"FASTI_HBAFILE": "FASTI_HBA_FILE", "FASTI_HBA": "FASTI_HBA_FILE", "fasti_tls_cert": "FASTI_TLS_CERT", "FASTI_DATA_DIR": "FASTI_DATA",
		"FASTI_MAX_MEMROY": "FASTI_MAX_MEMORY", "FASTI_LOG_STATEMENTS": "FASTI_LOG_STATEMENT",
		"FASTI_URL": "", "FASTI_SERVICE_HOST": "", "FASTI_PORT": "", "FASTI_SQL_PORT": "", "FASTI_TOKEN": "", "DATA": "",
	} {
		f := StartFlags()
		f.Environment = []string{name + "=x"}
		if _, err := f.Load(lookupIn(nil)); meant == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, "write it as "+meant+",", name)
		}
	}
}
