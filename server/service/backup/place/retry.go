package place

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/xml"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/cenkalti/backoff/v7"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// patience says how long a transfer is pursued.
type patience struct {
	// stall is the time without any progress after which a connection counts as broken. It does
	// not limit a whole transfer, so a slow line works.
	stall time.Duration
	// pause is the time before the second attempt. It grows by half with each further one.
	pause    time.Duration
	attempts uint
}

// defaultPatience outlasts an outage of about 40 seconds.
func defaultPatience() patience {
	return patience{stall: 30 * time.Second, pause: 500 * time.Millisecond, attempts: 10}
}

// retry repeats a transfer that has failed for a reason that may pass. minio-go's own retries end
// when a response has begun, so they miss a download or a listing that breaks.
func retry[T any](ctx context.Context, p patience, transfer func() (T, error)) (T, error) {
	pauses := backoff.NewExponentialBackOff()
	pauses.InitialInterval = p.pause
	result, err := backoff.Retry(ctx, func() (T, error) {
		result, err := transfer()
		if err != nil && !isTransient(err) {
			err = backoff.Permanent(err)
		}
		return result, err
	}, backoff.WithBackOff(pauses), backoff.WithMaxTries(p.attempts), backoff.WithMaxElapsedTime(0))
	// The library wraps the error in its reason for giving up, which tells the user nothing.
	if stopped := backoff.AsRetryError(err); stopped != nil {
		err = cmp.Or(context.Cause(ctx), stopped.LastErr)
	}
	return result, err
}

// transientError marks an error as worth another attempt.
type transientError struct{ error }

func (e transientError) Unwrap() error { return e.error }

func isTransientStatus(status int) bool {
	return status >= http.StatusInternalServerError || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests
}

func isTransient(err error) bool {
	if _, ok := errors.AsType[transientError](err); ok {
		return true
	}
	if refusal, ok := errors.AsType[minio.ErrorResponse](err); ok {
		return isTransientStatus(refusal.StatusCode) || slices.Contains([]string{"RequestTimeout", "IncompleteBody", "BadDigest"}, refusal.Code)
	}
	if refusal, ok := errors.AsType[credentials.ErrorResponse](err); ok {
		// STS calls a token invalid when it cannot reach the identity provider, and an expired token
		// is about to be replaced in its file.
		return slices.Contains([]string{
			"IDPCommunicationError", "InvalidIdentityToken", "ExpiredToken", "InternalFailure", "InternalError", "ServiceUnavailable",
			"Throttling", "RequestLimitExceeded", "RequestThrottled", "RequestTimeout",
		}, strings.TrimSuffix(refusal.STSError.Code, "Exception"))
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return false
	}
	_, isNetwork := errors.AsType[net.Error](err)
	_, isCutListing := errors.AsType[*xml.SyntaxError](err)
	return isNetwork || isCutListing || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF)
}

// detectStalls makes the connections of a transport fail when no bytes move for some time.
func detectStalls(transport *http.Transport, limit time.Duration) {
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return watchedConn{conn, limit}, nil
	}
}

// watchedConn moves the deadlines of both directions with each call, because the transport already
// waits for the response during an upload. The transport writes a body in pieces of 32 KiB.
type watchedConn struct {
	net.Conn
	limit time.Duration
}

func (c watchedConn) Read(data []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.limit)); err != nil {
		return 0, err
	}
	return c.Conn.Read(data)
}

func (c watchedConn) Write(data []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.limit)); err != nil {
		return 0, err
	}
	return c.Conn.Write(data)
}
