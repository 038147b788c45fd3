package place

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
)

// S3Options say where the S3 service is. Empty fields are taken from the usual AWS variables.
type S3Options struct {
	// Endpoint is a URL such as https://s3.example.com. The default is Amazon's service.
	Endpoint string
	Region   string
}

type bucket struct {
	client       *minio.Client
	transport    *http.Transport
	name, prefix string
	patience     patience
	keys         *credentials.Credentials
	// hasDeleteMarkers is set once the service has answered a deletion with a marker.
	hasDeleteMarkers atomic.Bool
}

func openS3(ctx context.Context, path string, o S3Options, p patience) (Place, error) {
	name, prefix, _ := strings.Cut(path, "/")
	if err := s3utils.CheckValidBucketName(name); err != nil {
		return nil, fmt.Errorf("write s3://BUCKET/PREFIX: %w", err)
	}
	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	endpoint, err := url.Parse(cmp.Or(o.Endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com"))
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.User != nil || strings.Trim(endpoint.Path, "/") != "" {
		return nil, errors.New("the S3 endpoint must be http://HOST[:PORT] or https://HOST[:PORT]")
	}
	region := cmp.Or(o.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	keys, err := findCredentials(ctx, region, p)
	if err != nil {
		return nil, err
	}
	b := &bucket{name: name, prefix: prefix, patience: p, keys: keys}
	isSecure := endpoint.Scheme == "https"
	if b.transport, err = minio.DefaultTransport(isSecure); err != nil {
		return nil, err
	}
	b.transport.Proxy = Proxy()
	detectStalls(b.transport, p.stall)
	b.client, err = minio.New(endpoint.Host, &minio.Options{
		Creds: keys, Secure: isSecure, Transport: b,
		// The second try lets minio-go follow a bucket to its region. All others are left to retry.
		MaxRetries: 2,
		Region:     region,
	})
	if err != nil {
		return nil, err
	}
	// minio-go would replace any Amazon endpoint by its dual-stack name, which a firewall or a VPC
	// endpoint may not let through.
	b.client.SetS3EnableDualstack(strings.Contains(endpoint.Host, ".dualstack."))
	return b, nil
}

// transfer is retry for a request to the bucket. It renews keys that the service calls expired, which
// happens before their time if the local clock is wrong or another program rotates them.
func transfer[T any](ctx context.Context, b *bucket, request func() (T, error)) (T, error) {
	return retry(ctx, b.patience, func() (T, error) {
		used, _ := b.keys.GetWithContext(nil) // the request reports a failure
		result, err := request()
		refusal, _ := errors.AsType[minio.ErrorResponse](err)
		if !slices.Contains([]string{"ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired"}, refusal.Code) {
			return result, err
		}
		b.keys.Expire()
		if renewed, _ := b.keys.GetWithContext(nil); renewed == used && renewed.Expiration.IsZero() {
			return result, err // fixed keys would be refused again
		}
		return result, transientError{redact(err, used)}
	})
}

// describe adds the object's address to an error of the service.
func (b *bucket) describe(name string, err error) error {
	if err == nil {
		return nil
	}
	switch minio.ToErrorResponse(err).Code {
	case minio.NoSuchKey:
		err = fs.ErrNotExist
	case "InvalidObjectState":
		err = ErrArchived
	}
	keys, _ := b.keys.GetWithContext(nil) // without keys there is nothing to remove
	return fmt.Errorf("s3://%s/%s%s: %w", b.name, b.prefix, name, redact(err, keys))
}

// redactedError replaces the message of an error.
type redactedError struct {
	cause   error
	message string
}

func (e redactedError) Error() string { return e.message }
func (e redactedError) Unwrap() error { return e.cause }

// redact removes the credentials from an error, because some services and proxies quote the request.
func redact(err error, keys credentials.Value) error {
	message := err.Error()
	for _, secret := range []string{keys.SessionToken, keys.SecretAccessKey, keys.AccessKeyID} {
		if secret != "" {
			message = strings.NewReplacer(secret, "[redacted]", url.QueryEscape(secret), "[redacted]").Replace(message)
		}
	}
	return redactedError{err, message}
}

func (b *bucket) Put(ctx context.Context, name string, data []byte) error {
	if err := checkName(name); err != nil {
		return err
	}
	// With the MD5 the service refuses data that was damaged on its way.
	_, err := transfer(ctx, b, func() (minio.UploadInfo, error) {
		return b.client.PutObject(ctx, b.name, b.prefix+name, bytes.NewReader(data), int64(len(data)),
			minio.PutObjectOptions{SendContentMd5: true, DisableMultipart: true, DisableContentSha256: true})
	})
	return b.describe(name, err)
}

func (b *bucket) Get(ctx context.Context, name string, limit int64) ([]byte, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	return transfer(ctx, b, func() ([]byte, error) { return b.getOnce(ctx, name, limit) })
}

func (b *bucket) getOnce(ctx context.Context, name string, limit int64) (data []byte, err error) {
	body, info, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, b.describe(name, err)
	}
	defer func() { err = errors.Join(err, body.Close()) }()
	return readAll(body, name, info.Size, limit)
}

func (b *bucket) GetRange(ctx context.Context, name string, offset int64, data []byte) error {
	var options minio.GetObjectOptions
	if err := errors.Join(checkName(name), options.SetRange(offset, offset+int64(len(data))-1)); err != nil {
		return err
	}
	_, err := transfer(ctx, b, func() (int, error) {
		body, _, _, err := minio.Core{Client: b.client}.GetObject(ctx, b.name, b.prefix+name, options)
		if err != nil {
			return 0, b.describe(name, err)
		}
		n, err := io.ReadFull(body, data)
		return n, errors.Join(err, body.Close())
	})
	return err
}

// List continues a listing that fails after its last key, and is patient anew whenever it has made progress.
// Otherwise a service that throttles after some pages would never let a long listing end.
func (b *bucket) List(ctx context.Context, folder string) (map[string]Info, error) {
	l := listing{folder: folder, files: map[string]Info{}}
	for !l.isComplete {
		_, err := transfer(ctx, b, func() (struct{}, error) {
			before := l.last
			err := b.continueListing(ctx, &l)
			if l.last > before && !l.isUnordered {
				err = nil
			}
			return struct{}{}, err
		})
		if err != nil {
			return nil, err
		}
	}
	return l.files, nil
}

// listing is the progress of List.
type listing struct {
	folder string
	files  map[string]Info
	// last is the greatest key so far. It does not tell where to continue if the service lists in another order.
	last                    string
	isUnordered, isComplete bool
}

func (b *bucket) continueListing(ctx context.Context, l *listing) error {
	o, previous := minio.ListObjectsOptions{Prefix: b.prefix + l.folder + "/"}, ""
	if l.isUnordered {
		clear(l.files)
	} else {
		o.StartAfter = l.last
	}
	for object := range b.client.ListObjectsIter(ctx, b.name, o) {
		if object.Err != nil {
			return b.describe(l.folder, object.Err)
		}
		if strings.HasSuffix(object.Key, "/") {
			continue // folders come after the files of each page
		}
		l.isUnordered, l.last, previous = l.isUnordered || object.Key < previous, max(l.last, object.Key), object.Key
		// A temporary copy of an archived object does not count, because it expires.
		isArchived := object.StorageClass == "GLACIER" || object.StorageClass == "DEEP_ARCHIVE"
		l.files[strings.TrimPrefix(object.Key, o.Prefix)] = Info{Size: object.Size, Modified: object.LastModified, IsArchived: isArchived}
	}
	l.isComplete = ctx.Err() == nil
	return ctx.Err()
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	_, err := transfer(ctx, b, func() (struct{}, error) {
		return struct{}{}, b.client.RemoveObject(ctx, b.name, b.prefix+name, minio.RemoveObjectOptions{})
	})
	// Unlike Amazon's, some services refuse to delete a missing object, for example in a repeated request.
	if err = b.describe(name, err); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// RoundTrip implements http.RoundTripper. It watches for delete markers, which minio-go does not report.
func (b *bucket) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := b.transport.RoundTrip(r)
	if err == nil && r.Method == http.MethodDelete && response.Header.Get("X-Amz-Delete-Marker") == "true" {
		b.hasDeleteMarkers.Store(true)
	}
	return response, err
}

// KeepsVersions asks the service, unless a deletion has shown the answer. The keys need not have the right to ask.
func (b *bucket) KeepsVersions(ctx context.Context) bool {
	if b.hasDeleteMarkers.Load() {
		return true
	}
	versioning, err := b.client.GetBucketVersioning(ctx, b.name)
	return err == nil && versioning.Enabled()
}

// Tidy has nothing to do, because an object is written by one request.
func (*bucket) Tidy(context.Context, string, time.Time) error { return nil }

func (b *bucket) Close() { b.transport.CloseIdleConnections() }
