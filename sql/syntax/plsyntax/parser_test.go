package plsyntax

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/dejaq/fasti/sql/sqlerr"
)

var setFunction = Signature{Name: "f", Params: []Param{{Name: "n", In: true}}, ReturnsSet: true}

const declarations = `DECLARE a int[] := '{}'; r record; k CONSTANT text NOT NULL DEFAULT 'x'; v t.c%TYPE; w t%ROWTYPE;
	m ALIAS FOR $1; c NO SCROLL CURSOR (p int, q text) FOR SELECT p, q; d refcursor; open int; `

// simpleStatements has one example of each statement without a body, by its Kind.
var simpleStatements = [][2]string{
	{"assignment", "a[n + 1] := 2"},
	{"assignment", "a[:2] = a"},
	{"assignment", "r.x := f.n"},
	{"assignment", "open := 1"},
	{"SQL statement", "SELECT 1, 2 INTO STRICT v, m FROM t"},
	{"SQL statement", "INSERT INTO t VALUES (1) RETURNING * INTO w"},
	{"PERFORM", "PERFORM 1 FROM t"},
	{"EXECUTE", "EXECUTE 'x' USING 1, (2) INTO r"},
	{"RETURN", "RETURN"},
	{"RETURN NEXT", "RETURN NEXT r"},
	{"RETURN QUERY", "RETURN QUERY EXECUTE k USING n"},
	{"RAISE", "RAISE"},
	{"RAISE", "RAISE NOTICE '% %%', n USING HINT = k"},
	{"RAISE", "RAISE SQLSTATE '22012'"},
	{"ASSERT", "ASSERT n > 0, 'no'"},
	{"GET DIAGNOSTICS", "GET DIAGNOSTICS v = ROW_COUNT"},
	{"OPEN", "OPEN c(q := 'x', p := 1)"},
	{"OPEN", "OPEN d SCROLL FOR SELECT 1"},
	{"FETCH", "FETCH RELATIVE -2 FROM d INTO r"},
	{"MOVE", "MOVE FORWARD ALL IN d"},
	{"CLOSE", "CLOSE d"},
	{"COMMIT", "COMMIT AND CHAIN"},
	{"CALL", "CALL p(1, x => v)"},
}

// compoundStatements has the kind of each statement with a body, and the text around that body.
var compoundStatements = [][3]string{
	{"statement block", "BEGIN", "EXCEPTION WHEN unique_violation OR OTHERS THEN END"},
	{"IF", "IF n = 1 THEN", "ELSIF (CASE WHEN true THEN true END) THEN ELSE END IF"},
	{"CASE", "CASE n WHEN 1, 2 THEN", "END CASE"},
	{"LOOP", "LOOP", "END LOOP"},
	{"WHILE", "WHILE n < 1 LOOP", "END LOOP"},
	{"FOR with integer loop variable", "FOR i IN REVERSE 9..1 BY 2 LOOP", "END LOOP"},
	{"FOR over SELECT rows", "FOR r IN SELECT 1 LOOP", "END LOOP"},
	{"FOR over cursor", "FOR x IN c(1, 'a') LOOP", "END LOOP"},
	{"FOREACH over array", "FOREACH v SLICE 1 IN ARRAY a LOOP", "END LOOP"},
}

func bodyOf(s Stmt) []Stmt {
	switch s := s.(type) {
	case *Block:
		return s.Body
	case *If:
		return s.Branches[0].Body
	case *Loop:
		return s.Body
	case *ForRange:
		return s.Body
	case *ForQuery:
		return s.Body
	case *ForCursor:
		return s.Body
	case *ForEach:
		return s.Body
	}
	return nil
}

func flatten(list []Stmt) (heads []Head) {
	for _, s := range list {
		heads = append(append(heads, *s.Header()), flatten(bodyOf(s))...)
	}
	return heads
}

// generate returns a random body with one statement on each line, and the statements' heads.
func generate(t *rapid.T) (body string, heads []Head) {
	lines := strings.Split(declarations+"BEGIN", "\n")
	var add func(depth int)
	add = func(depth int) {
		for range rapid.IntRange(0, 3).Draw(t, "statements") {
			if depth == 3 || rapid.Bool().Draw(t, "simple") {
				s := rapid.SampledFrom(simpleStatements).Draw(t, "statement")
				lines = append(lines, s[1]+"; -- END;")
				heads = append(heads, Head{len(lines), s[0]})
				continue
			}
			s := rapid.SampledFrom(compoundStatements).Draw(t, "statement")
			lines = append(lines, s[1])
			heads = append(heads, Head{len(lines), s[0]})
			add(depth + 1)
			lines = append(lines, s[2]+";")
		}
	}
	add(0)
	return strings.Join(lines, "\n") + "\nEND", heads
}

func TestGeneratedBodies(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		body, heads := generate(t)
		p, err := Parse(body, setFunction)
		require.NoError(t, err)
		require.Equal(t, heads, flatten(p.Body.Body))

		// The last END closes the outermost block, so a shorter text is not a body.
		cut := body[:rapid.IntRange(0, len(body)-1).Draw(t, "length")]
		_, err = Parse(cut, setFunction)
		requireClientError(t, cut, err)
	})
}

func requireClientError(t require.TestingT, body string, err error) {
	var e *sqlerr.Error
	require.ErrorAs(t, err, &e)
	require.NotEqual(t, sqlerr.InternalError, e.Code)
	require.LessOrEqual(t, e.Pos, len(body)+1)
}

func TestLimits(t *testing.T) {
	nested := func(n int) string { return strings.Repeat("BEGIN ", n) + strings.Repeat("END; ", n) }
	_, err := Parse(nested(MaxDepth), setFunction)
	require.NoError(t, err)
	_, err = Parse(nested(MaxDepth+1), setFunction)
	require.Equal(t, sqlerr.StatementTooComplex, sqlerr.Code(err))
	_, err = Parse("BEGIN "+strings.Repeat("BEGIN EXCEPTION WHEN OTHERS THEN END; ", MaxVariables)+"END", setFunction)
	require.Equal(t, sqlerr.ProgramLimitExceeded, sqlerr.Code(err))
}

func TestPositionOfEmbeddedError(t *testing.T) {
	for _, body := range []string{"BEGIN n := 1 + * 2; END", "BEGIN PERFORM 1 + * 2; END", "BEGIN SELECT 1 INTO n WHERE * 2; END"} {
		_, err := Parse(body, setFunction)
		var e *sqlerr.Error
		require.ErrorAs(t, err, &e)
		require.Equal(t, strings.Index(body, "*")+1, e.Pos, body)
	}
}

func FuzzParse(f *testing.F) {
	for _, s := range simpleStatements {
		f.Add(declarations + "BEGIN " + s[1] + "; END")
	}
	for _, s := range compoundStatements {
		f.Add("#variable_conflict use_column\n<<l>> " + declarations + "BEGIN " + s[1] + " EXIT l; " + s[2] + "; END l")
	}
	f.Fuzz(func(t *testing.T, body string) {
		if _, err := Parse(body, setFunction); err != nil {
			requireClientError(t, body, err)
		}
	})
}
