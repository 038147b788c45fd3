package clients

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// TestCertificate has clients verify the certificate in the operator's files, which
// they replace while the node runs.
func TestCertificate(t *testing.T) {
	gotest.Slow(t)
	dir := t.TempDir()
	cert, key := filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key")
	write := func(at time.Time) {
		private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		require.NoError(t, err)
		c := &x509.Certificate{
			SerialNumber: big.NewInt(at.Unix()), DNSNames: []string{"localhost"}, NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		}
		der, err := x509.CreateCertificate(rand.Reader, c, c, private.Public(), private)
		require.NoError(t, err)
		secret, err := x509.MarshalPKCS8PrivateKey(private)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), 0o600))
		require.NoError(t, os.WriteFile(cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
		require.NoError(t, os.Chtimes(cert, at, at))
	}
	write(time.Now().Add(-time.Hour))
	s := fastitest.Start(t, "--in-memory", "--tls-cert", cert, "--tls-key", key)
	dsn := strings.Replace(strings.Replace(s.DSN(), "127.0.0.1", "localhost", 1), "sslmode=disable", "sslmode=verify-full&sslrootcert="+cert, 1)
	require.Contains(t, dsn, "verify-full")
	connect := func() {
		c, err := pgx.Connect(t.Context(), dsn)
		require.NoError(t, err)
		defer func() { require.NoError(t, c.Close(t.Context())) }()
		var one int
		require.NoError(t, c.QueryRow(t.Context(), "SELECT 1").Scan(&one))
	}
	connect()
	write(time.Now())
	connect()
	require.Contains(t, printed(t, "", "psql", "-X", "-c", `\conninfo`, dsn), "SSL connection")

	direct := dsn + "&sslnegotiation=direct"
	require.Equal(t, "t\n", printed(t, "", fastitest.PostgresProgram("psql"), "-XAt", "-c", "SELECT ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()", direct))
	// A client that begins with TLS must name the protocol.
	unnamed, err := tls.Dial("tcp", s.SQL, &tls.Config{InsecureSkipVerify: true})
	require.NoError(t, err)
	_, err = unnamed.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
	_ = unnamed.Close() // the server has closed it already

	// libpq binds the proof of the password to the certificate that it saw, the replaced one.
	_, err = s.Connect(t).Exec(t.Context(), "CREATE USER app PASSWORD 'secret'")
	require.NoError(t, err)
	for _, mode := range []string{"require", "disable"} {
		bound := strings.Replace(dsn, "postgres@", "app:secret@", 1) + "&channel_binding=" + mode
		require.Contains(t, printed(t, "", "psql", "-X", "-c", `\conninfo`, bound), `as user "app"`)
	}
}
