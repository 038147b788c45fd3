package charset

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"

	"github.com/dejaq/fasti/sql/sqlerr"
)

// Encoding converts between UTF-8 and one other encoding.
type Encoding struct {
	name   string
	table  encoding.Encoding
	bytes  *charmap.Charmap // table, if each character is one byte
	layout layout
	// corrections replace entries of bytes.
	corrections []correction
}

// layout says how an encoding divides bytes into characters. In all of them, a character that
// begins with a byte below 0x80 is that ASCII character.
type layout uint8

const (
	singleByte layout = iota
	iso8859           // single bytes; 0x80 to 0x9f are control characters, which the tables omit
	doubleByte
	shiftJIS
	euc
	eucJP
	gb18030
)

// maxCharBytes is the length of the longest character of any encoding.
const maxCharBytes = 4

// charLen returns the length of the non-ASCII character that b begins with. It may exceed len(b).
func (l layout) charLen(b []byte) int {
	switch {
	case l == singleByte, l == iso8859, l == shiftJIS && b[0] >= 0xa1 && b[0] <= 0xdf:
		return 1
	case l == eucJP && b[0] == 0x8f:
		return 3
	case l == gb18030 && len(b) > 1 && b[1] >= '0' && b[1] <= '9':
		return 4
	}
	return 2
}

// wellFormed reports whether char could be one non-ASCII character, assigned or not.
func (l layout) wellFormed(char []byte) bool {
	if len(char) != l.charLen(char) {
		return false
	}
	for i, c := range char {
		switch {
		case l == euc && c < 0xa1:
			return false
		case l == eucJP && c < 0xa1 && (i > 0 || c != 0x8e && c != 0x8f):
			return false
		case i > 0 && (c < '0' || l != gb18030 && c < 0x40):
			return false
		}
	}
	return true
}

// Decode appends src, converted to UTF-8, to dst. It returns 22021 (character_not_in_repertoire)
// for a zero byte or a malformed character, and 22P05 (untranslatable_character) for a character
// that is not assigned. After an error, the result ends with the text before that character.
func (e *Encoding) Decode(dst, src []byte) ([]byte, error) {
	dst, _, err := e.DecodePart(dst, src, true)
	return dst, err
}

// DecodePart is Decode for a piece of a stream. Unless the piece is the last one, it stops before
// a character that may continue in the next piece. used is how many bytes it has converted.
func (e *Encoding) DecodePart(dst, src []byte, last bool) (out []byte, used int, err error) {
	var decoder *encoding.Decoder
	if e.bytes == nil {
		decoder = e.table.NewDecoder()
	}
	for used < len(src) {
		rest := src[used:]
		if rest[0] == 0 {
			return dst, used, e.malformed(rest[:1])
		}
		if rest[0] < utf8.RuneSelf {
			dst = append(dst, rest[0])
			used++
			continue
		}
		size := e.layout.charLen(rest)
		if size > len(rest) && !last {
			break
		}
		char := rest[:min(size, len(rest))]
		if !e.layout.wellFormed(char) {
			return dst, used, e.malformed(char)
		}
		var ok bool
		if dst, ok = e.decodeChar(dst, char, decoder); !ok {
			return dst, used, untranslatable(char, e.name, UTF8)
		}
		used += size
	}
	return dst, used, nil
}

// decodeChar converts one character. The library marks an unassigned one with U+FFFD.
func (e *Encoding) decodeChar(dst, char []byte, decoder *encoding.Decoder) (out []byte, ok bool) {
	if e.bytes != nil {
		r := e.decodeByte(char[0])
		if r == utf8.RuneError {
			return dst, false
		}
		return utf8.AppendRune(dst, r), true
	}
	at := len(dst)
	dst = append(dst, make([]byte, maxCharBytes*utf8.UTFMax)...)
	n, _, err := decoder.Transform(dst[at:], char, true)
	// U+FFFD itself exists only in GB18030.
	if err != nil || bytes.Contains(dst[at:at+n], []byte("\uFFFD")) && string(char) != "\x84\x31\xa4\x37" {
		return dst[:at], false
	}
	return dst[:at+n], true
}

func (e *Encoding) decodeByte(b byte) rune {
	if e.layout == iso8859 && b < 0xa0 {
		return rune(b)
	}
	for _, c := range e.corrections {
		if c.encoded == b {
			return c.decoded
		}
	}
	return e.bytes.DecodeByte(b)
}

func (e *Encoding) encodeRune(r rune) (b byte, ok bool) {
	for _, c := range e.corrections {
		if c.decoded == r {
			return c.encoded, r != utf8.RuneError
		}
	}
	b, ok = e.bytes.EncodeRune(r)
	return b, ok && e.decodeByte(b) == r
}

// Encode appends the UTF-8 text src, converted to this encoding, to dst. It returns 22P05
// (untranslatable_character) for a character that the encoding lacks.
func (e *Encoding) Encode(dst, src []byte) ([]byte, error) {
	dst, missing := e.encode(dst, src)
	if len(missing) > 0 {
		_, size := utf8.DecodeRune(missing)
		return dst, untranslatable(missing[:size], UTF8, e.name)
	}
	return dst, nil
}

// EncodeMessage converts text that must reach the client in any case, such as an error message.
// It writes a question mark for each character that the encoding lacks. e may be nil.
func (e *Encoding) EncodeMessage(text string) string {
	if e == nil {
		return text
	}
	dst, rest := e.encode(nil, []byte(text))
	for len(rest) > 0 {
		_, size := utf8.DecodeRune(rest)
		dst, rest = e.encode(append(dst, '?'), rest[size:])
	}
	return string(dst)
}

// encode converts src up to the first character that the encoding lacks, and returns the rest.
func (e *Encoding) encode(dst, src []byte) (out, rest []byte) {
	var encoder *encoding.Encoder
	if e.bytes == nil {
		encoder = e.table.NewEncoder()
	}
	for len(src) > 0 {
		r, size := utf8.DecodeRune(src)
		switch {
		case r < utf8.RuneSelf, e.layout == iso8859 && r < 0xa0:
			dst = append(dst, byte(r))
		case e.bytes != nil:
			b, ok := e.encodeRune(r)
			if !ok {
				return dst, src
			}
			dst = append(dst, b)
		default:
			at := len(dst)
			dst = append(dst, make([]byte, maxCharBytes)...)
			n, _, err := encoder.Transform(dst[at:], src[:size], true)
			if err != nil || !e.layout.wellFormed(dst[at:at+n]) {
				return dst[:at], src
			}
			dst = dst[:at+n]
		}
		src = src[size:]
	}
	return dst, nil
}

func (e *Encoding) malformed(char []byte) error {
	return sqlerr.New(sqlerr.CharacterNotInRepertoire, `invalid byte sequence for encoding "%s": %s`, e.name, hex(char))
}

func untranslatable(char []byte, from, to string) error {
	return sqlerr.New(sqlerr.UntranslatableCharacter,
		`character with byte sequence %s in encoding "%s" has no equivalent in encoding "%s"`, hex(char), from, to)
}

func hex(char []byte) string { return fmt.Sprintf("% #x", char) }
