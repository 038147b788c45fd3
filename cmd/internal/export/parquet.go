package export

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dejaq/fasti/server/protocol/parquetenc"
)

func newParquetWriter(ctx context.Context, conn *pgconn.PgConn, out io.Writer, described []pgconn.FieldDescription) (_ rowWriter, release func(), _ error) {
	fields, needsDigits := make([]parquetenc.Field, len(described)), false
	for i, f := range described {
		arguments := [][]byte{strconv.AppendUint(nil, uint64(f.DataTypeOID), 10), strconv.AppendInt(nil, int64(f.TypeModifier), 10)}
		result := conn.ExecParams(ctx, "SELECT format_type($1::oid, $2::int)", arguments, nil, nil, nil).Read()
		if result.Err != nil {
			return nil, nil, fmt.Errorf("failed to look up the type of column %q: %w", f.Name, result.Err)
		}
		fields[i] = parquetenc.Field{Name: f.Name, OID: f.DataTypeOID, Type: string(result.Rows[0][0])}
		if fields[i].NeedsDigits() {
			fields[i].Digits, needsDigits = &parquetenc.Digits{}, true
		}
	}
	// A writer has no output before its first row, so this one can also just check the columns.
	w, err := parquetenc.NewWriter(out, fields)
	if err != nil || !needsDigits {
		return w, func() {}, err
	}
	file, err := os.CreateTemp("", "fasti-export-")
	if err != nil {
		return nil, nil, err
	}
	// The file needs no name, and without one it is gone even after a kill.
	if err := os.Remove(file.Name()); err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	m := &measuringWriter{out: out, fields: fields, formats: w.Formats(), file: file, spool: bufio.NewWriter(file)}
	return m, func() { _ = file.Close() }, nil
}

// measuringWriter keeps the rows in a temporary file until it knows the digits of their numerics. A second
// run of the query would take as long again, and could return other values.
type measuringWriter struct {
	out     io.Writer
	fields  []parquetenc.Field
	formats []int16
	file    *os.File
	// spool gets each value as a varint with its length, which is -1 for NULL, followed by its bytes.
	spool *bufio.Writer
	rows  int64
}

func (m *measuringWriter) Formats() []int16 { return m.formats }

func (m *measuringWriter) Write(values [][]byte) error {
	record := m.spool.AvailableBuffer()
	for i, wire := range values {
		if wire == nil {
			record = binary.AppendVarint(record, -1)
			continue
		}
		if digits := m.fields[i].Digits; digits != nil {
			digits.Add(wire)
		}
		record = append(binary.AppendVarint(record, int64(len(wire))), wire...)
	}
	m.rows++
	_, err := m.spool.Write(record)
	return err
}

func (m *measuringWriter) Close() error {
	if err := m.spool.Flush(); err != nil {
		return err
	}
	if _, err := m.file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	w, err := parquetenc.NewWriter(m.out, m.fields)
	if err != nil {
		return err
	}
	in, values, row := bufio.NewReader(m.file), make([][]byte, len(m.fields)), []byte{}
	for range m.rows {
		row = row[:0]
		for i := range values {
			length, err := binary.ReadVarint(in)
			if values[i] = nil; err == nil && length >= 0 {
				start := len(row)
				row = slices.Grow(row, int(length))[:start+int(length)]
				values[i] = row[start:]
				_, err = io.ReadFull(in, values[i])
			}
			if err != nil {
				return err
			}
		}
		if err := w.Write(values); err != nil {
			return err
		}
	}
	return w.Close()
}
