package place

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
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
		return openS3(t.Context(), "bucket", S3Options{Endpoint: mock.URL, Region: "here"}, patience{stall: time.Minute, pause: time.Millisecond, attempts: 3})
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

// TestKeysAreRenewed lets a local mock of STS fail in several passing ways. The mock of S3 then calls
// the keys expired long before their time.
func TestKeysAreRenewed(t *testing.T) {
	var issued, expired atomic.Int64
	mock := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodPost {
			if token := r.Header.Get("X-Amz-Security-Token"); token == fmt.Sprint("token-", expired.Load()) {
				http.Error(w, "<Error><Code>ExpiredToken</Code><Message>too old: "+token+"</Message></Error>", http.StatusBadRequest)
			} else {
				fmt.Fprint(w, "<ListBucketResult/>")
			}
			return
		}
		switch n := issued.Add(1); n {
		case 1, 5:
			http.Error(w, "<Error><Code>InvalidIdentityToken</Code></Error>", http.StatusBadRequest)
		case 2:
			http.Error(w, "<html>Bad Gateway</html>", http.StatusBadGateway)
		case 3:
			http.Error(w, "<Error><Code>ExpiredTokenException</Code></Error>", http.StatusBadRequest)
		default:
			fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>
				<AccessKeyId>id</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>token-%d</SessionToken><Expiration>2200-01-01T00:00:00Z</Expiration>
				</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`, n)
		}
	}))
	defer mock.Close()
	tokenFile := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(tokenFile, []byte("identity"), 0o600))
	for name, value := range map[string]string{
		"AWS_ACCESS_KEY_ID": "", "AWS_ACCESS_KEY": "", "AWS_ROLE_ARN": "backups", "AWS_ENDPOINT_URL_STS": mock.URL, "AWS_WEB_IDENTITY_TOKEN_FILE": tokenFile,
	} {
		t.Setenv(name, value)
	}
	options := S3Options{Endpoint: mock.URL, Region: "here"}
	p, err := openS3(t.Context(), "bucket", options, patience{stall: time.Minute, pause: time.Millisecond, attempts: 4})
	require.NoError(t, err)
	defer p.Close()
	expired.Store(issued.Load())
	require.NoError(t, p.Put(t.Context(), "data/a", []byte("x")))
	expired.Store(issued.Load())
	_, err = p.List(t.Context(), "data")
	require.NoError(t, err)
	require.EqualValues(t, 7, issued.Load())

	// Keys from the environment cannot be renewed, so there is no pause for another attempt.
	t.Setenv("AWS_ACCESS_KEY_ID", "own")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "key")
	t.Setenv("AWS_SESSION_TOKEN", fmt.Sprint("token-", expired.Load()))
	fixed, err := openS3(t.Context(), "bucket", options, patience{stall: time.Minute, pause: time.Hour, attempts: 4})
	require.NoError(t, err)
	defer fixed.Close()
	require.ErrorContains(t, fixed.Put(t.Context(), "data/a", nil), "too old: [redacted]")
}

// TestAmazonEndpointIsKept reads the host from a presigned URL, which is computed without any request.
func TestAmazonEndpointIsKept(t *testing.T) {
	t.Setenv("AWS_ACCESS_KEY_ID", "test")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "test")
	for _, host := range []string{"s3.eu-west-1.amazonaws.com", "s3.dualstack.eu-west-1.amazonaws.com"} {
		p, err := openS3(t.Context(), "bucket", S3Options{Endpoint: "https://" + host, Region: "eu-west-1"}, defaultPatience())
		require.NoError(t, err)
		b, ok := p.(*bucket)
		require.True(t, ok)
		b.transport.DialContext = func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }
		address, err := b.client.PresignedGetObject(t.Context(), b.name, "a", time.Minute, nil)
		require.NoError(t, err)
		require.Equal(t, "bucket."+host, address.Host)
	}
}

// The exchange of a token goes through the proxy, and ends with the context although nobody answers.
func TestExchangeThroughSilentProxy(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	asked := make(chan string, 1)
	proxy := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		asked <- r.Host
		_, _ = io.Copy(io.Discard, r.Body) // the server notices a closed connection only after the body
		cancel()
		<-r.Context().Done()
	}))
	defer proxy.Close()
	usual := Proxy
	defer func() { Proxy = usual }()
	Proxy = func() func(*http.Request) (*url.URL, error) {
		return func(*http.Request) (*url.URL, error) { return url.Parse(proxy.URL) }
	}
	endpoint := httptest.NewServer(http.NotFoundHandler())
	defer endpoint.Close()
	tokenFile := filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(tokenFile, []byte("token"), 0o600))
	t.Setenv("AWS_ENDPOINT_URL_STS", endpoint.URL)
	_, err := assumeRole(ctx, tokenFile, "role", "here", patience{stall: time.Hour, pause: time.Hour, attempts: 3})
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, endpoint.Listener.Addr().String(), <-asked)
}
