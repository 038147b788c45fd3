package console

import (
	"bytes"
	"compress/gzip"
	"crypto/rand"
	"crypto/sha256"
	"embed"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"strings"
	"sync"
	"time"
)

//go:embed dist
var dist embed.FS

const (
	// noContentPolicy is the Content-Security-Policy of every response but the page itself.
	noContentPolicy = "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
	// pagePolicy lets the page use only the node's own files. It takes a nonce, which the editor
	// needs because it creates style elements.
	pagePolicy = noContentPolicy + "; script-src 'self'; style-src 'self' 'nonce-%s'; img-src 'self' data:; font-src 'self'; connect-src 'self'"
	// noncePlaceholder is replaced by that nonce in index.html.
	noncePlaceholder = "__CSP_NONCE__"
)

func setSecurityHeaders(header http.Header, policy string) {
	header.Set("Content-Security-Policy", policy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("X-Frame-Options", "DENY")
	header.Set("Cross-Origin-Opener-Policy", "same-origin")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	// With no-referrer, some browsers would send "Origin: null" in the page's own requests.
	header.Set("Referrer-Policy", "same-origin")
}

// asset is a file of dist.
type asset struct {
	content []byte
	etag    string
}

// loadAssets returns the files by name. A file NAME.gz is decompressed and served as NAME.
var loadAssets = sync.OnceValues(func() (map[string]asset, error) {
	assets := map[string]asset{}
	err := fs.WalkDir(dist, "dist", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := dist.ReadFile(path)
		if err != nil {
			return err
		}
		name, compressed := strings.CutSuffix(strings.TrimPrefix(path, "dist/"), ".gz")
		if compressed {
			reader, err := gzip.NewReader(bytes.NewReader(content))
			if err != nil {
				return err
			}
			if content, err = io.ReadAll(reader); err != nil {
				return err
			}
		}
		assets[name] = asset{content, fmt.Sprintf(`"%x"`, sha256.Sum256(content))}
		return nil
	})
	return assets, err
})

// findAsset returns a file, or answers the request with an error.
func findAsset(w http.ResponseWriter, r *http.Request, name string) (asset, bool) {
	assets, err := loadAssets()
	a, found := assets[name]
	switch {
	case err != nil:
		http.Error(w, "failed to read the console's files: "+err.Error(), http.StatusInternalServerError)
	case !found:
		http.NotFound(w, r)
	}
	return a, found && err == nil
}

func serveIndex(w http.ResponseWriter, r *http.Request) {
	nonce := rand.Text()
	setSecurityHeaders(w.Header(), fmt.Sprintf(pagePolicy, nonce))
	if page, ok := findAsset(w, r, "index.html"); ok {
		w.Header().Set("Cache-Control", "no-store") // each response has its own nonce
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		_, _ = w.Write(bytes.ReplaceAll(page.content, []byte(noncePlaceholder), []byte(nonce)))
	}
}

func serveAsset(w http.ResponseWriter, r *http.Request) {
	setSecurityHeaders(w.Header(), noContentPolicy)
	name := r.PathValue("file")
	if name == "" || name == "index.html" {
		http.Redirect(w, r, "/", http.StatusFound)
		return
	}
	if a, ok := findAsset(w, r, name); ok {
		// The browser asks each time whether its copy is current, so an upgrade takes effect at once.
		w.Header().Set("Cache-Control", "no-cache")
		w.Header().Set("ETag", a.etag)
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(a.content))
	}
}
