package export

import (
	"context"
	"errors"
	"io"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"
	"github.com/klauspost/compress/gzip"

	"github.com/dejaq/fasti/cmd/internal/textfile"
	"github.com/dejaq/fasti/server/protocol/record"
)

// Options describe an export.
type Options struct {
	Query string
	// Parquet chooses that format instead of CSV.
	Parquet bool
	Gzip    bool
	// Verbatim leaves out the apostrophes that guard CSV text against running as a formula.
	Verbatim bool
	// OnWrite, if set, is told how many bytes each write to the output had.
	OnWrite func(bytes int)
}

// rowWriter writes rows as the wire protocol delivers them.
type rowWriter interface {
	Formats() []int16
	Write(values [][]byte) error
	Close() error
}

type byteCounter func(bytes int)

func (count byteCounter) Write(p []byte) (int, error) {
	count(len(p))
	return len(p), nil
}

// Write runs the query and writes its result to out. It returns the number of rows.
func Write(ctx context.Context, conn *pgconn.PgConn, out io.Writer, o Options) (rows int64, err error) {
	// The text forms must not depend on the user's defaults, and a statement that writes must not
	// take effect when its result is lost.
	const setup = `BEGIN READ ONLY; SET LOCAL DateStyle = 'ISO, MDY'; SET LOCAL IntervalStyle = postgres; SET LOCAL extra_float_digits = 3; SET LOCAL bytea_output = hex`
	if err := conn.Exec(ctx, setup).Close(); err != nil {
		return 0, err
	}
	statement, err := conn.Prepare(ctx, "export", o.Query, nil)
	if err != nil {
		return 0, err
	}
	if len(statement.Fields) == 0 {
		return 0, errors.New("the statement returns no columns")
	}
	if o.OnWrite != nil {
		out = io.MultiWriter(out, byteCounter(o.OnWrite))
	}
	var zipped *gzip.Writer
	if o.Gzip {
		zipped = gzip.NewWriter(out)
		out = zipped
	}
	var w rowWriter
	release := func() {}
	if o.Parquet {
		w, release, err = newParquetWriter(ctx, conn, out, statement.Fields)
	} else {
		w, err = newCSVWriter(out, statement.Fields, o.Verbatim)
	}
	if err != nil {
		return 0, err
	}
	defer release()
	result := conn.ExecPrepared(ctx, statement.Name, nil, nil, w.Formats())
	for ; result.NextRow(); rows++ {
		if err := w.Write(result.Values()); err != nil {
			return 0, err // the caller closes the connection, which is quicker than reading the rest
		}
	}
	if _, err := result.Close(); err != nil {
		return 0, err
	}
	if err := w.Close(); err != nil || zipped == nil {
		return rows, err
	}
	return rows, zipped.Close()
}

type csvWriter struct {
	*textfile.CSVWriter
	kinds []record.Kind
	cells []record.Cell
}

func newCSVWriter(out io.Writer, fields []pgconn.FieldDescription, verbatim bool) (rowWriter, error) {
	w := &csvWriter{cells: make([]record.Cell, len(fields))}
	var names []string
	for _, f := range fields {
		kind := record.String
		switch f.DataTypeOID {
		case pgtype.BoolOID:
			kind = record.Bool
		case pgtype.Int2OID, pgtype.Int4OID, pgtype.Int8OID, pgtype.Float4OID, pgtype.Float8OID, pgtype.NumericOID,
			pgtype.DateOID, pgtype.TimestampOID, pgtype.TimestamptzOID:
			kind = record.Untyped // these need no quotes, and hold no text of users
		}
		names, w.kinds = append(names, f.Name), append(w.kinds, kind)
	}
	var err error
	w.CSVWriter, err = textfile.NewCSVWriter(out, names, verbatim)
	return w, err
}

func (w *csvWriter) Formats() []int16 { return nil }

var trueText, falseText = []byte("true"), []byte("false")

func (w *csvWriter) Write(values [][]byte) error {
	for i, text := range values {
		cell := record.Cell{Text: text, Kind: w.kinds[i]}
		switch {
		case text == nil:
			cell.Kind = record.Null
		case cell.Kind == record.Bool && string(text) == "t":
			cell.Text = trueText
		case cell.Kind == record.Bool:
			cell.Text = falseText
		}
		w.cells[i] = cell
	}
	return w.CSVWriter.Write(w.cells)
}
