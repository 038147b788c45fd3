package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
)

// encodingWindow is how many bytes, from the first one that is not ASCII, decide the encoding.
const encodingWindow = 64 << 10

// decoder converts a file to UTF-8. A file without a byte order mark stays undecided as long as it
// is ASCII, so an accent in the last line is read as correctly as one in the first.
type decoder struct {
	raw *bufio.Reader
	// decoded is nil while the encoding is undecided.
	decoded io.Reader
	// name is empty for UTF-8.
	name string
	// isLossy means that the decoder replaces invalid bytes by U+FFFD, and that the encoding cannot
	// hold that character itself.
	isLossy bool
}

var byteOrderMarks = []struct {
	mark, name string
	encoding   encoding.Encoding
}{
	{"\xff\xfe\x00\x00", "UTF-32", utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM)},
	{"\x00\x00\xfe\xff", "UTF-32", utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM)},
	{"\xff\xfe", "UTF-16", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)},
	{"\xfe\xff", "UTF-16", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)},
	{"\xef\xbb\xbf", "", unicode.UTF8},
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

func newDecoder(r io.Reader, name string) (*decoder, error) {
	d := &decoder{raw: bufio.NewReaderSize(r, encodingWindow)}
	head, err := d.raw.Peek(512)
	if err != nil && err != io.EOF {
		return nil, err
	}
	for _, m := range byteOrderMarks {
		if bytes.HasPrefix(head, []byte(m.mark)) {
			_, err := d.raw.Discard(len(m.mark))
			d.use(m.name, m.encoding, false)
			return d, err
		}
	}
	if name != "" {
		e, err := LookupEncoding(name)
		if err != nil {
			return nil, err
		}
		d.use(name, e, true)
		return d, nil
	}
	// In UTF-16, every other byte of Latin text is zero.
	var zeros [2]int
	for i, c := range head {
		if c == 0 {
			zeros[i%2]++
		}
	}
	switch {
	case zeros[1] > len(head)/4 && zeros[0] < zeros[1]/4+1:
		d.use("UTF-16", unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM), false)
	case zeros[0] > len(head)/4 && zeros[1] < zeros[0]/4+1:
		d.use("UTF-16", unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM), false)
	}
	return d, nil
}

func (d *decoder) use(name string, e encoding.Encoding, isLossy bool) {
	if e == unicode.UTF8 {
		d.decoded = d.raw // invalid bytes must stay, so that checkText can report their line
		return
	}
	d.decoded, d.name, d.isLossy = e.NewDecoder().Reader(d.raw), name, isLossy
}

func (d *decoder) Read(p []byte) (int, error) {
	if d.decoded != nil {
		return d.decoded.Read(p)
	}
	window, err := d.raw.Peek(encodingWindow)
	if err != nil && (err != io.EOF || len(window) == 0) {
		return 0, err
	}
	if n := countASCII(window[:min(len(p), len(window))]); n > 0 || len(p) == 0 {
		return d.raw.Read(p[:n])
	}
	if looksLikeWindows1252(window) {
		d.use("Windows-1252", charmap.Windows1252, true)
	} else {
		d.use("", unicode.UTF8, false)
	}
	return d.decoded.Read(p)
}

func countASCII(s []byte) int {
	n := 0
	for len(s)-n >= 8 && binary.LittleEndian.Uint64(s[n:])&0x8080808080808080 == 0 {
		n += 8
	}
	for n < len(s) && s[n] < utf8.RuneSelf {
		n++
	}
	return n
}

// looksLikeWindows1252 reports whether s is not UTF-8 and has accents as Western languages use
// them: mostly single ones between ASCII letters. Cyrillic, Greek and Asian encodings have long
// runs of high bytes instead, and damaged UTF-8 still has valid sequences.
func looksLikeWindows1252(s []byte) bool {
	var valid, invalid, high, inLongRun, run int
	for _, c := range s {
		if c < utf8.RuneSelf {
			run = 0
			continue
		}
		high++
		if run++; run == 3 {
			inLongRun += 3
		} else if run > 3 {
			inLongRun++
		}
	}
	// A full window may end inside a character.
	isCut := len(s) == encodingWindow
	for len(s) > 0 && (!isCut || utf8.FullRune(s)) {
		r, size := utf8.DecodeRune(s)
		if r == utf8.RuneError && size == 1 {
			invalid++
		} else if size > 1 {
			valid++
		}
		s = s[size:]
	}
	return invalid > 10*valid && inLongRun*4 < high
}

// checkText returns an error if a line was not valid in the file's encoding.
func (d *decoder) checkText(line []byte) error {
	switch {
	case d.decoded == nil: // everything so far was ASCII
	case d.isLossy && bytes.Contains(line, []byte("\ufffd")):
		return fmt.Errorf("the text is not valid %s; name the file's encoding with --encoding", d.name)
	case !utf8.Valid(line):
		return errors.New("the text is not valid UTF-8; name the file's encoding with --encoding")
	}
	return nil
}

func (d *decoder) notes() []string {
	if d.name == "" {
		return nil
	}
	return []string{"read as " + d.name}
}
