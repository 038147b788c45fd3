package text

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// encoding is one of the encodings of text that bytes are converted between.
type encoding uint8

const (
	encodingUTF8 encoding = iota
	encodingLatin1
	encodingASCII // SQL_ASCII: bytes are what they are
)

// encodingNamed returns an encoding; role names it in the error ("source ").
// Errors: 22023, 0A000 for those of PostgreSQL that are not here.
func encodingNamed(role string, name []byte) (encoding, error) {
	clean := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' {
			return r
		}
		return -1
	}, strings.ToLower(string(name)))
	switch clean {
	case "utf8", "unicode":
		return encodingUTF8, nil
	case "latin1", "iso88591":
		return encodingLatin1, nil
	case "sqlascii":
		return encodingASCII, nil
	case "latin2", "latin3", "latin4", "latin5", "latin6", "latin7", "latin8", "latin9", "latin10", "iso88592", "iso88595",
		"iso88596", "iso88597", "iso88598", "iso88599", "iso885910", "iso885913", "iso885914", "iso885915", "iso885916",
		"win1250", "windows1250", "win1251", "windows1251", "win1252", "windows1252", "win1253", "win1254", "win1255",
		"win1256", "win1257", "win1258", "win866", "win874", "koi8", "koi8r", "koi8u", "eucjp", "euccn", "euckr", "euctw",
		"sjis", "shiftjis", "abc", "tcvn", "tcvn5712", "vscii", "alt", "win", "big5", "gbk", "gb18030", "johab", "uhc":
		return 0, sqlerr.NotSupported("conversion with encoding %s", strings.ToUpper(string(name)))
	}
	return 0, sqlerr.New(sqlerr.InvalidParameterValue, `invalid %sencoding name "%s"`, role, name)
}

// check refuses bytes that are no text of the encoding. Errors: 22021.
func (c encoding) check(s []byte) error {
	if c == encodingUTF8 {
		return value.CheckText(s)
	}
	if i := strings.IndexByte(kernel.StringView(s), 0); i >= 0 {
		return sqlerr.New(sqlerr.CharacterNotInRepertoire, `invalid byte sequence for encoding "%s": 0x00`, c)
	}
	return nil
}

// String returns PostgreSQL's name.
func (c encoding) String() string { return [...]string{"UTF8", "LATIN1", "SQL_ASCII"}[c] }

// appendConverted appends text of one encoding in another. Errors: 22021 for
// bytes that are no text, 22P05 for a character that the other has not.
func appendConverted(dst, s []byte, from, to encoding) ([]byte, error) {
	switch {
	case from == to:
		return append(dst, s...), from.check(s)
	case to == encodingASCII:
		return append(dst, s...), from.check(s)
	case from == encodingASCII:
		return append(dst, s...), to.check(s)
	}
	if err := from.check(s); err != nil {
		return dst, err
	}
	if from == encodingLatin1 {
		for _, c := range s {
			dst = utf8.AppendRune(dst, rune(c))
		}
		return dst, nil
	}
	for len(s) > 0 {
		r, n := utf8.DecodeRune(s)
		if r > 0xff {
			var bytes strings.Builder
			for _, c := range s[:n] {
				fmt.Fprintf(&bytes, " 0x%02x", c)
			}
			return dst, sqlerr.New(sqlerr.UntranslatableCharacter,
				`character with byte sequence%s in encoding "%s" has no equivalent in encoding "%s"`, bytes.String(), from, to)
		}
		dst = append(dst, byte(r))
		s = s[n:]
	}
	return dst, nil
}

// convert is convert(bytea, source, destination).
func convert(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	names, destinations := kernel.SpansOf(args[1]), kernel.SpansOf(args[2])
	return converted(e, out, args[0], rows, func(i int) (from, to encoding, err error) {
		if from, err = encodingNamed("source ", names.Get(i)); err == nil {
			to, err = encodingNamed("destination ", destinations.Get(i))
		}
		return from, to, err
	})
}

// convertFrom is convert_from(bytea, source), which gives text.
func convertFrom(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	names := kernel.SpansOf(args[1])
	return converted(e, out, args[0], rows, func(i int) (from, to encoding, err error) {
		from, err = encodingNamed("source ", names.Get(i))
		return from, encodingUTF8, err
	})
}

// convertTo is convert_to(text, destination).
func convertTo(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	names := kernel.SpansOf(args[1])
	return converted(e, out, args[0], rows, func(i int) (from, to encoding, err error) {
		to, err = encodingNamed("destination ", names.Get(i))
		return encodingUTF8, to, err
	})
}

// converted writes x in the encodings of each row.
func converted(e *kernel.Env, out, x *vector.Vector, rows vector.Rows, of func(i int) (from, to encoding, err error)) error {
	source := kernel.SpansOf(x)
	for _, i := range rows.Selection() {
		from, to, err := of(int(i))
		if err != nil {
			return err
		}
		at := len(out.Arena)
		s := source.Get(int(i))
		if err := e.Reserve(out, len(s)); err != nil {
			return err
		}
		var wrong error
		err = e.EachChunk(s, func(part []byte) {
			if wrong == nil {
				out.Arena, wrong = appendConverted(out.Arena, part, from, to)
			}
		})
		if err = cmp.Or(err, wrong); err != nil {
			return err
		}
		if err := e.CheckSize(out, at); err != nil {
			return err
		}
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

// encodedLength is length(bytea, encoding), in characters.
func encodedLength(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, names := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
	for _, i := range rows.Selection() {
		c, err := encodingNamed("", names.Get(int(i)))
		if err != nil {
			return err
		}
		s := x.Get(int(i))
		if err := c.check(s); err != nil {
			return err
		}
		n := len(s)
		if c == encodingUTF8 {
			n = runeCount(s)
		}
		out.I32[i] = int32(n)
	}
	return nil
}
