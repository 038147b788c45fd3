package gotest

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// Root is the repository's folder. Tests run in a folder below it.
var Root = findRoot()

// The root is listed before the tests begin, while Go does not yet note what they read. Otherwise every
// change in .git or bin would discard the cached results.
var topLevel, errTopLevel = os.ReadDir(Root)

func findRoot() string {
	dir, err := os.Getwd()
	for err == nil && dir != filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
		dir = filepath.Dir(dir)
	}
	return "."
}

// DependOnSources makes Go forget the cached result of the calling package when any of the repository's
// sources changes. Go notes only the files that the test's own process looks at. So a test must call this
// if it runs the compiler, or a program that was built from the sources.
func DependOnSources() error { return visitOnce() }

var visitOnce = sync.OnceValue(func() error {
	for _, entry := range topLevel {
		if !isSource(entry.Name()) {
			continue
		}
		// For a folder that was read, Go compares the size and the time of each entry.
		err := filepath.WalkDir(filepath.Join(Root, entry.Name()), func(_ string, d fs.DirEntry, err error) error {
			switch {
			case errors.Is(err, fs.ErrNotExist): // a concurrent test has removed it
				return nil
			case err == nil && d.Name() == "node_modules": // the lock file beside it stands for it
				return fs.SkipDir
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return errTopLevel
})

// isSource reports whether an entry of the root is neither hidden, nor built, nor the data of make run or make cluster.
func isSource(name string) bool {
	return name != "bin" && name != "dist" && !strings.HasPrefix(name, ".") && !strings.HasPrefix(name, "fasti-")
}
