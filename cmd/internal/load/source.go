package load

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/klauspost/compress/gzip"

	"github.com/dejaq/fasti/cmd/internal/textfile"
	"github.com/dejaq/fasti/cmd/internal/workbook"
	"github.com/dejaq/fasti/server/protocol/parquetfile"
	"github.com/dejaq/fasti/server/protocol/record"
)

const gzipMagic = "\x1f\x8b"

// otherFormats names the files that users mistake for supported ones, by their first bytes.
var otherFormats = map[string]string{
	"\xd0\xcf\x11\xe0": "an Excel workbook in the old format or with a password; save it as a plain .xlsx or as CSV",
	"\x28\xb5\x2f\xfd": "compressed with Zstandard; unpack it, for example into standard input",
	"\xfd7zXZ":         "compressed with xz; unpack it, for example into standard input",
	"BZh91AY":          "compressed with bzip2; unpack it, for example into standard input",
}

// source is an input file, and what has been learnt about its columns.
type source struct {
	// name is the path, or "standard input".
	name string
	// copy is a temporary file with the contents, if the original cannot be read again or by offset.
	copy      *os.File
	size      int64
	isParquet bool
	// declaresTypes means that the file is InfluxDB's CSV, whose later tables may widen the types of the first.
	declaresTypes bool
	// sheet is set if copy holds the sheet of a workbook as text.
	sheet *workbook.Report
	// omissions counts what the last pass has left out.
	omissions record.Omissions
	// mayGroupWithPoints means that 1.234 could be 1234 in this file.
	mayGroupWithPoints bool
	columns            []*column
	// isScanned means that the traits of all rows are known.
	isScanned bool
	hasRows   bool
	notes     []string
	// derived, unless nil, adds a column with the time. doubt says why there is none, or is empty.
	derived *derivation
	doubt   string
}

// newSource checks that a file can be read. The path "-" is standard input.
func newSource(ctx context.Context, path string, o *Options) (*source, error) {
	s := &source{name: path}
	if path == "-" {
		s.name = "standard input"
		if err := s.copyFrom(ctx, o.Stdin); err != nil {
			return s, err
		}
		return s, s.detectFormat(ctx, s.copy, o.Workbook)
	}
	f, err := os.Open(path)
	if err != nil {
		return s, errors.Unwrap(err) // the caller adds the path
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return s, err
	}
	if s.size = info.Size(); info.Mode().IsRegular() {
		return s, s.detectFormat(ctx, f, o.Workbook)
	}
	if err := s.copyFrom(ctx, f); err != nil {
		return s, err
	}
	return s, s.detectFormat(ctx, s.copy, o.Workbook)
}

// copyFrom stores the contents in a temporary file without a name, which no crash can leave behind.
func (s *source) copyFrom(ctx context.Context, in io.Reader) error {
	f, err := os.CreateTemp("", "fasti-import-")
	if err != nil {
		return err
	}
	if err := os.Remove(f.Name()); err != nil {
		return errors.Join(err, f.Close())
	}
	// A read from a terminal or a pipe cannot be cancelled, so it runs on its own goroutine.
	var size int64
	done := make(chan error, 1)
	go func() {
		var err error
		size, err = io.Copy(f, in)
		done <- err
	}()
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		return errors.Join(err, f.Close())
	}
	s.close()
	s.copy, s.size = f, size
	return nil
}

// detectFormat looks at the first bytes. It unpacks a gzipped Parquet file, and the sheet of a workbook.
func (s *source) detectFormat(ctx context.Context, f io.ReaderAt, sheet workbook.Options) error {
	in, isZipped, err := unzip(io.NewSectionReader(f, 0, s.size))
	if err != nil {
		return err
	}
	var head bytes.Buffer
	if _, err := io.CopyN(&head, in, 8); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	for magic, description := range otherFormats {
		if strings.HasPrefix(head.String(), magic) {
			return errors.New("the file is " + description)
		}
	}
	if strings.HasPrefix(head.String(), workbook.Magic) {
		if isZipped {
			if err := s.copyFrom(ctx, io.MultiReader(&head, in)); err != nil {
				return err
			}
			f = s.copy
		}
		return s.copySheet(ctx, f, sheet)
	}
	if sheet.Range != (workbook.Range{}) {
		return errors.New("--range needs a workbook; for a text file, use --header-line")
	}
	// The magic is followed by binary data, which tells it from a column named PAR1.
	after, ok := strings.CutPrefix(head.String(), parquetfile.Magic)
	if s.isParquet = ok && after != "" && !strings.ContainsAny(after[:1], ",;|\t\r\n _0123456789"); s.isParquet && isZipped {
		return s.copyFrom(ctx, io.MultiReader(&head, in))
	}
	return nil
}

// copySheet stores a sheet as text, so that the workbook is unpacked once for all passes.
func (s *source) copySheet(ctx context.Context, f io.ReaderAt, sheet workbook.Options) error {
	text, out := io.Pipe()
	size, done := s.size, make(chan struct{})
	go func() {
		defer close(done)
		var err error
		s.sheet, err = workbook.Convert(out, watchedFile{ctx: ctx, file: f}, size, sheet)
		out.CloseWithError(err)
	}()
	err := s.copyFrom(ctx, text)
	text.CloseWithError(err)
	<-done // Convert removes its temporary files
	return err
}

func unzip(raw *io.SectionReader) (_ io.Reader, isZipped bool, _ error) {
	head := make([]byte, len(gzipMagic))
	if n, _ := raw.ReadAt(head, 0); string(head[:n]) != gzipMagic {
		return raw, false, nil
	}
	z, err := gzip.NewReader(raw)
	if err != nil {
		return nil, true, fmt.Errorf("the gzip file is damaged: %w", err)
	}
	return gzipReader{z}, true, nil
}

// gzipReader names the cause when a compressed file is cut short.
type gzipReader struct{ io.Reader }

func (z gzipReader) Read(p []byte) (int, error) {
	n, err := z.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("the gzip file is damaged or incomplete: %w", err)
	}
	return n, err
}

// watchedFile reports the progress of reading, and stops it when the import is cancelled.
type watchedFile struct {
	ctx    context.Context
	file   io.ReaderAt
	onRead func(bytes int)
}

func (w watchedFile) ReadAt(p []byte, offset int64) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := w.file.ReadAt(p, offset)
	if w.onRead != nil {
		w.onRead(n)
	}
	return n, err
}

// read opens the file at its first row and calls use.
func (s *source) read(ctx context.Context, o textfile.Options, onRead func(int), use func(record.Reader) error) (err error) {
	f := s.copy
	if f == nil {
		if f, err = os.Open(s.name); err != nil {
			return err
		}
		defer f.Close()
	}
	// Each pass stops at the first size, so that all passes see the same rows of a growing file.
	raw := io.NewSectionReader(watchedFile{ctx, f, onRead}, 0, s.size)
	var r record.Reader
	if s.isParquet {
		r, err = parquetfile.Open(raw, s.size)
	} else {
		var in io.Reader
		o.IsSheet = s.sheet != nil
		if in, _, err = unzip(raw); err == nil {
			r, err = textfile.Open(in, o)
		}
	}
	if err != nil {
		return err
	}
	if csv, ok := r.(*textfile.CSVReader); ok {
		s.mayGroupWithPoints = csv.MayGroupWithPoints()
	}
	_, s.declaresTypes = r.(*textfile.InfluxReader)
	counter, skipsLines := r.(interface{ Omissions() record.Omissions })
	r = withPartitions(r, s.name)
	if s.derived != nil {
		r = &derivingReader{Reader: r, derivation: s.derived}
	}
	s.omissions = nil
	if err = use(r); skipsLines {
		s.omissions.AddAll(counter.Omissions())
	}
	if s.notes = r.Notes(); o.IsSheet {
		s.notes = append(s.notes, s.sheet.Notes...)
		s.omissions.AddAll(s.sheet.Omissions)
	}
	return err
}

func (s *source) close() {
	if s.copy != nil {
		_ = s.copy.Close() // it was only read
	}
}
