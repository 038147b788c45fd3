package pgwire

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/protocol/auth"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// TestAuthenticate checks the login rules for local and remote clients of other protocols.
func TestAuthenticate(t *testing.T) {
	verifier, err := auth.New("secret")
	require.NoError(t, err)
	accounts := map[string]auth.Account{"open": {Exists: true}, "closed": {Exists: true, Password: verifier}}
	s := NewServer(nil, Options{Guard: true, Account: func(user string) auth.Account { return accounts[user] }})
	defer s.Close(t.Context())
	// Nothing connects to these addresses.
	local, remote := netip.MustParseAddrPort("127.0.0.1:1"), netip.MustParseAddrPort("192.0.2.1:1")
	check := func(c Credentials, wantProved bool, wantCode string) {
		t.Helper()
		proved, err := s.Authenticate(t.Context(), c)
		require.Equal(t, wantProved, proved == PasswordProof)
		if wantCode == "" {
			require.NoError(t, err)
		} else {
			require.Equal(t, wantCode, sqlerr.Code(err))
		}
	}
	check(Credentials{"open", "", "d", local, false, false, nil}, false, "")
	check(Credentials{"open", "", "d", remote, false, true, nil}, false, sqlerr.InvalidPassword)
	check(Credentials{"missing", "", "d", local, false, false, nil}, false, sqlerr.InvalidPassword)
	check(Credentials{"closed", "secret", "d", local, false, false, nil}, true, "")
	check(Credentials{"closed", "secret", "d", remote, false, true, nil}, true, "")
	check(Credentials{"closed", "secret", "d", remote, false, false, nil}, false, sqlerr.InvalidAuthorization)
	check(Credentials{"closed", "wrong", "d", local, false, false, nil}, false, sqlerr.InvalidPassword)

	// The cache does not keep an expired password alive.
	accounts["closed"] = auth.Account{Exists: true, Password: verifier, Expired: true}
	check(Credentials{"closed", "secret", "d", local, false, false, nil}, false, sqlerr.InvalidPassword)
}
