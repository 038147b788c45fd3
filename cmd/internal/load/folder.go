package load

import (
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dejaq/fasti/server/protocol/record"
)

// expandFolders replaces each folder with the files below it. Like Spark and Arrow, it leaves out
// the names that start with "." or "_", such as _SUCCESS.
func expandFolders(paths []string) (files []string, _ error) {
	for _, root := range paths {
		if info, err := os.Stat(root); root == "-" || err != nil || !info.IsDir() {
			files = append(files, root) // newSource reports an error
			continue
		}
		before := len(files)
		err := fs.WalkDir(os.DirFS(root), ".", func(path string, entry fs.DirEntry, err error) error {
			if err != nil || path == "." {
				return err
			}
			name := entry.Name()
			switch isHidden := name[0] == '.' || name[0] == '_' && !strings.Contains(name, "="); {
			case isHidden && entry.IsDir():
				return fs.SkipDir
			case !isHidden && !entry.IsDir():
				files = append(files, filepath.Join(root, path))
			}
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("%s: %w", root, err)
		}
		if len(files) == before {
			return nil, fmt.Errorf("%s: the folder has no files", root)
		}
	}
	return files, nil
}

// nullPartition is the value in the name of a folder that stands for NULL.
const nullPartition = "__HIVE_DEFAULT_PARTITION__"

// partitionReader appends the columns that a partitioned data set keeps only in the names of its
// folders, as in site=north/part.parquet.
type partitionReader struct {
	record.Reader
	columns     []record.Column
	values, row []record.Cell
	notes       []string
}

// withPartitions returns r itself if the path has no such folder.
func withPartitions(r record.Reader, path string) record.Reader {
	p := &partitionReader{Reader: r, columns: slices.Clone(r.Columns())}
	hasHeader := slices.ContainsFunc(p.columns, func(c record.Column) bool { return c.Name != "" })
	for folder := range strings.SplitSeq(filepath.ToSlash(filepath.Dir(path)), "/") {
		name, text, ok := strings.Cut(folder, "=")
		name, text = unescape(name), unescape(text)
		switch {
		case !ok || name == "" || slices.ContainsFunc(p.columns, func(c record.Column) bool { return nameKey(c.Name) == nameKey(name) }):
		case !hasHeader: // there is no way to know whether the file has the column
			p.notes = append(p.notes, fmt.Sprintf("the folder %q gave no column, because the file has no header", folder))
		case text == nullPartition || text == "":
			p.columns, p.values = append(p.columns, record.Column{Name: name}), append(p.values, record.Cell{})
		default:
			p.columns, p.values = append(p.columns, record.Column{Name: name}), append(p.values, record.Cell{Text: []byte(text), Kind: record.Untyped})
		}
	}
	if p.values == nil && p.notes == nil {
		return r
	}
	return p
}

// unescape decodes %XX. Text with a stray percent sign was not encoded, and stays as it is.
func unescape(text string) string {
	if decoded, err := url.PathUnescape(text); err == nil {
		return decoded
	}
	return text
}

func (p *partitionReader) Next() ([]record.Cell, error) {
	cells, err := p.Reader.Next()
	if err != nil {
		return nil, err
	}
	if len(cells)+len(p.values) > len(p.columns) && p.values != nil {
		return nil, fmt.Errorf("%s: a table with other columns begins; move the file out of the folders that name columns", p.Position())
	}
	p.row = append(append(p.row[:0], cells...), p.values...)
	return p.row, nil
}

func (p *partitionReader) Columns() []record.Column {
	if p.values == nil { // the columns of JSON Lines grow
		return p.Reader.Columns()
	}
	return p.columns
}

func (p *partitionReader) Notes() []string { return slices.Concat(p.Reader.Notes(), p.notes) }

// isFromPath reports whether a column of r comes from the name of a folder.
func isFromPath(r record.Reader, column int) bool {
	if d, ok := r.(*derivingReader); ok {
		return isFromPath(d.Reader, column-1)
	}
	p, ok := r.(*partitionReader)
	return ok && column >= len(p.Reader.Columns())
}
