package parquetenc

import (
	"bytes"
	"encoding/binary"
	"io"

	"github.com/parquet-go/parquet-go/encoding/thrift"
	"github.com/parquet-go/parquet-go/format"
)

// The library stores the bounds of a column either always or never, and must be told before the first row.
// This file takes those out of the footer that have turned out to be harmful.

// maxBoundBytes is the length of the longest value that the footer repeats as a bound.
const maxBoundBytes = 256

// fileEnd passes a file on. Once held is set, it keeps the rest back.
type fileEnd struct {
	out  io.Writer
	held *bytes.Buffer
}

func (f *fileEnd) Write(data []byte) (int, error) {
	if f.held != nil {
		return f.held.Write(data)
	}
	return f.out.Write(data)
}

// writeFooter writes what has been held back, with a new footer.
func (w *Writer) writeFooter() error {
	metadata := w.out.File().Metadata()
	for _, group := range metadata.RowGroups {
		for i := range group.Columns {
			column := &group.Columns[i]
			// Bounds leave NaN out. A reader that believes them would skip its rows, or not filter them.
			if s := &column.MetaData.Statistics; w.encoders[i].hasNaN || max(len(s.MinValue), len(s.MaxValue)) > maxBoundBytes {
				*s = format.Statistics{NullCount: s.NullCount}
				column.ColumnIndexOffset, column.ColumnIndexLength = 0, 0
			}
		}
	}
	footer, err := thrift.Marshal(new(thrift.CompactProtocol), metadata)
	if err != nil {
		return err
	}
	// A file ends with its footer, the length of that in four bytes, and four magic bytes.
	held := w.file.held.Bytes()
	length, magic := binary.LittleEndian.Uint32(held[len(held)-8:]), string(held[len(held)-4:])
	end := append(held[:len(held)-8-int(length)], footer...)
	_, err = w.file.out.Write(append(binary.LittleEndian.AppendUint32(end, uint32(len(footer))), magic...))
	return err
}
