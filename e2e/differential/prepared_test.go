package differential

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/internal/gotest"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// constant finds strings with what names their type, and numbers.
var constant = regexp.MustCompile(`(?:\w+&? ?)?'(?:[^']|'')*'|\b\d+(?:\.\d+)?\b`)

// TestPrepared prepares random sentences with parameters in the place of constants on
// both servers, and compares the types of the parameters, the columns with their names
// and modifiers, and what an execution gives in binary form.
func TestPrepared(t *testing.T) {
	gotest.Slow(t)
	ours, theirs := withTables(t)
	for _, name := range []string{"expressions", "queries"} {
		t.Run(name, func(t *testing.T) {
			g, err := readGrammar(name)
			require.NoError(t, err)
			r := rand.New(rand.NewPCG(*seed, 1<<34))
			alike, differences := 0, 0
			for range *sentences {
				sql := g.say(r, "start", 1+r.IntN(4))
				if writes.MatchString(sql) {
					continue
				}
				sql, values := parametrize(r, sql)
				want, got := prepare(t, theirs, sql, values), prepare(t, ours, sql, values)
				var failure result
				if got.failed != nil {
					failure = result{code: got.failed.Code, message: got.failed.Message}
				}
				if reason := got.differs(&want, name == "expressions"); reason != "" && !isListedGap(fmt.Sprint(sql, values), &failure) {
					if differences++; differences > 40 {
						return
					}
					t.Errorf("%s\n-- PostgreSQL: %s\n-- Fasti:      %s\n%s; -- %q", reason, want, got, sql, values)
					continue
				}
				alike++
			}
			t.Logf("%d are alike", alike)
		})
	}
}

// parametrize puts parameters in the place of some constants and returns their texts.
func parametrize(r *rand.Rand, sql string) (string, [][]byte) {
	var values [][]byte
	return constant.ReplaceAllStringFunc(sql, func(s string) string {
		text, quoted := strings.CutPrefix(s, "'")
		if !quoted && strings.Contains(s, "'") || r.IntN(2) == 0 {
			return s
		}
		values = append(values, []byte(strings.ReplaceAll(strings.TrimSuffix(text, "'"), "''", "'")))
		return fmt.Sprintf("$%d", len(values))
	}), values
}

// prepared is what a server says of a statement and of its execution.
type prepared struct {
	code, message string // of Parse
	parameters    []uint32
	columns       []string
	types         []uint32
	failed        *pgconn.PgError // of Execute
	rows          []string        // values in binary form, sorted
}

func (p prepared) String() string {
	if p.code != "" {
		return "error " + p.code + " " + p.message
	}
	s := fmt.Sprintf("parameters %d columns %q", p.parameters, p.columns)
	if p.failed != nil {
		return s + " error " + p.failed.Code + " " + p.failed.Message
	}
	return s + fmt.Sprintf(" %d rows %.300q", len(p.rows), p.rows)
}

func prepare(t *testing.T, c *pgconn.PgConn, sql string, values [][]byte) (p prepared) {
	d, err := c.Prepare(t.Context(), "", sql, nil)
	var e *pgconn.PgError
	if errors.As(err, &e) {
		return prepared{code: e.Code, message: e.Message}
	}
	require.NoError(t, err, sql)
	p.parameters = d.ParamOIDs
	for _, f := range d.Fields {
		p.columns = append(p.columns, fmt.Sprintf("%s %d(%d) %d", f.Name, f.DataTypeOID, f.TypeModifier, f.DataTypeSize))
		p.types = append(p.types, f.DataTypeOID)
	}
	result := c.ExecPrepared(t.Context(), "", values, nil, []int16{1}).Read()
	if errors.As(result.Err, &p.failed) {
		return p
	}
	require.NoError(t, result.Err, sql)
	for _, row := range result.Rows {
		p.rows = append(p.rows, string(bytes.Join(row, []byte{0xff})))
	}
	slices.Sort(p.rows)
	return p
}

// differs says in which way p is another answer than want.
func (p *prepared) differs(want *prepared, binary bool) string {
	switch {
	case want.code == sqlerr.FeatureNotSupported, want.code != "" && p.code != "":
		return ""
	case want.code != "" || p.code != "":
		return "parse"
	case !slices.Equal(want.parameters, p.parameters):
		return "parameters"
	case slices.Max(append(want.types, 0)) >= firstOwnOID:
		return ""
	case !slices.Equal(want.columns, p.columns):
		return "columns"
	case !binary, slices.ContainsFunc(want.types, func(oid uint32) bool {
		typ, _ := types.ByOID(oid)
		return typ.ID == types.Float8 || typ.ID == types.Float4
	}):
		return ""
	case data(want.failed), data(p.failed), want.failed != nil && p.failed != nil:
		return "" // whether an argument is computed beside one that is NULL is open
	case want.failed != nil || p.failed != nil:
		return "execute"
	case !slices.Equal(want.rows, p.rows):
		return "rows"
	}
	return ""
}

func data(e *pgconn.PgError) bool { return e != nil && strings.HasPrefix(e.Code, "22") }
