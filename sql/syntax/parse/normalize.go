package parse

import (
	"strconv"
	"strings"

	"github.com/dejaq/fasti/sql/syntax/lex"
)

// normalizeLookahead is how many bytes of a statement Normalize reads for each byte that it may
// return. Placeholders are often shorter than the constants that they replace.
const normalizeLookahead = 4

// Normalize returns the text of one statement with its constants replaced by $n, numbered after
// the statement's own parameters. In a utility statement it replaces only the strings, which
// include passwords. A result longer than limit bytes is cut and ends with "...".
func Normalize(source string, limit int) (text string) {
	isCut := len(source) > normalizeLookahead*limit
	if isCut {
		source = source[:normalizeLookahead*limit]
	}
	_ = withCursor(source, nil, func(c *lex.Cursor) error { // nothing fails without a check
		// The last token is EOF, or Bad if the cut fell inside a string. Neither is copied.
		text = replaceConstants(source, c.Toks[:len(c.Toks)-1], limit)
		return nil
	})
	if isCut || len(text) > limit {
		return strings.ToValidUTF8(text[:min(len(text), limit)], "") + "..."
	}
	return text
}

// replaceConstants returns the source of the tokens with placeholders. It stops once the result exceeds limit.
func replaceConstants(source string, tokens []lex.Token, limit int) string {
	number := 0
	for _, t := range tokens {
		if t.Kind == lex.Param {
			n, _ := strconv.Atoi(t.Text)
			number = max(number, n)
		}
	}
	var out strings.Builder
	out.Grow(min(len(source), limit))
	finder := newConstantFinder(tokens)
	for i := 0; i < len(tokens) && out.Len() <= limit; i++ {
		if i > 0 {
			out.WriteString(source[tokens[i-1].End:tokens[i].Pos])
		}
		if n := finder.lengthAt(i); n > 0 {
			number++
			out.WriteString("$" + strconv.Itoa(number))
			i += n - 1
		} else {
			out.WriteString(source[tokens[i].Pos:tokens[i].End])
		}
	}
	return out.String()
}

// fingerprint hashes the tokens of a statement without the constants that Normalize replaces. The
// hash is FNV-1a, so all nodes compute the same one.
func fingerprint(tokens []lex.Token) uint64 {
	const offset, prime, constantKind = 14695981039346656037, 1099511628211, 0x100
	hash := uint64(offset)
	finder := newConstantFinder(tokens)
	for i := 0; i < len(tokens); i++ {
		if n := finder.lengthAt(i); n > 0 {
			hash = (hash ^ constantKind) * prime
			i += n - 1
			continue
		}
		t := &tokens[i]
		kind := t.Kind
		if kind == lex.QuotedIdent {
			kind = lex.Ident
		}
		hash = (hash ^ (constantKind + uint64(kind))) * prime
		for j := range len(t.Text) {
			hash = (hash ^ uint64(t.Text[j])) * prime
		}
	}
	return hash
}

// constantFinder recognizes the constants among the tokens of one statement, from left to right.
type constantFinder struct {
	tokens      []lex.Token
	stringsOnly bool
	// inByList has a bit for each open parenthesis, the innermost lowest. It is set within the list
	// of an ORDER BY or a GROUP BY, where a number is the position of a column.
	inByList uint64
	// inModifier is set within the parentheses of a type such as numeric(10, 2).
	inModifier bool
}

func newConstantFinder(tokens []lex.Token) constantFinder {
	f := constantFinder{tokens: tokens}
	switch first := f.at(0); first.Word {
	case lex.KwSelect, lex.KwInsert, lex.KwUpdate, lex.KwDelete, lex.KwMerge, lex.KwWith, lex.KwValues, lex.KwTable,
		lex.KwExplain, lex.KwPrepare, lex.KwExecute, lex.KwDeclare, lex.KwCall:
	default:
		f.stringsOnly = first.Kind != lex.LParen
	}
	return f
}

// at returns a token, or EOF outside the statement.
func (f *constantFinder) at(i int) lex.Token {
	if i < 0 || i >= len(f.tokens) {
		return lex.Token{}
	}
	return f.tokens[i]
}

// lengthAt returns the number of tokens of the constant that begins at token i, or 0.
func (f *constantFinder) lengthAt(i int) int {
	t := &f.tokens[i]
	if t.Kind == lex.String || t.Kind == lex.BitString {
		return 1
	}
	if f.stringsOnly {
		return 0
	}
	switch t.Kind {
	case lex.Integer, lex.Decimal:
		if !f.inModifier && !f.isColumnPosition(i) {
			return 1
		}
	case lex.Op:
		if next := f.at(i + 1).Kind; t.Text == "-" && (next == lex.Integer || next == lex.Decimal) && !endsOperand(f.at(i-1)) {
			return 2
		}
	case lex.LParen:
		f.inByList <<= 1
		f.inModifier = takesModifier(f.at(i - 1))
	case lex.RParen:
		f.inByList >>= 1
		f.inModifier = false
	case lex.Ident:
		return f.keywordLengthAt(i)
	default:
	}
	return 0
}

func (f *constantFinder) keywordLengthAt(i int) int {
	switch before := f.at(i - 1); f.tokens[i].Word {
	case lex.KwBy:
		if before.Word == lex.KwOrder || before.Word == lex.KwGroup {
			f.inByList |= 1
		}
	case lex.KwSelect, lex.KwReturning, lex.KwValues, lex.KwSet:
		f.inByList &^= 1
	case lex.KwTrue, lex.KwFalse, lex.KwNull:
		isTest := before.Word == lex.KwIs || before.Word == lex.KwNot && f.at(i-2).Word == lex.KwIs
		if isName := before.Word == lex.KwAs || before.Kind == lex.Dot; !isTest && !isName {
			return 1
		}
	default:
	}
	return 0
}

func (f *constantFinder) isColumnPosition(i int) bool {
	if f.inByList&1 == 0 {
		return false
	}
	before, after := f.at(i-1), f.at(i+1)
	return (before.Word == lex.KwBy || before.Kind == lex.Comma) && after.Kind != lex.Op && after.Kind != lex.Typecast && after.Kind != lex.RBracket
}

// endsOperand reports whether a minus sign after the token subtracts.
func endsOperand(t lex.Token) bool {
	switch t.Kind {
	case lex.Ident:
		isValue := t.Word == lex.KwEnd || t.Word == lex.KwNull || strings.HasPrefix(t.Text, "current_")
		return isValue || t.Word.Class() != lex.Reserved && t.Word != lex.KwBetween
	case lex.QuotedIdent, lex.String, lex.BitString, lex.Integer, lex.Decimal, lex.Param, lex.RParen, lex.RBracket:
		return true
	default:
		return false
	}
}

func takesModifier(t lex.Token) bool {
	switch t.Word {
	case lex.KwNumeric, lex.KwDecimal, lex.KwVarchar, lex.KwChar, lex.KwCharacter, lex.KwVarying, lex.KwBit, lex.KwFloat, lex.KwTime, lex.KwTimestamp:
		return true
	default:
		return t.Kind == lex.Ident && t.Text == "timestamptz"
	}
}
