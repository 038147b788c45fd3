package migrate

import (
	"encoding/binary"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// archiveOf encodes one entry as pg_dump does.
func archiveOf(minor byte, id int, e entry) []byte {
	data := append([]byte("PGDMP"), 1, minor, 0, 4, 8, 1)
	numbers := func(values ...int) {
		for _, n := range values {
			data = binary.LittleEndian.AppendUint32(append(data, 0), uint32(n))
		}
	}
	texts := func(values ...string) {
		for _, s := range values {
			numbers(len(s))
			data = append(data, s...)
		}
	}
	if minor == 14 {
		numbers(0)
	} else {
		data = append(data, 0)
	}
	numbers(0, 0, 0, 1, 1, 125, 0)
	texts("db", "15", "15")
	numbers(1, id, 0)
	texts(e.catalog, e.oid, e.name, e.kind)
	numbers(2)
	texts(e.create, e.drop, "", e.namespace, "", "heap")
	if minor == 16 {
		numbers('r')
	}
	texts(e.owner, "false")
	texts(e.needs...)
	data = append(data, 1, 1, 0, 0, 0) // NULL
	return append(data, make([]byte, 9)...)
}

// TestParseArchive decodes random entries in each format, and expects an error if the archive is cut short.
func TestParseArchive(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := func() string { return rapid.String().Draw(t, "text") }
		id := rapid.IntRange(1, 1<<30).Draw(t, "id")
		e := entry{strconv.Itoa(id), text(), text(), text(), text(), text(), text(), text(), text(), true, []string{"7", "12"}}
		data := archiveOf(rapid.ByteRange(14, 16).Draw(t, "minor"), id, e)
		got, err := parseArchive(data)
		require.NoError(t, err)
		require.Equal(t, []entry{e}, got)
		_, err = parseArchive(data[:rapid.IntRange(0, len(data)-1).Draw(t, "length")])
		require.ErrorIs(t, err, errBadArchive)
	})
	_, err := parseArchive(archiveOf(17, 1, entry{}))
	require.ErrorContains(t, err, "format 1.17 is not supported")
}

// TestStepOf checks that what newer releases of PostgreSQL add to a definition does not keep it from moving.
func TestStepOf(t *testing.T) {
	for _, c := range []struct{ kind, dumped, want string }{
		{"SEQUENCE", "CREATE UNLOGGED SEQUENCE s;", "CREATE SEQUENCE s;"},
		{"ACL", "GRANT SELECT,MAINTAIN ON TABLE t TO r;", "GRANT SELECT,MAINTAIN ON TABLE t TO r;"},
	} {
		require.Equal(t, c.want, stepOf(entry{kind: c.kind, create: c.dumped}).sql)
	}
}

// TestAllOfOldDumps checks that ALL from pg_dump 15 does not grant MAINTAIN, and that names and other objects stay.
func TestAllOfOldDumps(t *testing.T) {
	const script = `REVOKE ALL ON TABLE t FROM o; GRANT @ ON TABLE "GRANT ALL ON TABLE" TO r WITH GRANT OPTION; GRANT ALL(a) ON TABLE t TO r;
		ALTER DEFAULT PRIVILEGES FOR ROLE o GRANT @ ON TABLES  TO r; GRANT ALL ON SEQUENCE s TO r;`
	for _, kind := range []string{"ACL", "DEFAULT ACL"} {
		got, err := parseArchive(archiveOf(14, 1, entry{kind: kind, create: strings.ReplaceAll(script, "@", "ALL")}))
		require.NoError(t, err)
		require.Equal(t, strings.ReplaceAll(script, "@", "SELECT,INSERT,REFERENCES,DELETE,TRIGGER,TRUNCATE,UPDATE"), got[0].create)
	}
}

// FuzzParseArchive checks that no input causes a panic, or more entries than it has bytes.
func FuzzParseArchive(f *testing.F) {
	f.Add(archiveOf(16, 1, entry{name: "t", needs: []string{"2"}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		entries, _ := parseArchive(data)
		require.LessOrEqual(t, len(entries), len(data))
	})
}

// FuzzWithoutPassword puts a password into each place of a connection string, and expects the rest unchanged.
func FuzzWithoutPassword(f *testing.F) {
	for _, seed := range []string{"", "plain", `a b' host=c\`, "@:/?&=%\n"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, password string) {
		quoted, escaped := strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(password), url.QueryEscape(password)
		for _, c := range [][2]string{
			{"host=h password = '" + quoted + "' dbname='a password=b'", "host=h dbname='a password=b'"},
			{`password=a\ ` + escaped + " user=u", "user=u"},
			{"postgres://u:" + escaped + "@h:1,[::1]:2/d?sslmode=require", "postgres://u@h:1,[::1]:2/d?sslmode=require"},
			{"postgresql://h:1/d?password=" + escaped + "&user=a@b", "postgresql://h:1/d?user=a@b"},
		} {
			got, err := withoutPassword(c[0])
			require.NoError(t, err)
			require.Equal(t, c[1], got)
		}
		_, err := withoutPassword("sslpassword='" + quoted + "'")
		require.ErrorContains(t, err, "service file")
	})
}

// FuzzInvertGrants puts any name into each place of a script of privileges, and expects its exact inverse.
func FuzzInvertGrants(f *testing.F) {
	for _, seed := range []string{"plain", `a" TO b; GRANT`, " FROM x WITH GRANT OPTION;\n", " IS '"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, name string) {
		named := strings.NewReplacer("@", identifier(name)).Replace
		undo, _ := invertGrants(named("REVOKE ALL ON TABLE @ FROM @;\nSET SESSION AUTHORIZATION @;\nGRANT SELECT(@) ON TABLE @ TO @ WITH GRANT OPTION;\n" +
			"RESET SESSION AUTHORIZATION;\nALTER DEFAULT PRIVILEGES FOR ROLE @ GRANT ALL ON TABLES  TO @;\n"))
		require.Equal(t, named("ALTER DEFAULT PRIVILEGES FOR ROLE @ REVOKE ALL ON TABLES  FROM @ CASCADE;SET SESSION AUTHORIZATION @;\n"+
			"REVOKE SELECT(@) ON TABLE @ FROM @ CASCADE;RESET SESSION AUTHORIZATION;GRANT ALL ON TABLE @ TO @;;"), undo)
		require.Equal(t, named("COMMENT ON TABLE @ IS NULL"), stepOf(entry{kind: "COMMENT", create: named("COMMENT ON TABLE @ IS ") + literal(name) + ";"}).undo)
	})
}
