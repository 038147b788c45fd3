package parquetfile

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgtype"
	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/deprecated"
	"github.com/stretchr/testify/require"

	"github.com/dejaq/fasti/server/protocol/parquetenc"
	"github.com/dejaq/fasti/server/protocol/record"
)

type point struct {
	At   time.Time `parquet:"at,timestamp(millisecond)"`
	Tags []string  `parquet:"tags,list"`
}

type sample struct {
	Big    uint64           `parquet:"big"`
	Price  int64            `parquet:"price,decimal(2:12)"`
	Name   *string          `parquet:"name,optional"`
	Points []point          `parquet:"points,list"`
	Counts map[int32]string `parquet:"counts"`
	Plain  []float64        `parquet:"plain"`
}

func sampleFile(t testing.TB, options ...parquet.WriterOption) []byte {
	var file bytes.Buffer
	points := []point{{time.UnixMilli(1500), []string{"a", `"`}}, {time.UnixMilli(-1), nil}}
	rows := []sample{{1<<64 - 1, -5, new(""), points, map[int32]string{7: "x"}, []float64{1.5, 2}}, {}}
	require.NoError(t, parquet.Write(&file, rows, append(options, parquet.MaxRowsPerRowGroup(1))...))
	return file.Bytes()
}

// readAll returns the types, followed by the rows.
func readAll(file []byte) ([][]string, error) {
	r, err := Open(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		return nil, err
	}
	rows := [][]string{nil}
	for _, c := range r.Columns() {
		rows[0] = append(rows[0], c.Type)
	}
	for {
		cells, err := r.Next()
		if errors.Is(err, io.EOF) {
			return rows, nil
		} else if err != nil {
			return nil, err
		}
		var row []string
		for _, c := range cells {
			if c.Kind == record.Null {
				c.Text = []byte("NULL")
			}
			row = append(row, string(c.Text))
		}
		rows = append(rows, row)
	}
}

func TestTypesAndNesting(t *testing.T) {
	rows, err := readAll(sampleFile(t))
	require.NoError(t, err)
	require.Equal(t, [][]string{
		{"numeric(20,0)", "numeric(12,2)", "text", "jsonb", "jsonb", "jsonb"},
		{
			"18446744073709551615", "-0.05", "",
			`[{"at":"1970-01-01 00:00:01.5Z","tags":["a","\""]},{"at":"1969-12-31 23:59:59.999Z","tags":[]}]`, `{"7":"x"}`, "[1.5,2]",
		},
		{"0", "0.00", "NULL", "[]", "{}", "[]"},
	}, rows)
}

// TestTypesFromMetadata: only the name of a built-in type gets from a file into a statement.
func TestTypesFromMetadata(t *testing.T) {
	for declared, want := range map[string]string{"character varying(5)[]": "character varying(5)[]", "text, extra int": "text", "mood": "text", "character": "bpchar", "interval day to second(3)": "interval day to second(3)", "void": "text"} {
		rows, err := readAll(sampleFile(t, parquet.KeyValueMetadata(parquetenc.TypesKey, `{"name":"`+declared+`"}`)))
		require.NoError(t, err)
		require.Equal(t, want, rows[0][2])
	}
}

func TestTruncatedFile(t *testing.T) {
	file := sampleFile(t)
	for size := range len(file) {
		_, err := readAll(file[:size])
		require.ErrorContains(t, err, "damaged", "%d bytes", size)
	}
}

// TestDamagedPageHeader: no checksum covers a page's header, so a wrong count of values in it must
// not pass for a shorter file.
func TestDamagedPageHeader(t *testing.T) {
	var file bytes.Buffer
	w, err := parquetenc.NewWriter(&file, []parquetenc.Field{{Name: "n", Type: "text"}})
	require.NoError(t, err)
	for range 100 {
		require.NoError(t, w.Write([][]byte{[]byte("x")}))
	}
	require.NoError(t, w.Close())
	for at := len(Magic); at < 32; at++ {
		damaged := bytes.Clone(file.Bytes())
		damaged[at] ^= 8
		if rows, err := readAll(damaged); err == nil {
			require.Len(t, rows[1:], 100, "byte %d", at)
		}
	}
}

// TestCodecs reads pages that hardly shrink, for which a decoder may allocate a buffer of its own.
func TestCodecs(t *testing.T) {
	type row struct{ N int64 }
	random, rows, want := rand.New(rand.NewPCG(1, 1)), make([]row, 1000), [][]string{{"bigint"}}
	for i := range rows {
		rows[i].N = random.Int64()
		want = append(want, []string{strconv.FormatInt(rows[i].N, 10)})
	}
	for _, codec := range []compress.Codec{&parquet.Lz4Raw, &parquet.Snappy, &parquet.Gzip, &parquet.Zstd, &parquet.Brotli} {
		var file bytes.Buffer
		require.NoError(t, parquet.Write(&file, rows, parquet.Compression(codec), parquet.DataPageVersion(1)))
		got, err := readAll(file.Bytes())
		require.NoError(t, err, codec)
		require.Equal(t, want, got, codec)
	}
}

// TestInt96 checks that such a time has an offset, so that no time zone of the import shifts it.
func TestInt96(t *testing.T) {
	var file bytes.Buffer
	require.NoError(t, parquet.Write(&file, []struct{ At deprecated.Int96 }{{deprecated.Int96{1e9, 0, 2440589}}}))
	rows, err := readAll(file.Bytes())
	require.NoError(t, err)
	require.Equal(t, [][]string{{"timestamp"}, {"1970-01-02 00:00:01Z"}}, rows)
}

// TestNumericsComeBack writes numerics without a precision and reads them. They are equal, and only a
// column with several scales loses trailing zeros.
func TestNumericsComeBack(t *testing.T) {
	for _, c := range []struct{ written, read string }{
		{"1.50 -20.00 0.00", "1.50 -20.00 0.00"},
		{"1.5 -200 0.1250 0", "1.5 -200 0.125 0"},
		{"1.50 NaN", "1.50 NaN"},
	} {
		var file bytes.Buffer
		field := parquetenc.Field{Name: "n", OID: pgtype.NumericOID, Type: "numeric", Digits: &parquetenc.Digits{}}
		for n := range bytes.FieldsSeq([]byte(c.written)) {
			field.Digits.Add(n)
		}
		w, err := parquetenc.NewWriter(&file, []parquetenc.Field{field})
		require.NoError(t, err)
		for n := range bytes.FieldsSeq([]byte(c.written)) {
			require.NoError(t, w.Write([][]byte{n}))
		}
		require.NoError(t, w.Close())
		rows, err := readAll(file.Bytes())
		require.NoError(t, err)
		require.Equal(t, "numeric "+c.read, strings.Join(slices.Concat(rows...), " "))
	}
}

// FuzzRead: a damaged file gives an error or whole rows, and never a panic.
func FuzzRead(f *testing.F) {
	f.Add(sampleFile(f))
	f.Fuzz(func(t *testing.T, file []byte) {
		rows, _ := readAll(file)
		for _, row := range rows {
			require.Len(t, row, len(rows[0]))
		}
	})
}
