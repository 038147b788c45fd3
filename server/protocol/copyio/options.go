package copyio

import (
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
	"github.com/dejaq/fasti/sql/value/charset"
)

// Format is the data format of a COPY.
type Format uint8

// The formats; text is the default.
const (
	Text Format = iota
	CSV
	Binary
)

// Header says what the first line is.
type Header uint8

// A header is written, or skipped, or compared with the columns' names.
const (
	NoHeader Header = iota
	WithHeader
	MatchHeader
)

// Names is a list of columns in an option.
type Names struct {
	All  bool // *
	List []string
}

// Options are those of a COPY statement, with defaults filled in by ParseOptions;
// the zero Options is not valid.
type Options struct {
	Format    Format
	Delimiter byte
	Null      string
	Header    Header
	// Quote and Escape are of csv only.
	Quote, Escape byte
	// ForceQuote is of COPY TO, the other two of COPY FROM.
	ForceQuote, ForceNotNull, ForceNull Names
	// Freeze asks PostgreSQL to spare a later vacuum; it changes nothing here.
	Freeze bool
	// SkipsBadRows is ON_ERROR ignore. RejectLimit, unless it is 0, is the most rows that may be skipped.
	SkipsBadRows bool
	RejectLimit  int64
	// Verbosity is LOG_VERBOSITY: "silent", "verbose" or the default.
	Verbosity string
	// Compact allows a short form for values with a huge text (compact.go). Only backups may set it,
	// because the reader trusts that form.
	Compact bool
	// Encoding is that of the data, nil for UTF-8: the one that the option ENCODING names, or
	// else the client's. Text in the binary format always has the client's, as in PostgreSQL.
	Encoding *charset.Encoding
}

// Binary reports whether the data is in the binary format.
func (o Options) Binary() bool { return o.Format == Binary }

// parser collects what the options say before the defaults are known.
type parser struct {
	o                              Options
	seen                           map[string]bool
	from                           bool
	delimiter, null, quote, escape *string
}

// ParseOptions checks the options of a COPY, FROM or TO, as PostgreSQL does.
// client is the client's encoding. Errors: 42601, 22023, 0A000.
func ParseOptions(list []ast.Option, from bool, client *charset.Encoding) (Options, error) {
	p := parser{from: from, seen: map[string]bool{}}
	for _, o := range list {
		if p.seen[o.Name] {
			return Options{}, sqlerr.New(sqlerr.SyntaxError, "conflicting or redundant options").At(o.Pos)
		}
		p.seen[o.Name] = true
		if err := p.option(o); err != nil {
			return Options{}, err
		}
	}
	if err := p.check(); err != nil {
		return Options{}, err
	}
	if !p.seen["encoding"] || p.o.Binary() {
		p.o.Encoding = client
	}
	return p.o, nil
}

func (p *parser) option(o ast.Option) (err error) {
	switch o.Name {
	case "format":
		format, err := text(o)
		if err != nil {
			return err
		}
		switch format {
		case "text":
			p.o.Format = Text
		case "csv":
			p.o.Format = CSV
		case "binary":
			p.o.Format = Binary
		default:
			return sqlerr.New(sqlerr.InvalidParameterValue, `COPY format "%s" not recognized`, format).At(o.Pos)
		}
	case "delimiter":
		p.delimiter, err = textPointer(o)
	case "null":
		p.null, err = textPointer(o)
	case "quote":
		p.quote, err = textPointer(o)
	case "escape":
		p.escape, err = textPointer(o)
	case "header":
		return p.header(o)
	case "force_quote":
		p.o.ForceQuote, err = names(o)
	case "force_not_null":
		p.o.ForceNotNull, err = names(o)
	case "force_null":
		p.o.ForceNull, err = names(o)
	case "encoding":
		p.o.Encoding, err = encoding(o)
	case "freeze":
		p.o.Freeze, err = boolean(o)
	case "on_error", "reject_limit", "log_verbosity":
		return p.skipOption(o)
	case "convert_selectively", "default":
		return sqlerr.NotSupported("COPY option %s", o.Name).At(o.Pos)
	default:
		return sqlerr.New(sqlerr.SyntaxError, `option "%s" not recognized`, o.Name).At(o.Pos)
	}
	return err
}

// header reads HEADER: a Boolean or match.
func (p *parser) header(o ast.Option) error {
	if s, err := text(o); err == nil && strings.EqualFold(s, "match") {
		if !p.from {
			return sqlerr.New(sqlerr.FeatureNotSupported, `cannot use "%s" with HEADER in COPY TO`, s)
		}
		p.o.Header = MatchHeader
		return nil
	}
	on, err := boolean(o)
	if err != nil {
		return sqlerr.New(sqlerr.SyntaxError, `header requires a Boolean value or "match"`)
	}
	if on {
		p.o.Header = WithHeader
	}
	return nil
}

// check fills in defaults and refuses combinations, in PostgreSQL's order.
func (p *parser) check() error {
	o := &p.o
	csv := o.Format == CSV
	if o.RejectLimit > 0 && !o.SkipsBadRows {
		return sqlerr.New(sqlerr.InvalidParameterValue, "COPY REJECT_LIMIT requires ON_ERROR to be set to IGNORE")
	}
	if o.Binary() {
		switch {
		case o.SkipsBadRows:
			return sqlerr.New(sqlerr.SyntaxError, "only ON_ERROR STOP is allowed in BINARY mode")
		case p.delimiter != nil:
			return sqlerr.New(sqlerr.SyntaxError, "cannot specify DELIMITER in BINARY mode")
		case p.null != nil:
			return sqlerr.New(sqlerr.SyntaxError, "cannot specify NULL in BINARY mode")
		}
	}
	delimiter, null, quote := "\t", `\N`, `"`
	if csv {
		delimiter, null = ",", ""
	}
	set(&delimiter, p.delimiter)
	set(&null, p.null)
	set(&quote, p.quote)
	escape := quote
	set(&escape, p.escape)
	o.Null = null
	switch {
	case len(delimiter) != 1:
		return unsupported("COPY delimiter must be a single one-byte character")
	case delimiter == "\r" || delimiter == "\n":
		return sqlerr.New(sqlerr.InvalidParameterValue, "COPY delimiter cannot be newline or carriage return")
	case strings.ContainsAny(null, "\r\n"):
		return sqlerr.New(sqlerr.InvalidParameterValue, "COPY null representation cannot use newline or carriage return")
	case !csv && strings.Contains(`\.abcdefghijklmnopqrstuvwxyz0123456789`, delimiter):
		return sqlerr.New(sqlerr.InvalidParameterValue, `COPY delimiter cannot be "%s"`, delimiter)
	case o.Binary() && o.Header != NoHeader:
		return unsupported("cannot specify HEADER in BINARY mode")
	case !csv && p.quote != nil:
		return unsupported("COPY quote available only in CSV mode")
	case csv && len(quote) != 1:
		return unsupported("COPY quote must be a single one-byte character")
	case csv && delimiter == quote:
		return sqlerr.New(sqlerr.InvalidParameterValue, "COPY delimiter and quote must be different")
	case !csv && p.escape != nil:
		return unsupported("COPY escape available only in CSV mode")
	case csv && len(escape) != 1:
		return unsupported("COPY escape must be a single one-byte character")
	case !csv && p.seen["force_quote"]:
		return unsupported("COPY force quote available only in CSV mode")
	case p.seen["force_quote"] && p.from:
		return unsupported("COPY force quote only available using COPY TO")
	case !csv && p.seen["force_not_null"]:
		return unsupported("COPY force not null available only in CSV mode")
	case p.seen["force_not_null"] && !p.from:
		return unsupported("COPY force not null only available using COPY FROM")
	case !csv && p.seen["force_null"]:
		return unsupported("COPY force null available only in CSV mode")
	case p.seen["force_null"] && !p.from:
		return unsupported("COPY force null only available using COPY FROM")
	case strings.Contains(null, delimiter):
		return unsupported("COPY delimiter must not appear in the NULL specification")
	case csv && strings.Contains(null, quote):
		return unsupported("CSV quote character must not appear in the NULL specification")
	}
	o.Delimiter = delimiter[0]
	if csv {
		o.Quote, o.Escape = quote[0], escape[0]
	}
	return nil
}

func set(s, to *string) {
	if to != nil {
		*s = *to
	}
}

func unsupported(message string) error {
	return sqlerr.New(sqlerr.FeatureNotSupported, "%s", message)
}

// text returns an option's value as a string, however it was written.
func text(o ast.Option) (string, error) {
	switch v := o.Value.(type) {
	case *ast.Const:
		switch v.Kind {
		case ast.String, ast.Integer, ast.Decimal:
			return v.Raw, nil
		case ast.True:
			return "true", nil
		case ast.False:
			return "false", nil
		}
	case *ast.ColumnRef:
		return strings.Join(v.Parts, "."), nil
	case nil:
		return "", sqlerr.New(sqlerr.SyntaxError, "%s requires a parameter", o.Name)
	}
	return "", sqlerr.New(sqlerr.SyntaxError, "%s requires a parameter", o.Name)
}

func textPointer(o ast.Option) (*string, error) {
	s, err := text(o)
	return &s, err
}

// boolean returns an option's value as PostgreSQL's defGetBoolean does; nothing
// means true.
func boolean(o ast.Option) (bool, error) {
	if o.Value == nil {
		return true, nil
	}
	s, err := text(o)
	c, isConst := o.Value.(*ast.Const)
	number := isConst && c.Kind == ast.Integer
	switch {
	case err != nil || isConst && c.Kind == ast.Decimal:
	case number && s == "1", strings.EqualFold(s, "true"), strings.EqualFold(s, "on"):
		return true, nil
	case number && s == "0", strings.EqualFold(s, "false"), strings.EqualFold(s, "off"):
		return false, nil
	}
	return false, sqlerr.New(sqlerr.SyntaxError, "%s requires a Boolean value", o.Name)
}

// names returns an option's list of columns, or * where that may stand.
func names(o ast.Option) (Names, error) {
	switch v := o.Value.(type) {
	case *ast.Star:
		return Names{All: true}, nil
	case *ast.Row:
		var n Names
		for _, e := range v.Elems {
			s, err := text(ast.Option{Name: o.Name, Value: e})
			if err != nil {
				return n, err
			}
			n.List = append(n.List, s)
		}
		return n, nil
	}
	return Names{}, sqlerr.New(sqlerr.InvalidParameterValue,
		`argument to option "%s" must be a list of column names`, o.Name).At(o.Pos)
}

// encoding returns the encoding that an option names.
func encoding(o ast.Option) (*charset.Encoding, error) {
	s, err := text(o)
	if err != nil {
		return nil, err
	}
	name, ok := charset.Name(s)
	if !ok {
		return nil, sqlerr.New(sqlerr.InvalidParameterValue, `argument to option "encoding" must be a valid encoding name`).At(o.Pos)
	}
	return charset.Lookup(name)
}
