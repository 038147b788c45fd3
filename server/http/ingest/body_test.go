package ingest

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"
)

const maxMemory = 512 << 20

func gzipped(t *testing.T, data []byte) []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, err := w.Write(data)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return out.Bytes()
}

// TestBodyRefusals checks the status of bodies that cannot be read, and that their memory is released.
func TestBodyRefusals(t *testing.T) {
	small := gzipped(t, []byte("m f=1"))
	for name, c := range map[string]struct {
		encoding string
		body     io.Reader
		inUse    int64
		status   int
	}{
		"too large":             {"identity", bytes.NewReader(make([]byte, maxBody+1)), 0, 413},
		"too large, chunked":    {"identity", io.MultiReader(bytes.NewReader(make([]byte, maxBody+1))), 0, 413},
		"too large after gzip":  {"gzip", bytes.NewReader(bytes.Repeat(gzipped(t, make([]byte, 1<<20)), 33)), 0, 413},
		"too large for snappy":  {"snappy", bytes.NewReader(binary.AppendUvarint(nil, maxBody+1)), 0, 413},
		"not gzip":              {"gzip", strings.NewReader("m f=1 1234567890"), 0, 400},
		"incomplete gzip":       {"gzip", bytes.NewReader(small[:len(small)-4]), 0, 400},
		"not snappy":            {"snappy", strings.NewReader("m f=1"), 0, 400},
		"unknown encoding":      {"br", strings.NewReader(""), 0, 415},
		"interrupted upload":    {"gzip", io.MultiReader(bytes.NewReader(small[:12]), iotest.ErrReader(io.ErrUnexpectedEOF)), 0, 503},
		"others use the memory": {"identity", strings.NewReader("m f=1"), maxMemory, 503},
	} {
		var total atomic.Int64
		total.Store(c.inUse)
		memory := reservation{total: &total, limit: maxMemory}
		_, err := readBody(httptest.NewRequest(http.MethodPost, "/write", c.body), c.encoding, nil, &memory)
		require.Error(t, err, name)
		require.Equal(t, c.status, asRefusal(err).Status, name)
		memory.release()
		require.Equal(t, c.inUse, total.Load(), name)
	}
}
