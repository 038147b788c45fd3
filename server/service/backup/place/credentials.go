package place

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"golang.org/x/net/http/httpproxy"
)

// Proxy returns the function that chooses the proxy for S3. Its first call reads the environment, so a program
// calls it before it hides HTTPS_PROXY from other libraries.
var Proxy = sync.OnceValue(func() func(*http.Request) (*url.URL, error) {
	choose := httpproxy.FromEnvironment().ProxyFunc()
	return func(r *http.Request) (*url.URL, error) { return choose(r.URL) }
})

// findCredentials returns the first credentials that are configured, in the order of AWS's own tools. It
// never asks a machine's metadata service, so a backup contacts only the endpoints that its user has chosen.
func findCredentials(ctx context.Context, region string, p patience) (*credentials.Credentials, error) {
	areSet := func(keys *credentials.Credentials) bool {
		v, err := keys.GetWithContext(nil)
		return err == nil && v.AccessKeyID != ""
	}
	if keys := credentials.NewEnvAWS(); areSet(keys) {
		return keys, nil
	}
	if tokenFile, role := os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"), os.Getenv("AWS_ROLE_ARN"); tokenFile != "" && role != "" {
		return assumeRole(ctx, tokenFile, role, region, p)
	}
	if keys := credentials.New(&credentials.FileAWSCredentials{}); areSet(keys) {
		return keys, nil
	}
	return nil, errors.New("no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, " +
		"or AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN, or use ~/.aws/credentials")
}

// stsEndpoint returns the address of the service that exchanges a token for keys.
func stsEndpoint(region string) string {
	amazon := "https://sts.amazonaws.com"
	if region != "" {
		amazon = "https://sts." + region + ".amazonaws.com"
	}
	if strings.HasPrefix(region, "cn-") {
		amazon += ".cn"
	}
	return cmp.Or(os.Getenv("AWS_ENDPOINT_URL_STS"), os.Getenv("AWS_ENDPOINT_URL"), amazon)
}

// assumeRole returns temporary keys for the web identity in a file, which renew themselves before they expire.
func assumeRole(ctx context.Context, tokenFile, role, region string, p patience) (*credentials.Credentials, error) {
	identity := &webIdentity{tokenFile: tokenFile}
	identity.STSWebIdentity = credentials.STSWebIdentity{
		STSEndpoint: stsEndpoint(region), RoleARN: role, GetWebIDTokenExpiry: identity.readToken,
		Client: &http.Client{
			Timeout:   p.stall,
			Transport: namedSession{outageDetector{boundTo{ctx, &http.Transport{Proxy: Proxy(), DisableKeepAlives: true}}}, os.Getenv("AWS_ROLE_SESSION_NAME")},
			// A redirect would take the token to another host.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
	}
	keys := credentials.New(identity)
	_, err := retry(ctx, p, func() (credentials.Value, error) { return keys.GetWithContext(nil) })
	return keys, err
}

// webIdentity is minio-go's provider with errors that name the role and do not show the token. Its
// credentials.Credentials calls it under a lock.
type webIdentity struct {
	credentials.STSWebIdentity
	tokenFile, token string
}

// readToken runs for each renewal, because Kubernetes replaces the file.
func (w *webIdentity) readToken() (*credentials.WebIdentityToken, error) {
	text, err := os.ReadFile(w.tokenFile)
	if w.token = strings.TrimSpace(string(text)); err == nil && w.token == "" {
		err = fmt.Errorf("%s is empty", w.tokenFile)
	}
	if err != nil {
		// Not wrapped, because a missing token must not pass for a missing object.
		return nil, errors.New("AWS_WEB_IDENTITY_TOKEN_FILE: " + err.Error())
	}
	return &credentials.WebIdentityToken{Token: w.token}, nil
}

// RetrieveWithCredContext implements credentials.Provider.
func (w *webIdentity) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	v, err := w.STSWebIdentity.RetrieveWithCredContext(cc)
	if err == nil && v.AccessKeyID == "" {
		err = errors.New("the answer has no keys")
	}
	if err == nil {
		return v, nil
	}
	message := fmt.Sprintf("failed to assume the role %s at %s: %v", w.RoleARN, w.STSEndpoint, err)
	if w.token != "" {
		message = strings.NewReplacer(w.token, "[redacted]", url.QueryEscape(w.token), "[redacted]").Replace(message)
	}
	return v, redactedError{err, message}
}

// boundTo ends requests with a context, for which minio-go's provider has no option.
type boundTo struct {
	ctx context.Context
	http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (b boundTo) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancel(r.Context())
	stop := context.AfterFunc(b.ctx, cancel)
	context.AfterFunc(ctx, func() { stop() }) // the client's timeout ends ctx once the body is closed
	return b.RoundTripper.RoundTrip(r.WithContext(ctx))
}

// outageDetector turns a status such as 502 into an error. minio-go's provider reports only the body
// of an answer, and that of a proxy has no code that isTransient knows.
type outageDetector struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (d outageDetector) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := d.RoundTripper.RoundTrip(r)
	if err == nil && isTransientStatus(response.StatusCode) {
		return nil, errors.Join(transientError{errors.New(response.Status)}, response.Body.Close())
	}
	return response, err
}

// namedSession puts AWS_ROLE_SESSION_NAME into the requests, for which minio-go's provider has no option.
type namedSession struct {
	http.RoundTripper
	name string
}

// RoundTrip implements http.RoundTripper.
func (s namedSession) RoundTrip(r *http.Request) (*http.Response, error) {
	if s.name == "" {
		return s.RoundTripper.RoundTrip(r)
	}
	named := r.Clone(r.Context())
	if err := errors.Join(named.ParseForm(), r.Body.Close()); err != nil {
		return nil, err
	}
	named.PostForm.Set("RoleSessionName", s.name)
	body := named.PostForm.Encode()
	named.Body, named.GetBody, named.ContentLength = io.NopCloser(strings.NewReader(body)), nil, int64(len(body))
	return s.RoundTripper.RoundTrip(named)
}
