package text

import (
	"bytes"
	"crypto/md5"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"hash"
	"math/bits"
	"strings"

	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/sql/sqlerr"
)

func appendMD5(dst, s []byte) []byte {
	sum := md5.Sum(s)
	return hex.AppendEncode(dst, sum[:])
}

func longMD5(e *kernel.Env, out *vector.Vector, s []byte) error {
	h := md5.New()
	err := e.EachChunk(s, func(part []byte) { h.Write(part) })
	out.Arena = hex.AppendEncode(out.Arena, h.Sum(nil))
	return err
}

// longHash is a hash of a long value.
func longHash(start func() hash.Hash) func(e *kernel.Env, out *vector.Vector, s []byte) error {
	return func(e *kernel.Env, out *vector.Vector, s []byte) error {
		h := start()
		err := e.EachChunk(s, func(part []byte) { h.Write(part) })
		out.Arena = h.Sum(out.Arena)
		return err
	}
}

func appendSHA224(dst, s []byte) []byte {
	sum := sha256.Sum224(s)
	return append(dst, sum[:]...)
}

func appendSHA256(dst, s []byte) []byte {
	sum := sha256.Sum256(s)
	return append(dst, sum[:]...)
}

func appendSHA384(dst, s []byte) []byte {
	sum := sha512.Sum384(s)
	return append(dst, sum[:]...)
}

func appendSHA512(dst, s []byte) []byte {
	sum := sha512.Sum512(s)
	return append(dst, sum[:]...)
}

func bytesPosition(s, t []byte) int { return bytes.Index(s, t) + 1 }

func getByte(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := kernel.SpansOf(args[0])
	m := kernel.Mask(args[1])
	for _, i := range rows.Selection() {
		s, n := x.Get(int(i)), args[1].I32[int(i)&m]
		if n < 0 || int(n) >= len(s) {
			return sqlerr.New("2202E", "index %d out of valid range, 0..%d", n, len(s)-1)
		}
		out.I32[i] = int32(s[n])
	}
	return nil
}

func setByte(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, m, o := kernel.SpansOf(args[0]), kernel.Mask(args[1]), kernel.Mask(args[2])
	for _, i := range rows.Selection() {
		s, n := x.Get(int(i)), args[1].I32[int(i)&m]
		if n < 0 || int(n) >= len(s) {
			return sqlerr.New(sqlerr.ArraySubscriptError, "index %d out of valid range, 0..%d", n, len(s)-1)
		}
		at := len(out.Arena)
		out.Arena = append(out.Arena, s...)
		out.Arena[at+int(n)] = byte(args[2].I32[int(i)&o])
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

// byteBit checks the number of a bit, the lowest of the first byte being 0.
func byteBit(n int64, s []byte) error {
	if n < 0 || n >= int64(len(s))*8 {
		return sqlerr.New(sqlerr.ArraySubscriptError, "index %d out of valid range, 0..%d", n, int64(len(s))*8-1)
	}
	return nil
}

func getBit(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, m := kernel.SpansOf(args[0]), kernel.Mask(args[1])
	for _, i := range rows.Selection() {
		s, n := x.Get(int(i)), args[1].I64[int(i)&m]
		if err := byteBit(n, s); err != nil {
			return err
		}
		out.I32[i] = int32(s[n/8] >> (n % 8) & 1)
	}
	return nil
}

func setBitOf(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, m, o := kernel.SpansOf(args[0]), kernel.Mask(args[1]), kernel.Mask(args[2])
	for _, i := range rows.Selection() {
		s, n, b := x.Get(int(i)), args[1].I64[int(i)&m], args[2].I32[int(i)&o]
		if err := byteBit(n, s); err != nil {
			return err
		}
		if b != 0 && b != 1 {
			return newBitError()
		}
		at := len(out.Arena)
		out.Arena = append(out.Arena, s...)
		c := &out.Arena[at+int(n/8)]
		*c = *c&^(1<<(n%8)) | byte(b)<<(n%8)
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

func byteBitCount(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x := kernel.SpansOf(args[0])
	for _, i := range rows.Selection() {
		n := 0
		for _, c := range x.Get(int(i)) {
			n += bits.OnesCount8(c)
		}
		out.I64[i] = int64(n)
	}
	return nil
}

// encode writes bytea as text: hex, base64 or escape.
func encode(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
	for _, i := range rows.Selection() {
		s := x.Get(int(i))
		at := len(out.Arena)
		var f func(dst, s []byte) []byte
		size := 0
		switch name := y.Get(int(i)); {
		case equalFold(name, "hex"):
			f, size = hex.AppendEncode, 2*len(s)
		case equalFold(name, "base64"):
			f, size = appendBase64, len(s)/base64Raw*(base64Line+1)+base64Line
		case equalFold(name, "escape"):
			f, size = appendEscaped, len(s)
		default:
			return badEncoding(name)
		}
		if err := e.Reserve(out, size); err != nil {
			return err
		}
		for {
			part := s[:min(len(s), encodeStep)]
			out.Arena = f(out.Arena, part)
			if s = s[len(part):]; len(s) == 0 {
				break
			}
			if err := e.Work(len(part)); err != nil {
				return err
			}
		}
		if err := e.CheckSize(out, at); err != nil { // escape may give four bytes for one
			return err
		}
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

func equalFold(b []byte, s string) bool { return strings.EqualFold(kernel.StringView(b), s) }

func badEncoding(name []byte) error {
	return sqlerr.New(sqlerr.InvalidParameterValue, `unrecognized encoding: "%s"`, name)
}

// base64Line is how many characters PostgreSQL writes to a line, base64Raw of how many bytes.
const (
	base64Line = 76
	base64Raw  = base64Line / 4 * 3
)

// encodeStep is how many bytes encode takes at a time: whole lines of base64.
const encodeStep = kernel.WorkStep / base64Raw * base64Raw

func appendBase64(dst, s []byte) []byte {
	for len(s) > base64Raw {
		dst = append(base64.StdEncoding.AppendEncode(dst, s[:base64Raw]), '\n')
		s = s[base64Raw:]
	}
	dst = base64.StdEncoding.AppendEncode(dst, s)
	if len(s) == base64Raw {
		dst = append(dst, '\n')
	}
	return dst
}

// appendEscaped writes zero and high bytes in octal and doubles backslashes.
func appendEscaped(dst, s []byte) []byte {
	for _, c := range s {
		switch {
		case c == 0 || c > 127:
			dst = append(dst, '\\', '0'+c>>6, '0'+c>>3&7, '0'+c&7)
		case c == '\\':
			dst = append(dst, '\\', '\\')
		default:
			dst = append(dst, c)
		}
	}
	return dst
}

// decode reads what encode writes.
func decode(e *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	x, y := kernel.SpansOf(args[0]), kernel.SpansOf(args[1])
	for _, i := range rows.Selection() {
		s := x.Get(int(i))
		if err := e.Reserve(out, len(s)); err != nil {
			return err
		}
		at := len(out.Arena)
		var err error
		switch name := y.Get(int(i)); {
		case equalFold(name, "hex"):
			out.Arena, err = appendHex(e, out.Arena, s)
		case equalFold(name, "base64"):
			out.Arena, err = appendUnbase64(e, out.Arena, s)
		case equalFold(name, "escape"):
			out.Arena, err = appendUnescaped(e, out.Arena, s)
		default:
			err = badEncoding(name)
		}
		if err != nil {
			return err
		}
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

func isSpace(c byte) bool { return c == ' ' || c == '\n' || c == '\t' || c == '\r' }

func appendHex(e *kernel.Env, dst, s []byte) ([]byte, error) {
	high, half := byte(0), false
	for k := 0; k < len(s); k++ {
		if err := e.Work(1); err != nil {
			return dst, err
		}
		c := s[k]
		if isSpace(c) && !half {
			continue
		}
		d := strings.IndexByte("0123456789abcdefABCDEF", c)
		if d > 15 {
			d -= 6
		}
		if d < 0 {
			return dst, sqlerr.New(sqlerr.InvalidParameterValue, `invalid hexadecimal digit: "%s"`, s[k:k+kernel.RuneLen(s[k:])])
		}
		if half {
			dst = append(dst, high<<4|byte(d))
		}
		high, half = byte(d), !half
	}
	if half {
		return dst, sqlerr.New(sqlerr.InvalidParameterValue, "invalid hexadecimal data: odd number of digits")
	}
	return dst, nil
}

const base64Digits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

func appendUnbase64(e *kernel.Env, dst, s []byte) ([]byte, error) {
	var buf uint32
	pos, end := 0, 0
	for k := 0; k < len(s); k++ {
		if err := e.Work(1); err != nil {
			return dst, err
		}
		c := s[k]
		if isSpace(c) {
			continue
		}
		d := strings.IndexByte(base64Digits, c)
		if c == '=' {
			if end == 0 {
				switch pos {
				case 2:
					end = 1
				case 3:
					end = 2
				default:
					return dst, sqlerr.New(sqlerr.InvalidParameterValue, `unexpected "=" while decoding base64 sequence`)
				}
			}
			d = 0
		} else if d < 0 {
			return dst, sqlerr.New(sqlerr.InvalidParameterValue, `invalid symbol "%s" found while decoding base64 sequence`, s[k:k+kernel.RuneLen(s[k:])])
		}
		buf = buf<<6 | uint32(d)
		if pos++; pos == 4 {
			dst = append(dst, byte(buf>>16))
			if end == 0 || end > 1 {
				dst = append(dst, byte(buf>>8))
			}
			if end == 0 {
				dst = append(dst, byte(buf))
			}
			buf, pos = 0, 0
		}
	}
	if pos != 0 {
		return dst, sqlerr.New(sqlerr.InvalidParameterValue, "invalid base64 end sequence").
			WithHint("Input data is missing padding, is truncated, or is otherwise corrupted.")
	}
	return dst, nil
}

func appendUnescaped(e *kernel.Env, dst, s []byte) ([]byte, error) {
	for i := 0; i < len(s); i++ {
		if err := e.Work(1); err != nil {
			return dst, err
		}
		if s[i] != '\\' {
			dst = append(dst, s[i])
			continue
		}
		switch {
		case i+3 < len(s) && s[i+1]-'0' < 4 && s[i+2]-'0' < 8 && s[i+3]-'0' < 8:
			dst = append(dst, (s[i+1]-'0')<<6|(s[i+2]-'0')<<3|(s[i+3]-'0'))
			i += 3
		case i+1 < len(s) && s[i+1] == '\\':
			dst = append(dst, '\\')
			i++
		default:
			return dst, sqlerr.New(sqlerr.InvalidTextRepresentation, "invalid input syntax for type bytea")
		}
	}
	return dst, nil
}
