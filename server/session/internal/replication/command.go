package replication

import (
	"cmp"
	"regexp"
	"strings"
	"unicode"

	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

// Command is a parsed replication command.
type Command struct {
	// Tag is its first word, in upper case.
	Tag                string
	slot, plugin       string
	isTemporary, waits bool
	start              schema.Timestamp
	// options has "true" for an option without a value.
	options map[string]string
}

// maxCommandBytes bounds the text of a command.
const maxCommandBytes = 64 << 10

var (
	commandPattern = regexp.MustCompile(`(?i)^\s*(IDENTIFY_SYSTEM|START_REPLICATION|(?:CREATE|DROP|READ|ALTER)_REPLICATION_SLOT|TIMELINE_HISTORY|BASE_BACKUP|UPLOAD_MANIFEST)\b`)
	// A token is a string, a quoted name, a word, a position or any other character.
	tokenPattern = regexp.MustCompile(`'(?:[^']|'')*'|"(?:[^"]|"")+"|[\w$/[:^ascii:]]+|\S`)
	wordPattern  = regexp.MustCompile(`^[\w$[:^ascii:]]+$`)
)

// IsCommand tells a replication command from SQL.
func IsCommand(text string) bool { return commandPattern.MatchString(text) }

// parser keeps its first error, and has no more tokens after it.
type parser struct {
	tokens []string
	err    error
}

func (p *parser) fail(err error) { p.tokens, p.err = nil, cmp.Or(p.err, err) }

func (p *parser) require(ok bool) {
	if !ok {
		p.fail(sqlerr.New(sqlerr.SyntaxError, "syntax error in a replication command"))
	}
}

func (p *parser) peek() string {
	if len(p.tokens) == 0 {
		return ""
	}
	return p.tokens[0]
}

func (p *parser) next() string {
	token := p.peek()
	p.tokens = p.tokens[min(1, len(p.tokens)):]
	return token
}

func (p *parser) accept(word string) bool { return strings.EqualFold(p.peek(), word) && p.next() != "" }

// name reads a word, a quoted name or a string.
func (p *parser) name() string {
	token := p.next()
	if len(token) > 1 && (token[0] == '"' || token[0] == '\'') {
		return strings.ReplaceAll(token[1:len(token)-1], token[:1]+token[:1], token[:1])
	}
	p.require(wordPattern.MatchString(token))
	return foldCase(token)
}

// foldCase changes only ASCII letters, as SQL does.
func foldCase(name string) string {
	return strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII {
			return r
		}
		return unicode.ToLower(r)
	}, name)
}

func (p *parser) setOption(c *Command, name, text string) {
	if _, exists := c.options[name]; exists {
		p.fail(sqlerr.New(sqlerr.SyntaxError, "conflicting or redundant options"))
	}
	c.options[name] = text
}

func (p *parser) options(c *Command) {
	if !p.accept("(") {
		return
	}
	for more := true; more; more = p.accept(",") {
		name, text := p.name(), "true"
		if p.peek() != "," && p.peek() != ")" {
			text = p.name()
		}
		p.setOption(c, name, text)
	}
	p.require(p.accept(")"))
}

func errPhysical() error { return sqlerr.NotSupported("physical replication") }

func (p *parser) createSlot(c *Command) {
	if c.slot, c.isTemporary = p.name(), p.accept("TEMPORARY"); p.accept("PHYSICAL") {
		p.fail(errPhysical())
	}
	p.require(p.accept("LOGICAL"))
	c.plugin = p.name()
	// These are the forms from before PostgreSQL 15.
	words := map[string][2]string{
		"export_snapshot": {"snapshot", "export"}, "noexport_snapshot": {"snapshot", "nothing"}, "use_snapshot": {"snapshot", "use"}, "two_phase": {"two_phase", "true"},
	}
	for words[foldCase(p.peek())][0] != "" {
		option := words[p.name()]
		p.setOption(c, option[0], option[1])
	}
	p.options(c)
}

func (p *parser) startReplication(c *Command) {
	hasSlot := p.accept("SLOT")
	if hasSlot {
		c.slot = p.name()
	}
	if p.accept("PHYSICAL") || strings.Contains(p.peek(), "/") {
		p.fail(errPhysical())
	}
	p.require(hasSlot && p.accept("LOGICAL"))
	start, err := value.ParseLSN(p.next())
	p.require(err == nil)
	c.start = schema.Timestamp(start)
	p.options(c)
}

// Parse reads a text for which IsCommand holds.
func Parse(text string) (*Command, error) {
	if len(text) > maxCommandBytes {
		return nil, sqlerr.New(sqlerr.ProgramLimitExceeded, "a replication command can have at most %d bytes", maxCommandBytes)
	}
	p := &parser{tokens: tokenPattern.FindAllString(text, -1)}
	c := &Command{Tag: strings.ToUpper(p.next()), options: map[string]string{}}
	switch c.Tag {
	case "IDENTIFY_SYSTEM":
	case "CREATE_REPLICATION_SLOT":
		p.createSlot(c)
	case "DROP_REPLICATION_SLOT":
		c.slot, c.waits = p.name(), p.accept("WAIT")
	case "START_REPLICATION":
		p.startReplication(c)
	default:
		p.fail(sqlerr.NotSupported("%s", c.Tag))
	}
	p.accept(";")
	p.require(p.peek() == "")
	return c, p.err
}
