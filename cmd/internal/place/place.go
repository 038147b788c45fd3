package place

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"strings"
)

// Place is a set of files. Its methods may be called concurrently.
type Place interface {
	// Put creates or replaces a file, and returns when the file is durable.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns a file of at most limit bytes. For a missing file the error is fs.ErrNotExist.
	Get(ctx context.Context, name string, limit int64) ([]byte, error)
	// List returns the sizes of the files in a folder, by their names without the folder.
	List(ctx context.Context, folder string) (map[string]int64, error)
	// Delete removes a file if it exists.
	Delete(ctx context.Context, name string) error
	// Close releases the connections.
	Close()
}

// Open returns the place at a path, or at an address s3://BUCKET/PREFIX.
func Open(location string, o S3Options) (Place, error) {
	scheme, rest, isURL := strings.Cut(location, "://")
	switch {
	case !isURL:
		return directory(location), nil
	case scheme == "s3":
		return openS3(rest, o, defaultPatience())
	}
	return nil, fmt.Errorf("%s:// is not supported; use a directory or s3://BUCKET/PREFIX", scheme)
}

var validName = regexp.MustCompile(`^[a-z]+/[0-9A-Za-z][0-9A-Za-z.-]*$`)

func checkName(name string) error {
	if !validName.MatchString(name) {
		return fmt.Errorf("invalid file name %q", name)
	}
	return nil
}

// readAll reads a file of a known size, unless it exceeds the limit.
func readAll(r io.Reader, name string, size, limit int64) ([]byte, error) {
	if size < 0 || size > limit {
		return nil, fmt.Errorf("%s has %d bytes, but at most %d are expected", name, size, limit)
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(r, data); err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return data, nil
}
