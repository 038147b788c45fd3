package pgwire

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"math/big"
	"net"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/protocol/auth"
)

// distant is a connection from another machine.
type distant struct{ net.Conn }

func (distant) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 5} }

func testCertificate(t *testing.T) *tls.Config {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	c := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"db"}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	require.NoError(t, err)
	return &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}}
}

// TestTLS connects clients from here and from elsewhere, with and without encryption and
// passwords, to servers that have a certificate or not, and guard themselves or not.
func TestTLS(t *testing.T) {
	verifier, err := auth.New("secret")
	require.NoError(t, err)
	account := func(user string) auth.Account {
		if user == "known" {
			return auth.Account{Exists: true, Password: verifier}
		}
		return auth.Account{Exists: user != "missing"}
	}
	certificate := testCertificate(t)
	for _, c := range []struct {
		name, dsn      string
		tls, guard, at bool // at: from here
		want           string
	}{
		{"plain", "user=u sslmode=disable", true, true, true, ""},
		{"encrypted", "user=u sslmode=require", true, true, true, ""},
		{"nothing to encrypt with", "user=u sslmode=require", false, false, true, "refused TLS"},
		{"from elsewhere, plain", "user=known password=secret sslmode=disable", true, true, false, "must use TLS"},
		{"from elsewhere, without a password", "user=u sslmode=require", true, true, false, `password authentication failed for user "u"`},
		{"from elsewhere, missing role", "user=missing sslmode=require", true, true, false, `password authentication failed for user "missing"`},
		{"from elsewhere, wrong password", "user=known password=x sslmode=require", true, true, false, "password authentication failed"},
		{"from elsewhere", "user=known password=secret sslmode=require", true, true, false, ""},
		{"from elsewhere, not guarded", "user=u sslmode=disable", false, false, false, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			o := Options{Guard: c.guard, Account: account}
			if c.tls {
				o.TLS = certificate
			}
			s, _ := serve(t, o)
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			defer func() { require.NoError(t, l.Close()) }()
			go func() {
				for {
					n, err := l.Accept()
					if err != nil {
						return
					}
					if !c.at {
						n = distant{n}
					}
					s.ServeConn(n)
				}
			}()
			_, port, err := net.SplitHostPort(l.Addr().String())
			require.NoError(t, err)
			conn, err := pgconn.Connect(t.Context(), c.dsn+" database=d host=127.0.0.1 port="+port)
			if c.want != "" {
				require.ErrorContains(t, err, c.want)
				return
			}
			require.NoError(t, err)
			_, err = conn.Exec(t.Context(), "select 1").ReadAll()
			require.NoError(t, err)
			require.NoError(t, conn.Close(t.Context()))
		})
	}
}

// TestCheckSuperuser: only a superuser's own password passes.
func TestCheckSuperuser(t *testing.T) {
	verifier, err := auth.New("secret")
	require.NoError(t, err)
	accounts := map[string]auth.Account{
		"admin":       {Exists: true, Superuser: true, Password: verifier},
		"app":         {Exists: true, Password: verifier},
		"expired":     {Exists: true, Superuser: true, Password: verifier, Expired: true},
		"no password": {Exists: true, Superuser: true},
		"missing":     {},
	}
	s, _ := serve(t, Options{Guard: true, Account: func(user string) auth.Account { return accounts[user] }})
	remote := end(distant{}.RemoteAddr())
	for user := range accounts {
		require.Equal(t, user == "admin", s.CheckInspector(t.Context(), Credentials{User: user, Password: "secret", Client: remote}, true), user)
		require.False(t, s.CheckInspector(t.Context(), Credentials{User: user, Client: remote}, true), user)
	}
}
