package datadir

import (
	"os"
	"path/filepath"
	"strings"
)

// WarnAboutBackups returns a warning if a place for backups is inside a data directory, or else "".
func WarnAboutBackups(place string) string {
	if dir := enclosing(place); dir != "" && !strings.Contains(place, "://") {
		return "the place is inside the data directory " + dir + ", so the backups are lost together with the data; choose another disk or S3"
	}
	return ""
}

// enclosing returns the data directory that contains a path, or "" if none does. The path need not exist.
func enclosing(path string) string {
	path, err := filepath.Abs(path)
	if err != nil {
		return ""
	}
	for {
		// A link can lead into a data directory, or out of one.
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			path = resolved
		}
		if info, err := os.Stat(filepath.Join(path, formatFile)); err == nil && info.Mode().IsRegular() && info.Size() < 64 {
			return path // the size rules out the program, on a file system that ignores case
		}
		if filepath.Dir(path) == path {
			return ""
		}
		path = filepath.Dir(path)
	}
}
