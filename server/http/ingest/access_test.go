package ingest

import (
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzURLParameter compares urlParameter with the standard library's parser.
func FuzzURLParameter(f *testing.F) {
	for _, query := range []string{"", "p", "step=15&p=a+b%26", "%70=1", "p=%zz&p=2", "p=1;u=2&p=3", "p=&p=4", "&&p==", "up=1"} {
		f.Add(query)
	}
	f.Fuzz(func(t *testing.T, query string) {
		r := &http.Request{URL: &url.URL{RawQuery: query}}
		require.Equal(t, r.URL.Query().Get("p"), urlParameter(r, "p"))
	})
}
