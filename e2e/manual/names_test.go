package manual

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	// goFile matches the name of a Go file, but not the end of a pattern such as *_test.go.
	goFile = regexp.MustCompile(`(?:^|[\s(\[` + "`" + `])((?:[a-z0-9_]+/)*[a-z][a-z0-9_]*\.go)\b`)
	// goName matches a quoted name with a capital letter inside it. Other names could be SQL, a flag or a plain word.
	goName = regexp.MustCompile("`(?:\\w+\\.)*([A-Za-z][a-z0-9]+[A-Z][a-z]\\w*)(?:\\(\\))?`")
)

// TestNames checks that the Go files which comments and pages name exist, and so do the Go identifiers in the pages
// for contributors. A name often outlives the code that a change has deleted.
func TestNames(t *testing.T) {
	var files []string
	texts, words := map[string]string{}, map[string]bool{}
	require.NoError(t, filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && slices.Contains([]string{".git", "bin", "node_modules"}, entry.Name()) {
			return fs.SkipDir
		}
		if name = strings.TrimPrefix(name, root+"/"); path.Ext(name) == ".go" {
			files, texts[name] = append(files, "/"+name), scanSource(read(t, name), words)
		}
		return err
	}))
	var stale []string
	for _, page := range pages(t) {
		texts[page] = prose(t, page)
		if page != "ARCHITECTURE.md" && page != "CONTRIBUTING.md" {
			continue
		}
		for _, match := range goName.FindAllStringSubmatch(texts[page], -1) {
			if !words[match[1]] {
				stale = append(stale, page+": "+match[1])
			}
		}
	}
	for name, text := range texts {
		for _, match := range goFile.FindAllStringSubmatch(text, -1) {
			if !slices.ContainsFunc(files, func(file string) bool { return strings.HasSuffix(file, "/"+match[1]) }) {
				stale = append(stale, name+": "+match[1])
			}
		}
	}
	slices.Sort(stale)
	require.Empty(t, stale, "these names lead nowhere")
}

// scanSource returns the comments of a Go file, and adds the identifiers of its code to a set.
func scanSource(source string, words map[string]bool) string {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), []byte(source), nil, scanner.ScanComments)
	var comments strings.Builder
	for {
		switch _, kind, text := s.Scan(); kind {
		case token.EOF:
			return comments.String()
		case token.COMMENT:
			comments.WriteString(text + "\n")
		case token.IDENT:
			words[text] = true
		default:
		}
	}
}
