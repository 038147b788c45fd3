package copyio

import (
	"strconv"
	"strings"

	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/syntax/ast"
)

// maxSkipNotices bounds the notices about single rows, which are kept until the COPY ends.
const maxSkipNotices = 1000

// skipOption reads the options about rows that have a value which its type refuses.
func (p *parser) skipOption(o ast.Option) error {
	written, err := text(o)
	if err != nil {
		return err
	}
	switch word := strings.ToLower(written); {
	case o.Name == "on_error" && !p.from:
		return sqlerr.New(sqlerr.InvalidParameterValue, "COPY ON_ERROR cannot be used with COPY TO").At(o.Pos)
	case o.Name == "on_error" && (word == "stop" || word == "ignore"):
		p.o.SkipsBadRows = word == "ignore"
	case o.Name == "log_verbosity" && (word == "default" || word == "verbose" || word == "silent"):
		p.o.Verbosity = word
	case o.Name == "reject_limit":
		if p.o.RejectLimit, err = strconv.ParseInt(word, 10, 64); err != nil || p.o.RejectLimit <= 0 {
			return sqlerr.New(sqlerr.InvalidParameterValue, "REJECT_LIMIT (%s) must be greater than zero", written)
		}
	default:
		return sqlerr.New(sqlerr.InvalidParameterValue, `COPY %s "%s" not recognized`, strings.ToUpper(o.Name), written).At(o.Pos)
	}
	return nil
}

// skipRow counts the current line as skipped, because column c has refused a value.
func (r *Reader) skipRow(c *column, value []byte) error {
	if r.skipped++; r.options.RejectLimit > 0 && r.skipped > r.options.RejectLimit {
		err := sqlerr.New(sqlerr.InvalidTextRepresentation, "skipped more than REJECT_LIMIT (%d) rows due to data type incompatibility", r.options.RejectLimit)
		return r.inColumn(err, c, value)
	}
	if r.options.Verbosity == "verbose" && len(r.skipNotices) < maxSkipNotices {
		r.skipNotices = append(r.skipNotices, notice(`skipping row due to data type incompatibility at line %d for column "%s": "%.100s"`, r.line, c.name, value))
	}
	return nil
}

// SkipNotices returns the notices about the rows that ON_ERROR has skipped.
func (r *Reader) SkipNotices() []*sqlerr.Error {
	switch {
	case r.skipped == 0, r.options.Verbosity == "silent":
		return nil
	case r.skipped == 1:
		return append(r.skipNotices, notice("1 row was skipped due to data type incompatibility"))
	}
	return append(r.skipNotices, notice("%d rows were skipped due to data type incompatibility", r.skipped))
}

func notice(format string, args ...any) *sqlerr.Error {
	e := sqlerr.New(sqlerr.SuccessfulCompletion, format, args...)
	e.Severity = "NOTICE"
	return e
}
