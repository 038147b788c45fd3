package access

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

// identity is a certificate with its key, in memory and in files.
type identity struct {
	tls.Certificate
	certFile, keyFile string
}

// issue makes a certificate that is valid for a time from now. Without an issuer it is an authority.
func issue(t *testing.T, issuer *identity, name string, validFor time.Duration) *identity {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	return issueFor(t, key, issuer, name, validFor, func(*x509.Certificate) {})
}

// issueFor is issue for a given key. edit may change the certificate before it is signed.
func issueFor(t *testing.T, key crypto.Signer, issuer *identity, name string, validFor time.Duration, edit func(*x509.Certificate)) *identity {
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-24 * time.Hour), NotAfter: time.Now().Add(validFor),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: issuer == nil, BasicConstraintsValid: true,
	}
	if edit(c); issuer == nil {
		issuer = &identity{Certificate: tls.Certificate{Leaf: c, PrivateKey: key}}
	}
	der, err := x509.CreateCertificate(rand.Reader, c, issuer.Leaf, key.Public(), issuer.PrivateKey)
	require.NoError(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	dir := t.TempDir()
	id := &identity{certFile: filepath.Join(dir, "crt"), keyFile: filepath.Join(dir, "key")}
	require.NoError(t, os.WriteFile(id.certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	require.NoError(t, os.WriteFile(id.keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), 0o600))
	id.Certificate, err = tls.LoadX509KeyPair(id.certFile, id.keyFile)
	require.NoError(t, err)
	return id
}

// startWithAuthority runs a node with certificate rules for the addresses 127.0.0.1 to 127.0.0.4, and returns
// a client that uses TLS without a certificate.
func startWithAuthority(t *testing.T) (c client, authority *identity) {
	authority = issue(t, nil, "authority", time.Hour)
	server := issue(t, authority, "server", time.Hour)
	rules := writeRules(t, `
		hostnossl all postgres all trust
		hostssl all all 127.0.0.1/32 cert
		hostssl all all 127.0.0.2/32 trust clientcert=verify-ca
		hostssl all all 127.0.0.3/32 scram-sha-256 clientcert=verify-full
		hostssl all all 127.0.0.4/32 trust clientcert=verify-full`)
	c = start(t, "--hba-file", rules, "--tls-client-ca", authority.certFile, "--tls-cert", server.certFile, "--tls-key", server.keyFile)
	c.connect("").run("CREATE ROLE ann LOGIN SUPERUSER PASSWORD 'pw'")
	c.tls = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	c.tls.RootCAs.AddCert(authority.Leaf)
	return c, authority
}

func (c client) showing(id *identity) client {
	if c.tls = c.tls.Clone(); id != nil {
		c.tls.Certificates = []tls.Certificate{id.Certificate}
	}
	return c
}

// TestCertificates logs in as ann on both ports, with each kind of certificate under each kind of rule.
func TestCertificates(t *testing.T) {
	c, authority := startWithAuthority(t)
	other := issue(t, nil, "authority", time.Hour)
	ann, bob, foreign, expired := issue(t, authority, "ann", time.Hour), issue(t, authority, "bob", time.Hour), issue(t, other, "ann", time.Hour), issue(t, authority, "ann", -time.Hour)
	weakKey, err := rsa.GenerateKey(rand.Reader, 1024)
	require.NoError(t, err)
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	named := func(names ...string) *identity {
		return issueFor(t, key, authority, "", time.Hour, func(c *x509.Certificate) {
			for _, name := range names {
				c.Subject.ExtraNames = append(c.Subject.ExtraNames, pkix.AttributeTypeAndValue{Type: []int{2, 5, 4, 3}, Value: name})
			}
		})
	}
	const invalid = "connection requires a valid client certificate (SQLSTATE 28000)"
	for _, x := range []struct {
		from           string
		id             *identity
		password, want string
	}{
		{"1", ann, "", ""},
		{"1", bob, "pw", `certificate authentication failed for user "ann" (SQLSTATE 28000)`},
		{"1", nil, "pw", invalid},
		{"1", foreign, "pw", invalid},
		{"1", expired, "pw", invalid},
		{"1", named("ann", "bob"), "", ""},
		{"1", named("bob", "ann"), "", "certificate authentication failed"},
		{"1", issueFor(t, weakKey, authority, "ann", time.Hour, func(*x509.Certificate) {}), "", invalid},
		{"1", issueFor(t, key, authority, "ann", time.Hour, func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageKeyEncipherment }), "", invalid},
		{"2", bob, "", ""},
		{"2", foreign, "", invalid},
		{"3", ann, "pw", ""},
		{"3", ann, "wrong", "28P01"},
		{"3", bob, "pw", "28P01"},
		{"3", nil, "pw", invalid},
		{"4", bob, "pw", `"trust" authentication failed for user "ann" (SQLSTATE 28000)`},
	} {
		c := c.at("127.0.0." + x.from).showing(x.id)
		_, err := c.try("user=ann password='" + x.password + "'")
		statuses := []int{c.status("/write?u=ann&p="+x.password, "m v=1"), c.console("login", "", `{"user": "ann", "password": "`+x.password+`"}`).Status}
		if x.want == "" {
			require.NoError(t, err, x)
			require.Equal(t, []int{http.StatusNoContent, http.StatusOK}, statuses, x)
		} else {
			require.ErrorContains(t, err, x.want, x)
			require.Equal(t, []int{http.StatusUnauthorized, http.StatusUnauthorized}, statuses, x)
		}
	}

	// The certificate names the role of a request, and a console's token is worthless without it.
	require.Equal(t, http.StatusOK, c.showing(named("ann", "bob")).status("/debug/pprof/", ""))
	require.Equal(t, http.StatusUnauthorized, c.status("/debug/pprof/", ""))
	token := c.showing(ann).console("login", "", `{"user": "ann"}`).Token
	require.Equal(t, http.StatusOK, c.showing(ann).console("whoami", token, "{}").Status)
	require.Equal(t, http.StatusUnauthorized, c.console("whoami", token, "{}").Status)
	require.Equal(t, http.StatusUnauthorized, c.at("127.0.0.3").showing(ann).console("whoami", token, "{}").Status)

	// Another authority needs no restart.
	require.NoError(t, os.Rename(other.certFile, authority.certFile))
	require.NoError(t, os.Chtimes(authority.certFile, time.Time{}, time.Now().Add(time.Minute)))
	require.Empty(t, c.showing(foreign).login("user=ann"))
	require.Equal(t, "28000", c.showing(ann).login("user=ann"))
}

// TestRealClients shows a certificate with psql, curl and Fasti's own command.
func TestRealClients(t *testing.T) {
	gotest.Slow(t)
	fastitest.Need(t, fastitest.PostgresProgram("psql"), "curl")
	c, authority := startWithAuthority(t)
	ann := issue(t, authority, "ann", time.Hour)
	out, err := fastitest.Command(t, "curl", "-sS", "--noproxy", "*", "-w", "%{http_code}", "--cacert", authority.certFile, "--cert", ann.certFile, "--key", ann.keyFile,
		"-d", "m v=1", "https://"+c.server.HTTP+"/write").CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, "204", string(out))

	dsn := "postgres://ann@" + c.server.SQL + "/fasti?sslmode=verify-full&sslrootcert=" + authority.certFile
	withCertificate := dsn + "&sslcert=" + ann.certFile + "&sslkey=" + ann.keyFile
	psql := func(dsn string) string {
		out, _ := fastitest.Command(t, fastitest.PostgresProgram("psql"), "-XAtw", dsn, "-c", "SELECT tableowner FROM pg_tables WHERE tablename = 'm'").CombinedOutput()
		return string(out)
	}
	require.Equal(t, "ann\n", psql(withCertificate))
	require.Contains(t, psql(dsn), "FATAL:  connection requires a valid client certificate")

	text, err := fastitest.Run(t, "backup", "--dsn", withCertificate, "--to", t.TempDir())
	require.NoError(t, err, text)
}

// TestStatSSL reads pg_stat_ssl with a client certificate, and without TLS.
func TestStatSSL(t *testing.T) {
	c, authority := startWithAuthority(t)
	ann := issue(t, authority, "ann", time.Hour)
	const own = "SELECT concat_ws(' ', ssl, version, cipher, bits, client_dn, issuer_dn, client_serial) FROM pg_stat_ssl WHERE pid = pg_backend_pid()"
	c.tls.MaxVersion, c.tls.CipherSuites = tls.VersionTLS12, []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}
	require.Equal(t, "t TLSv1.2 ECDHE-ECDSA-AES128-GCM-SHA256 128 /CN=ann /CN=authority "+ann.Leaf.SerialNumber.String(), c.showing(ann).connect("user=ann").value(own))
	c.tls = nil
	require.Equal(t, "f", c.connect("").value(own))
}

// TestRenewal replaces the server's certificate long before its key. The node must report that until both fit.
func TestRenewal(t *testing.T) {
	fastitest.Parallel(t)
	old, renewed := issue(t, nil, "server", time.Hour), issue(t, nil, "server", 2*time.Hour)
	c := start(t, "--tls-cert", old.certFile, "--tls-key", old.keyFile)
	for _, step := range []struct {
		from, to string
		inUse    *identity
	}{{renewed.certFile, old.certFile, old}, {renewed.keyFile, old.keyFile, renewed}} {
		require.NoError(t, os.Rename(step.from, step.to))
		require.Eventually(t, func() bool {
			_, health := c.request("/healthz", "")
			return strings.Contains(health, "--tls-cert") == (step.inUse == old)
		}, patience, 10*time.Millisecond)
		c.server.AwaitMetrics(t, map[string]float64{`fasti_certificate_expiry_timestamp_seconds{certificate="server"}`: float64(step.inUse.Leaf.NotAfter.Unix())})
		encrypted := c
		encrypted.tls = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
		encrypted.tls.RootCAs.AddCert(step.inUse.Leaf)
		require.Empty(t, encrypted.login(""))
	}
	c.awaitLog("failed to reload a certificate")
}
