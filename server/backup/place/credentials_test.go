package place

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A local mock stands for both services. Its keys expire at once, so each request shows which token was
// read last. The token is used only when both variables are set and there are no keys of their own.
func TestWebIdentity(t *testing.T) {
	var mu sync.Mutex
	var exchanges int
	var signedWith string
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		const refusal = "<ErrorResponse xmlns='https://sts.amazonaws.com/doc/2011-06-15/'><Error><Code>%s</Code><Message>no: %s</Message></Error></ErrorResponse>"
		if r.Method != http.MethodPost {
			signedWith = r.Header.Get("X-Amz-Security-Token")
			return
		}
		switch exchanges++; {
		case exchanges == 1:
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprintf(w, refusal, "ServiceUnavailable", "")
		case r.FormValue("WebIdentityToken") == "revoked":
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintf(w, refusal, "AccessDenied", "revoked")
		default:
			fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>
				<AccessKeyId>id</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>%s %s %s</SessionToken><Expiration>2001-01-01T00:00:00Z</Expiration>
				</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`,
				r.FormValue("RoleArn"), r.FormValue("RoleSessionName"), r.FormValue("WebIdentityToken"))
		}
	}))
	defer mock.Close()
	tokenFile := filepath.Join(t.TempDir(), "token")
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "", "AWS_ACCESS_KEY": "", "AWS_SESSION_TOKEN": "", "AWS_SHARED_CREDENTIALS_FILE": tokenFile + ".none", "AWS_ROLE_ARN": "",
		"AWS_ENDPOINT_URL_STS": mock.URL, "AWS_WEB_IDENTITY_TOKEN_FILE": tokenFile, "AWS_ROLE_SESSION_NAME": "nightly",
	} {
		t.Setenv(name, value)
	}
	open := func() (Place, error) {
		return openS3("bucket", S3Options{Endpoint: mock.URL, Region: "here"}, patience{stall: time.Minute, pause: time.Millisecond, attempts: 3})
	}
	requireSigned := func(p Place, want string) {
		t.Helper()
		require.NoError(t, p.Put(t.Context(), "data/a", []byte("x")))
		mu.Lock()
		defer mu.Unlock()
		require.Equal(t, want, signedWith)
	}
	_, err := open()
	require.ErrorContains(t, err, "no S3 credentials")
	t.Setenv("AWS_ROLE_ARN", "backups")
	_, err = open()
	require.ErrorContains(t, err, "AWS_WEB_IDENTITY_TOKEN_FILE: open")

	require.NoError(t, os.WriteFile(tokenFile, []byte("first\n"), 0o600))
	p, err := open()
	require.NoError(t, err)
	defer p.Close()
	requireSigned(p, "backups nightly first")
	require.NoError(t, os.WriteFile(tokenFile, []byte("second"), 0o600))
	requireSigned(p, "backups nightly second")

	require.NoError(t, os.WriteFile(tokenFile, []byte("revoked"), 0o600))
	_, err = open()
	require.ErrorContains(t, err, "failed to assume the role backups")
	require.NotContains(t, err.Error(), "revoked")
	t.Setenv("AWS_ACCESS_KEY_ID", "own")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "key")
	own, err := open()
	require.NoError(t, err)
	defer own.Close()
	requireSigned(own, "")
}
