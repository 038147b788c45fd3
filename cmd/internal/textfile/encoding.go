package textfile

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// decoder converts a file to UTF-8.
type decoder struct {
	io.Reader
	// name is empty for UTF-8.
	name string
}

// LookupEncoding returns the encoding that has a name in browsers or at the IANA.
func LookupEncoding(name string) (encoding.Encoding, error) {
	if e, err := htmlindex.Get(name); err == nil {
		return e, nil
	}
	if e, err := ianaindex.IANA.Encoding(name); err == nil && e != nil {
		return e, nil
	}
	return nil, fmt.Errorf("unknown encoding %q; use a name such as utf-8, windows-1250 or shift_jis", name)
}

// newDecoder reads the encoding that a byte order mark names, or else the given one, or else UTF-8.
func newDecoder(r io.Reader, name string) (*decoder, error) {
	e, err := LookupEncoding(cmp.Or(name, "utf-8"))
	if err != nil {
		return nil, err
	}
	in := bufio.NewReader(r)
	switch mark, _ := in.Peek(3); { // the next read repeats an error
	case bytes.HasPrefix(mark, []byte("\xff\xfe")), bytes.HasPrefix(mark, []byte("\xfe\xff")):
		name = "UTF-16"
	case e == unicode.UTF8, string(mark) == "\ufeff":
		e, name = encoding.Nop, "" // invalid bytes must stay, so that checkText can report their line
	}
	return &decoder{transform.NewReader(in, unicode.BOMOverride(e.NewDecoder())), name}, nil
}

// checkText returns an error if a line was not valid in the file's encoding.
func (d *decoder) checkText(line []byte) error {
	// A decoder replaces invalid bytes by U+FFFD.
	if utf8.Valid(line) && (d.name == "" || !bytes.Contains(line, []byte("\ufffd"))) {
		return nil
	}
	return fmt.Errorf("the text is not valid %s; name the file's encoding with --encoding, such as windows-1252", cmp.Or(d.name, "UTF-8"))
}

func (d *decoder) notes() []string {
	if d.name == "" {
		return nil
	}
	return []string{"read as " + d.name}
}
