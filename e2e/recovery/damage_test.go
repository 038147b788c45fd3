package recovery

import (
	"bytes"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/e2e/fastitest"
	"github.com/dejaq/fasti/internal/gotest"
)

var (
	damageTrials = flag.Int("damage-trials", 3, "how often TestRandomDamage tries each kind of damage")
	damageSeed   = flag.Uint64("damage-seed", 1, "the seed of TestRandomDamage")
	damageFiles  = flag.String("damage-files", "data/*.sst data/*.sst data/*.sst data/MANIFEST-* raft/*", "the patterns from which TestRandomDamage draws its files")
)

// specimen is the directory of a stopped node with rows in all forms. Every table has a unique column id.
type specimen struct {
	dir string
	// rows has a hash of each row, by table and id.
	rows map[string]map[int]string
}

func startOn(t *testing.T, dir string) (*fastitest.Server, error) {
	return fastitest.TryStart(t, "--data", dir, "--reserve", "1MiB", "--cache", "64MiB")
}

// newSpecimen runs each script on a new start of a node. It kills the node after the last one if crashes is set.
func newSpecimen(t *testing.T, crashes bool, scripts ...[]string) *specimen {
	x := &specimen{dir: t.TempDir()}
	for i, script := range scripts {
		s, err := startOn(t, x.dir)
		require.NoError(t, err)
		c := s.Connect(t)
		for _, sql := range script {
			_, err := c.Exec(t.Context(), sql)
			require.NoError(t, err, sql)
		}
		x.rows, err = readTables(t, c)
		require.NoError(t, err)
		if crashes && i == len(scripts)-1 {
			s.Kill()
		} else {
			s.Stop(t)
		}
	}
	return x
}

func readTables(t *testing.T, c *pgx.Conn) (map[string]map[int]string, error) {
	var names []string
	require.NoError(t, c.QueryRow(t.Context(), "SELECT array_agg(tablename::text) FROM pg_tables WHERE schemaname = 'public'").Scan(&names))
	tables := map[string]map[int]string{}
	for _, name := range names {
		var id int
		var hash string
		tables[name] = map[int]string{}
		rows, _ := c.Query(t.Context(), "SELECT id, md5(x::text) FROM "+name+" x")
		if _, err := pgx.ForEachRow(rows, []any{&id, &hash}, func() error { tables[name][id] += hash; return nil }); err != nil {
			return nil, err
		}
	}
	return tables, nil
}

// copyOf copies a data directory.
func copyOf(t *testing.T, from string) string {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, os.DirFS(from)))
	return dir
}

// recoverAndCompare runs fasti recover on a damaged copy. Each row that differs afterwards must be in the report.
func (x *specimen) recoverAndCompare(t *testing.T, dir string) (report string, differences int) {
	report, err := fastitest.Run(t, "recover", "--yes", "--data", dir)
	require.NoError(t, err, report)
	out, err := runCheck(t, dir)
	require.NoError(t, err, "%s\n%s", report, out)
	s, err := startOn(t, dir)
	require.NoError(t, err, report)
	defer s.Kill()
	got, err := readTables(t, s.Connect(t))
	require.NoError(t, err, report)
	for table, want := range x.rows {
		isReported, ids := reportedIn(t, report, table), maps.Clone(want)
		maps.Copy(ids, got[table])
		for id := range ids {
			if want[id] != got[table][id] {
				differences++
				require.True(t, isReported(id), "row %d of %s was %q and is %q:\n%s", id, table, want[id], got[table][id], report)
			}
		}
	}
	return report, differences
}

// lateID and all higher IDs belong to the last writes of a specimen.
const lateID = 1_000_000

// reportedIn reads the lines of a report about a table. The time of a row is id seconds after the start of 2024.
func reportedIn(t *testing.T, report, table string) func(id int) bool {
	_, section, _ := strings.Cut(report, "\ntable public."+table+"\n")
	section, _, _ = strings.Cut(section, "\n\n")
	var ranges [][2]int
	for line := range strings.Lines(section) {
		first, last := 0, math.MaxInt
		if strings.Contains(line, "last writes") {
			first = lateID
		}
		for _, m := range regexp.MustCompile(`\(id[^)]*\) ([<>]?)= \('(\d+)'`).FindAllStringSubmatch(line, -1) {
			id, err := strconv.Atoi(m[2])
			require.NoError(t, err)
			if m[1] != "<" {
				first = id
			}
			if m[1] != ">" {
				last = id
			}
		}
		if m := regexp.MustCompile(`ts from (\S+) to (\S+)`).FindStringSubmatch(line); m != nil {
			idAt := func(text string) int {
				at, err := time.Parse(time.RFC3339Nano, text)
				require.NoError(t, err)
				return int(at.Sub(time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)).Seconds())
			}
			first, last = max(first, idAt(m[1])), min(last, idAt(m[2]))
		}
		ranges = append(ranges, [2]int{first, last})
	}
	return func(id int) bool {
		return slices.ContainsFunc(ranges, func(r [2]int) bool { return r[0] <= id && id <= r[1] })
	}
}

func newVariedSpecimen(t *testing.T) *specimen {
	const series = " SELECT g, timestamptz '2024-01-01' + g * interval '1 s', g % 7, md5(g::text) FROM generate_series"
	changes := []string{
		"UPDATE accounts SET n = -n WHERE id % 10 = 0", "DELETE FROM accounts WHERE id % 13 = 0", "DELETE FROM plain WHERE id % 50 = 0",
		"UPDATE keyed SET v = 'new' WHERE id % 40 = 0", "ALTER TABLE sorted ADD more int DEFAULT 5", "INSERT INTO plain" + series + "(20001, 21000) g",
	}
	for i := range 150 { // a busy shard gets a journal
		changes = append(changes, fmt.Sprintf("INSERT INTO queue SELECT g, 0, gen_random_bytes(g %% 2 * 1000 + 9) || gen_random_bytes(99) FROM generate_series(%d, %d) g", 4*i, 4*i+3),
			fmt.Sprint("UPDATE queue SET tries = 1 WHERE id = ", 3*i), fmt.Sprint("DELETE FROM queue WHERE id = ", 2*i))
	}
	return newSpecimen(t, true, []string{
		`CREATE TABLE accounts (id int PRIMARY KEY, code text UNIQUE, n int); CREATE TABLE queue (id int PRIMARY KEY, tries int, body bytea);
		CREATE TABLE plain (id int, ts timestamptz NOT NULL, host int, v text) WITH (time_column = 'ts', slice = '2 hours');
		CREATE TABLE sorted (LIKE plain) WITH (time_column = 'ts', slice = '1 day', order_by = 'host, ts');
		CREATE TABLE keyed (LIKE plain, PRIMARY KEY (id, ts)) WITH (time_column = 'ts', slice = '2 hours'); CREATE INDEX ON queue (tries)`,
		"INSERT INTO accounts SELECT g, md5(g::text), g FROM generate_series(1, 5000) g", "INSERT INTO plain" + series + "(1, 12000) g",
		"INSERT INTO sorted TABLE plain", "INSERT INTO keyed TABLE plain", "VACUUM FULL",
	}, changes, []string{
		fmt.Sprintf("INSERT INTO accounts VALUES (%d); INSERT INTO queue VALUES (%[1]d)", lateID), fmt.Sprint("INSERT INTO keyed", series, "(", lateID, ", ", lateID+99, ") g"),
		// A node cannot tell damage to the last write before a crash from the crash itself.
		"CREATE TEMP TABLE last AS SELECT 1",
	})
}

// TestRandomDamage flips a bit, or overwrites a sector, at random places of a crashed node. The node must never
// give wrong rows, and fasti recover must report each row that it loses. make flips runs many trials.
func TestRandomDamage(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	x := newVariedSpecimen(t)
	for trial := range 2 * *damageTrials {
		kind := []string{"bit", "sector"}[trial%2]
		t.Run(fmt.Sprint(kind, trial/2), func(t *testing.T) {
			dir, random := copyOf(t, x.dir), rand.New(rand.NewPCG(*damageSeed, uint64(trial)))
			patterns := strings.Fields(*damageFiles)
			if kind == "sector" { // the manual names wider damage to the manifest and to the end of the log as limits
				patterns = []string{"data/*.sst"}
			}
			paths, err := filepath.Glob(filepath.Join(dir, patterns[random.IntN(len(patterns))]))
			require.NoError(t, err)
			path := paths[random.IntN(len(paths))]
			rewrite(t, path, func(content []byte) {
				at := random.IntN(max(1, len(bytes.TrimRight(content, "\x00"))))
				t.Logf("byte %d of %d in %s", at, len(content), strings.TrimPrefix(path, dir))
				if kind == "bit" {
					content[at] ^= 1 << random.IntN(8)
				}
				// An even number of wrong bits never passes for one. Other damage rarely does, as the manual
				// says, and the test would then fail by chance.
				for i := at; kind == "sector" && i < min(at+512, len(content)); i++ {
					content[i] ^= 3 << random.IntN(7)
				}
			})
			// An operator finds the damage by starting the node.
			if s, err := startOn(t, dir); err == nil {
				got, err := readTables(t, s.Connect(t))
				require.True(t, err != nil || reflect.DeepEqual(x.rows, got), "the damaged node has given wrong rows")
				t.Log("the node has started, and reading gives the error", err)
				s.Kill()
			}
			report, differences := x.recoverAndCompare(t, dir)
			t.Logf("%d rows differ after this report:\n%s", differences, report)
		})
	}
}

func rewrite(t *testing.T, path string, edit func(content []byte)) {
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	edit(content)
	require.NoError(t, os.WriteFile(path, content, 0o600))
}

// TestChosenDamage damages particular places, and bounds what is lost.
func TestChosenDamage(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	mark := make([]byte, 64)
	_, _ = rand.NewChaCha8([32]byte{}).Read(mark)
	x := newSpecimen(t, false, []string{
		"CREATE TABLE messages (id int PRIMARY KEY, at int, body bytea); CREATE INDEX ON messages (at)",
		fmt.Sprintf(`INSERT INTO messages SELECT g, g, CASE g WHEN 3000 THEN '\x%x' ELSE gen_random_bytes(300) END FROM generate_series(1, 6000) g`, mark),
		"VACUUM FULL",
	})
	// damaged returns a copy in which edit has changed all files that match a pattern.
	damaged := func(t *testing.T, pattern string, edit func([]byte)) string {
		dir := copyOf(t, x.dir)
		paths, err := filepath.Glob(filepath.Join(dir, pattern))
		require.NoError(t, err)
		for _, path := range paths {
			rewrite(t, path, edit)
		}
		return dir
	}
	invert := func(text []byte, bits byte) func([]byte) {
		return func(b []byte) { copy(b, bytes.ReplaceAll(b, text, append([]byte{text[0] ^ bits}, text[1:]...))) }
	}
	t.Run("a bit in a message and in its columnar copy", func(t *testing.T) {
		dir := damaged(t, "data/0*", invert(mark[8:56], 1))
		s, err := startOn(t, dir)
		require.NoError(t, err)
		_, err = readTables(t, s.Connect(t))
		require.ErrorContains(t, err, "XX001", "a read must not guess")
		require.Contains(t, health(t, s), "is damaged")
		s.Kill()
		report, differences := x.recoverAndCompare(t, dir)
		require.Zero(t, differences, report)
		require.Regexp(t, `table public.messages\n  doubtful.*: \(id\) >= \('2\d+'\) AND \(id\) <= \('3\d+'\)`, report)
		require.NotContains(t, report, "No row is lost")
	})
	t.Run("a byte in both", func(t *testing.T) {
		dir := damaged(t, "data/0*", invert(mark[8:56], 0xff))
		before := contents(t, dir)
		out, err := fastitest.Run(t, "recover", "--data", dir)
		require.Error(t, err)
		require.Regexp(t, `table public.messages\n  may be lost or outdated: \(id\) >= \('2\d+'\) AND \(id\) <= \('3\d+'\)`, out)
		require.Equal(t, before, contents(t, dir), "nothing may change without a confirmation")
		_, differences := x.recoverAndCompare(t, dir)
		require.InDelta(t, 20, differences, 19, "the rows of one block")
		kept := slices.Collect(maps.Values(contents(t, dir)))
		for path, hash := range before {
			require.True(t, filepath.Ext(path) != ".sst" || slices.Contains(kept, hash), path)
		}
	})
	for _, c := range []struct {
		name, pattern string
		edit          func([]byte)
	}{
		{"a bit in each first block", "data/*.sst", func(b []byte) { b[30] ^= 16 }},
		{"a bit in the manifest", "data/MANIFEST-*", func(b []byte) { b[len(b)-3] ^= 1 }},
		{"the options", "data/OPTIONS-*", invert([]byte("cockroach_comparator"), 1)},
		{"a bit in the log", "raft/*.wal", func(b []byte) { b[25] ^= 1 }},
		{"a sector of the log", "raft/*.wal", func(b []byte) { clear(b[:512]) }},
		{"the metadata's database", "etcd/member/snap/db", invert([]byte("messages"), 1)},
		{"the metadata's log", "etcd/member/wal/*.wal", invert([]byte("messages"), 1)},
	} {
		t.Run(c.name, func(t *testing.T) {
			report, differences := x.recoverAndCompare(t, damaged(t, c.pattern, c.edit))
			require.Contains(t, report, "DAMAGED")
			require.Zero(t, differences, report)
		})
	}
}

// TestBlankManifestEnd blanks all records of the store's manifest that list files, after the log has dropped their rows.
// Neither a start nor fasti recover may cost a file, so the node has all rows once the manifest is back.
func TestBlankManifestEnd(t *testing.T) {
	gotest.Slow(t)
	fastitest.Parallel(t)
	dir := t.TempDir()
	s, err := startOn(t, dir)
	require.NoError(t, err)
	manifests, err := filepath.Glob(filepath.Join(dir, "data/MANIFEST-*"))
	require.NoError(t, err)
	manifest := slices.Max(manifests)
	empty, err := os.ReadFile(manifest)
	require.NoError(t, err)
	c := s.Connect(t)
	_, err = c.Exec(t.Context(), "CREATE TABLE t (id int PRIMARY KEY, v text)")
	require.NoError(t, err)
	// The log begins a second file only after 16 MiB, and drops the first when the store has flushed it.
	var rows int64
	for first := filepath.Join(dir, "raft", "0000000001.wal"); fileExists(first); rows += 500 {
		_, err = c.Exec(t.Context(), "INSERT INTO t SELECT $1::int + g, repeat(md5(g::text), 30) FROM generate_series(1, 500) g", rows)
		require.NoError(t, err)
		require.Less(t, rows, int64(1_000_000), "the log keeps its first file")
	}
	require.Positive(t, rows)
	s.Stop(t)

	var intact []byte
	rewrite(t, manifest, func(b []byte) { intact = bytes.Clone(b); clear(b[len(empty):]) })
	for range 2 {
		_, err = startOn(t, dir)
		require.ErrorContains(t, err, "the data is lost")
	}
	out, err := fastitest.Run(t, "recover", "--yes", "--data", dir)
	require.Error(t, err)
	require.Contains(t, out, "restore a backup")

	require.NoError(t, os.WriteFile(manifest, intact, 0o600))
	s, err = startOn(t, dir)
	require.NoError(t, err)
	require.Equal(t, rows, count(t, s.Connect(t), "SELECT count(v) FROM t"))
}

func fileExists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
