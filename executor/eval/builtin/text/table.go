package text

import (
	"crypto/sha256"
	"crypto/sha512"
	"maps"
	"strconv"

	"github.com/dejaq/fasti/executor/eval/builtin/compare"
	"github.com/dejaq/fasti/executor/eval/kernel"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/meta/types"
)

func textEntries() kernel.Table {
	perText := func(b func(kernel.Site) kernel.Func) kernel.Entry {
		return kernel.Entry{Bind: b, Rows: true, PerValue: true}
	}
	t := kernel.Table{
		"lower(text)":   kernel.PerValue(mapText(appendLower)),
		"upper(text)":   kernel.PerValue(mapText(appendUpper)),
		"initcap(text)": kernel.PerValue(longToText(appendInitcap, longInitcap)),
		"reverse(text)": kernel.PerValue(longToText(appendReverse, longReverse)),
		"md5(text)":     kernel.PerValue(longToText(appendMD5, longMD5)),
		"quote_ident(text)": {PerValue: true, Rows: true, Bind: textsToText(
			func(args [][]byte) int { return 2*len(args[0]) + 2 },
			func(e *kernel.Env, dst []byte, args [][]byte) ([]byte, error) { return appendIdent(e, dst, args[0]) },
		)},
		"quote_literal(text)": {PerValue: true, Rows: true, Bind: textsToText(
			func(args [][]byte) int { return 2*len(args[0]) + 3 },
			func(e *kernel.Env, dst []byte, args [][]byte) ([]byte, error) { return appendLiteral(e, dst, args[0]) },
		)},
		"quote_nullable(text)":   kernel.Bound(quoteAny),
		"length(text)":           kernel.PerValue(textToInt(runeCount)),
		"char_length(text)":      kernel.PerValue(textToInt(runeCount)),
		"character_length(text)": kernel.PerValue(textToInt(runeCount)),
		"octet_length(text)":     kernel.PerValue(textToInt(func(s []byte) int { return len(s) })),
		"bit_length(text)":       kernel.PerValue(textToInt(func(s []byte) int { return 8 * len(s) })),
		"ascii(text)":            kernel.PerValue(textToInt(ascii)),
		"hashtext(text)":         kernel.PerValue(textToInt(hashText)),
		"chr(int4)":              kernel.Row(chr),
		"to_hex(int4)":           kernel.Row(toHex32),
		"to_hex(int8)":           kernel.Row(toHex64),

		"hashtextextended(text,int8)": kernel.Row(hashTextSeeded),
		"hashint4(int4)":              kernel.Row(hashInt4),
		"hashint8(int8)":              kernel.Row(hashInt8),

		"satisfies_hash_partition(oid,int4,int4,any...)": kernel.Row(satisfiesHashPartition),
		"satisfies_hash_partition(oid,int4,int4,*any)":   kernel.Row(refuseHashKeyArray),

		"unistr(text)":               kernel.Row(unistr),
		"quote_literal(anyelement)":  kernel.Bound(quoteAny),
		"quote_nullable(anyelement)": kernel.Bound(quoteAny),

		"left(text,int4)":              kernel.PartOfValue(partInt(leftPart)),
		"right(text,int4)":             kernel.PartOfValue(partInt(rightPart)),
		"substr(text,int4)":            kernel.PartOfValue(partInt(fromPart)),
		"substring(text,int4)":         kernel.PartOfValue(partInt(fromPart)),
		"substr(text,int4,int4)":       kernel.PartOfValue(substr(skipRunes)),
		"substring(text,int4,int4)":    kernel.PartOfValue(substr(skipRunes)),
		"split_part(text,text,int4)":   kernel.PartOfValue(splitPart),
		"lpad(text,int4)":              kernel.PerValue(pad(true)),
		"lpad(text,int4,text)":         kernel.PerValue(pad(true)),
		"rpad(text,int4)":              kernel.PerValue(pad(false)),
		"rpad(text,int4,text)":         kernel.PerValue(pad(false)),
		"repeat(text,int4)":            kernel.PerValue(repeat),
		"position(text,text)":          kernel.PerValue(textsToInt(positionOf)),
		"strpos(text,text)":            kernel.PerValue(textsToInt(positionOf)),
		"starts_with(text,text)":       kernel.PerValue(startsWith),
		"^@(text,text)":                kernel.PerValue(startsWith),
		"replace(text,text,text)":      perText(textsToText(replaceBound, appendReplace)),
		"translate(text,text,text)":    perText(textsToText(sumOf(4), appendTranslate)),
		"overlay(text,text,int4)":      kernel.PerValue(overlay),
		"overlay(text,text,int4,int4)": kernel.PerValue(overlay),
		"||(text,text)":                kernel.PerValue(joinTexts),
		"||(bytea,bytea)":              kernel.Row(joinTexts),
		"||(text,anynonarray)":         kernel.Bound(joinAny),
		"||(anynonarray,text)":         kernel.Bound(joinAny),
		"concat(any...)":               kernel.Bound(concat(false)),
		"concat_ws(text,any...)":       kernel.Bound(concat(true)),
		"format(text)":                 kernel.Bound(format),
		"format(text,any...)":          kernel.Bound(format),
		"format(text,*any)":            kernel.Bound(format),
		"like_escape(text,text)":       kernel.Row(likeEscape),
		"like_escape(bytea,bytea)":     kernel.Row(likeEscape),
		"similar_to_escape(text)":      kernel.Row(similarEscape),
		"similar_to_escape(text,text)": kernel.Row(similarEscape),
		"substring(text,text)":         {Bind: bindExtract, Rows: true, Alias: true},

		"length(bytea)":              kernel.Row(textToInt(func(s []byte) int { return len(s) })),
		"octet_length(bytea)":        kernel.Row(textToInt(func(s []byte) int { return len(s) })),
		"bit_length(bytea)":          kernel.Row(textToInt(func(s []byte) int { return 8 * len(s) })),
		"substr(bytea,int4)":         kernel.PartOfValue(partInt(bytesFrom)),
		"substring(bytea,int4)":      kernel.PartOfValue(partInt(bytesFrom)),
		"substr(bytea,int4,int4)":    kernel.PartOfValue(substr(skipBytes)),
		"substring(bytea,int4,int4)": kernel.PartOfValue(substr(skipBytes)),
		"position(bytea,bytea)":      kernel.Row(textsToInt(bytesPosition)),
		"get_byte(bytea,int4)":       kernel.Row(getByte),
		"set_byte(bytea,int4,int4)":  kernel.Row(setByte),
		"get_bit(bytea,int8)":        kernel.Row(getBit),
		"set_bit(bytea,int8,int4)":   kernel.Row(setBitOf),
		"bit_count(bytea)":           kernel.Row(byteBitCount),

		"overlay(bytea,bytea,int4)":      kernel.Row(overlayBits),
		"overlay(bytea,bytea,int4,int4)": kernel.Row(overlayBits),
		"md5(bytea)":                     kernel.Row(longToText(appendMD5, longMD5)),
		"fasti_ctid(tid)":                kernel.Row(textToText(appendCTID)),

		"fasti_ctid(tid,anyelement,int8,int8)": kernel.BoundDatums(bindSliceCTID),

		"sha224(bytea)":            kernel.Row(longToText(appendSHA224, longHash(sha256.New224))),
		"sha256(bytea)":            kernel.Row(longToText(appendSHA256, longHash(sha256.New))),
		"sha384(bytea)":            kernel.Row(longToText(appendSHA384, longHash(sha512.New384))),
		"sha512(bytea)":            kernel.Row(longToText(appendSHA512, longHash(sha512.New))),
		"encode(bytea,text)":       kernel.Row(encode),
		"decode(text,text)":        kernel.Row(decode),
		"convert_from(bytea,name)": kernel.Row(convertFrom),
		"convert_to(text,name)":    kernel.Row(convertTo),
		"convert(bytea,name,name)": kernel.Row(convert),
		"length(bytea,name)":       kernel.Row(encodedLength),
		"normalize(text,text)":     kernel.Row(normalize),
		"is_normalized(text,text)": kernel.Row(isNormalized),
		"~~(bytea,bytea)":          {Bind: bindLike(likeKind{bytes: true}), Rows: true},
		"!~~(bytea,bytea)":         {Bind: bindLike(likeKind{bytes: true, not: true}), Rows: true},
	}
	for name, ends := range map[string][2]bool{"btrim": {true, true}, "ltrim": {true, false}, "rtrim": {false, true}} {
		t[kernel.UnaryID(name, types.Text)] = kernel.PartOfValue(part(trimBlanks(ends[0], ends[1])))
		t[kernel.BinaryID(name, types.Text, types.Text)] = kernel.PartOfValue(partText(trimSet(ends[0], ends[1])))
		t[kernel.BinaryID(name, types.Bytea, types.Bytea)] = kernel.PartOfValue(partText(trimBytes(ends[0], ends[1])))
	}
	t["like(bytea,bytea)"], t["notlike(bytea,bytea)"] = t["~~(bytea,bytea)"], t["!~~(bytea,bytea)"]
	for _, l := range []types.ID{types.Text, types.Name} {
		t[kernel.BinaryID("like", l, types.Text)], t[kernel.BinaryID("notlike", l, types.Text)] = perText(bindLike(likeKind{})), perText(bindLike(likeKind{not: true}))
	}
	for _, l := range []types.ID{types.Text, types.Name, types.Bpchar} {
		maps.Copy(t, kernel.Table{
			kernel.BinaryID("~~", l, types.Text):   perText(bindLike(likeKind{})),
			kernel.BinaryID("!~~", l, types.Text):  perText(bindLike(likeKind{not: true})),
			kernel.BinaryID("~~*", l, types.Text):  perText(bindLike(likeKind{fold: true})),
			kernel.BinaryID("!~~*", l, types.Text): perText(bindLike(likeKind{fold: true, not: true})),
			kernel.BinaryID("~", l, types.Text):    perText(bindMatch(false, false)),
			kernel.BinaryID("!~", l, types.Text):   perText(bindMatch(true, false)),
			kernel.BinaryID("~*", l, types.Text):   perText(bindMatch(false, true)),
			kernel.BinaryID("!~*", l, types.Text):  perText(bindMatch(true, true)),
		})
	}
	return t
}

func toHex32(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for _, i := range rows.Selection() {
		at := len(out.Arena)
		out.Arena = strconv.AppendUint(out.Arena, uint64(uint32(args[0].I32[i])), 16)
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

func toHex64(_ *kernel.Env, out *vector.Vector, args []*vector.Vector, rows vector.Rows) error {
	for _, i := range rows.Selection() {
		at := len(out.Arena)
		out.Arena = strconv.AppendUint(out.Arena, uint64(args[0].I64[i]), 16)
		kernel.EndValue(out, int(i), at)
	}
	return nil
}

// Entries returns the functions, operators and casts over character, byte and bit strings.
func Entries() kernel.Table {
	return kernel.Merge(textEntries(), regexEntries(), charEntries(), bitEntries(), stringCasts(), cryptoEntries())
}

func stringCasts() kernel.Table {
	t := kernel.Table{}
	cast := func(from, to types.ID, e kernel.Entry) { t[kernel.BinaryID("cast", from, to)] = e }
	for _, from := range []types.ID{types.Text, types.Varchar, types.Name} {
		for _, to := range []types.ID{types.Text, types.Varchar, types.Name} {
			switch {
			case from == to:
			case to == types.Name:
				cast(from, to, kernel.PartOfValue(toName))
			default:
				cast(from, to, kernel.Identity)
			}
		}
	}
	return t
}

// charEntries are those of char(n) and "char".
func charEntries() kernel.Table {
	return kernel.Table{
		"length(bpchar)":           kernel.PerValue(textToInt(bpcharLength)),
		"char_length(bpchar)":      kernel.PerValue(textToInt(bpcharLength)),
		"character_length(bpchar)": kernel.PerValue(textToInt(bpcharLength)),
		"octet_length(bpchar)":     kernel.PerValue(textToInt(func(s []byte) int { return len(s) })),

		"cast(text,bpchar)":    kernel.Identity,
		"cast(varchar,bpchar)": kernel.Identity,
		"cast(name,bpchar)":    kernel.Identity,
		"cast(bpchar,text)":    kernel.PartOfValue(part(withoutPadding)),
		"cast(bpchar,varchar)": kernel.PartOfValue(part(withoutPadding)),
		"cast(bpchar,name)":    kernel.PartOfValue(part(func(s []byte) (int, int) { return 0, nameEnd(compare.TrimPadding(s)) })),
		"cast(text,char)":      kernel.PerValue(textToText(appendFirstByte)),
		"cast(varchar,char)":   kernel.PerValue(textToText(appendFirstByte)),
		"cast(bpchar,char)":    kernel.PerValue(textToText(appendFirstByte)),
		"cast(char,text)":      kernel.Row(textToText(appendCharText)),
		"cast(char,varchar)":   kernel.Row(textToText(appendCharText)),
		"cast(char,bpchar)":    kernel.Row(textToText(appendCharText)),
		"cast(char,int4)":      kernel.Row(charToInt),
		"cast(int4,char)":      kernel.Row(intToChar),
	}
}
