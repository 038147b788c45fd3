// Package redact removes passwords and keys from SQL that is about to be logged.
//
// No parser can tell which string is a secret: it may be an argument of format, or a piece of a
// statement that a DO block assembles. The package therefore decides for a whole statement whether
// it is sensitive, by the words in it. A sensitive statement loses all its strings and comments.
// It keeps its keywords and names, so that the log still shows what was done to which object.
//
// A secret in a statement without any such word, as in INSERT INTO t VALUES ('x'), is not recognized.
package redact

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/syntax/lex"
	"github.com/dejaq/fasti/sql/syntax/parse"
)

// omitted stands for text that is left out.
const omitted = "..."

// maxDepth bounds the search through strings inside strings. Anything deeper counts as sensitive.
const maxDepth = 4

// secretWords make a text sensitive, also as a part of a longer word.
var secretWords = [...]string{
	"passw", "pwd", "secret", "credential", "access_key", "accesskey", "crypt(", "encrypt", "decrypt", "hmac",
	"scram-sha", "s3://", "schedule_backups", "archive_slices", "token", "api_key", "apikey",
}

// roleCommand finds SQL about a role in a string, where the word PASSWORD may be misspelled or in another piece.
var roleCommand = regexp.MustCompile(`(create|alter)\W+(role|user|group)\b`)

// Statement returns a syntactically valid statement as it may be logged. The result shares the
// memory of text unless that is sensitive.
func Statement(text string) string {
	if !IsSensitive(text) {
		return text
	}
	return Literals(text)
}

// IsSensitive reports whether a statement may contain a secret.
func IsSensitive(text string) bool { return isSensitive(text, 0) }

func isSensitive(text string, depth int) bool {
	lower := strings.ToLower(text)
	mayHaveCommand := strings.Contains(lower, "create") || strings.Contains(lower, "alter")
	switch {
	case mentionsSecret(lower), depth > 0 && mayHaveCommand && roleCommand.MatchString(lower):
		return true
	case !strings.ContainsAny(text, `'"$`), !mayHaveCommand && !strings.ContainsAny(text, "\\&\n\r"):
		// Most statements end here. Only an escape or a line break lets a string hold other words than
		// its source shows.
		return false
	case depth == maxDepth:
		return true
	}
	return slices.ContainsFunc(lex.Open(text).Toks, func(t lex.Token) bool {
		return t.Kind == lex.String && isSensitive(t.Text, depth+1) || t.Kind == lex.QuotedIdent && mentionsSecret(strings.ToLower(t.Text))
	})
}

// mentionsSecret reports whether a text in lower case has one of secretWords, or a URL that may
// have a user or parameters.
func mentionsSecret(lower string) bool {
	if _, rest, isURL := strings.Cut(lower, "://"); isURL && strings.ContainsAny(rest, "@?") {
		return true
	}
	return slices.ContainsFunc(secretWords[:], func(word string) bool { return strings.Contains(lower, word) })
}

// Literals returns a statement without its comments, and with $n in the place of its strings. The
// body of a DO block or a function is treated in the same way, instead of being replaced as a whole.
func Literals(text string) string {
	tokens := lex.Open(text).Toks
	if tokens[len(tokens)-1].Kind == lex.Bad {
		return Outline(text)
	}
	var w writer
	for _, t := range tokens {
		if t.Kind == lex.Param {
			n, _ := strconv.Atoi(t.Text) // the parser has refused a number that is too large
			w.lastNumber = max(w.lastNumber, n)
		}
	}
	w.write(text, tokens, true)
	return w.String()
}

// writer builds a statement without its secrets.
type writer struct {
	strings.Builder
	// lastNumber is the highest n of all $n so far.
	lastNumber int
}

// write appends the tokens of text, which end with EOF.
func (w *writer) write(text string, tokens []lex.Token, isOutermost bool) {
	for i, t := range tokens[:len(tokens)-1] {
		if i > 0 {
			gap := text[tokens[i-1].End:t.Pos]
			if strings.TrimSpace(gap) != "" {
				gap = " " // a comment
			}
			w.WriteString(gap)
		}
		switch {
		case isOutermost && isBody(tokens, i) && w.writeBody(t.Text):
		case t.Kind == lex.String, t.Kind == lex.BitString, isUnquotedSecret(tokens, i):
			w.lastNumber++
			w.WriteString("$" + strconv.Itoa(w.lastNumber))
		default:
			w.WriteString(text[t.Pos:t.End])
		}
	}
}

// writeBody appends the code of a function, unless it is not certain where its strings are.
func (w *writer) writeBody(code string) bool {
	tokens := lex.Open(code).Toks
	if !isWellQuoted(code, tokens) {
		return false
	}
	w.WriteString("$$ ")
	w.write(code, tokens, false)
	w.WriteString(" $$")
	return true
}

// isBody reports whether token i is the code of DO or CREATE FUNCTION.
func isBody(tokens []lex.Token, i int) bool {
	if i == 0 || tokens[i].Kind != lex.String {
		return false
	}
	first, before := tokens[0].Word, tokens[i-1].Word
	return first == lex.KwDo && before != lex.KwLanguage || first == lex.KwCreate && before == lex.KwAs
}

// isWellQuoted reports whether the passwords in the code of a function are all inside strings. The
// parser of the statement has not seen that code, so it can have any mistake.
func isWellQuoted(code string, tokens []lex.Token) bool {
	if tokens[len(tokens)-1].Kind == lex.Bad {
		return false
	}
	for i := 0; i < len(tokens)-1; i++ {
		t, next := tokens[i], tokens[i+1]
		switch {
		case (t.Word == lex.KwCreate || t.Word == lex.KwAlter) && slices.Contains([]lex.Word{lex.KwRole, lex.KwUser, lex.KwGroup}, next.Word):
			i += slices.IndexFunc(tokens[i:], func(t lex.Token) bool { return t.Kind == lex.Semicolon || t.Kind == lex.EOF })
			list, err := parse.Parse(code[t.Pos:tokens[i].Pos], parse.Options{})
			if err != nil || len(list) != 1 {
				return false
			}
			if _, ok := list[0].AST.(*ast.CreateRole); !ok {
				return false
			}
		case t.Word == lex.KwPassword && (next.IsLabel() && next.Word != lex.KwNull || isNumber(next)):
			return false
		}
	}
	return true
}

// isUnquotedSecret reports whether token i is a value that lacks the quotes of a string, as in
// SET app.password TO sesame.
func isUnquotedSecret(tokens []lex.Token, i int) bool {
	t, next := tokens[i], tokens[i+1]
	if t.Kind == lex.QuotedIdent && strings.Contains(t.Text, "://") {
		return true
	}
	isValue := t.Kind == lex.QuotedIdent || t.Kind == lex.Ident && t.Word == lex.None || isNumber(t)
	if i < 2 || !isValue || next.Kind == lex.Dot || next.Kind == lex.LParen {
		return false
	}
	// Without the check for SET, the role in GRANT ALL ON app.secrets TO reader would be removed.
	sign := tokens[i-1]
	isSetTo := sign.Word == lex.KwTo && i >= 5 && tokens[i-3].Kind == lex.Dot &&
		slices.Contains([]lex.Word{lex.KwSet, lex.KwLocal, lex.KwSession}, tokens[i-5].Word)
	return (isSetTo || sign.Kind == lex.Op && sign.Text == "=") && mentionsSecret(strings.ToLower(tokens[i-2].Text))
}

func isNumber(t lex.Token) bool { return t.Kind == lex.Integer || t.Kind == lex.Decimal }

// Outline returns at most the first two keywords of a text that the parser has refused or skipped. A
// secret can be anywhere in such a text, for example after a misplaced quote.
func Outline(text string) string {
	const enough = 1024 // for two words after a comment
	var outline strings.Builder
	for i, t := range lex.Open(text[:min(len(text), enough)]).Toks {
		if i == 2 || t.Word == lex.None {
			break
		}
		outline.WriteString(strings.ToUpper(t.Text) + " ")
	}
	return outline.String() + omitted
}

// Text returns a text that is not SQL, or "..." if it may contain a secret.
func Text(text string) string {
	if mentionsSecret(strings.ToLower(text)) {
		return omitted
	}
	return text
}

// Message is Text for the message of an error. A syntax error quotes a token, which can be any string.
func Message(e *sqlerr.Error) string {
	if e.Code == sqlerr.SyntaxError {
		return "syntax error"
	}
	return Text(e.Message)
}
