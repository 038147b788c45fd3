package pgoutput

import (
	"encoding/binary"
	"slices"
	"sync"

	"github.com/minio/minlz"

	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/kv/txn"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/protocol/rowenc"
	"github.com/dejaq/fasti/sql/sqlerr"
	"github.com/dejaq/fasti/sql/value"
)

const (
	formatPlain, formatCompressed = 1, 2
	// A record ends with the row that brings it to recordBytes. It is compressed from compressFrom bytes on.
	recordBytes, compressFrom = 128 << 10, 16 << 10
	// maxRecordBytes bounds the text of a row with its old values.
	maxRecordBytes = 256 << 20
	// maxGrowth bounds the positions that a commit reserves in case a consumer's styles make a message longer.
	maxGrowth = 64 << 10
)

// MinGap is the least number of unused positions before a commit. It exceeds the length of a Begin and of a
// Commit message.
const MinGap = 32

// gapFor returns how many unused positions must precede the commit of a message. Many consumers confirm the position
// of a message plus its length, as if positions counted bytes. That sum must not reach the next commit.
func gapFor(messageBytes int) int { return MinGap + messageBytes + min(messageBytes, maxGrowth) }

// EmptyRecord returns txn.Options.EmptyRecord: a record without a database, tables and a truncation.
func EmptyRecord() []byte { return []byte{formatPlain, 0, 0, 0} }

// printer prints the changes of one table.
type printer struct {
	table    *schema.Table
	identity schema.ReplicaIdentity
	// sent has the ordinals of the published columns, and keys those of them that are in the identity.
	sent, keys       []int
	description      [][]byte
	newRows, oldRows *rowenc.Fields
	batch            vector.Batch

	add                txn.AddRecord
	record             wire.Writer
	compressed         []byte
	headerLen, changes int
	longest            int // of the messages of the Change so far
}

var printers = sync.Pool{New: func() any { return new(printer) }}

// Record is txn.Options.Record.
func Record(c txn.Change, add txn.AddRecord) error {
	p := printers.Get().(*printer) //nolint:errcheck // the pool holds only *printer
	if err := p.begin(&c, add); err != nil {
		return err
	}
	passes := []schema.Operations{c.Operation}
	if c.Operation == schema.OpUpdate && takesKeyOfLaterRow(&c) {
		passes = []schema.Operations{schema.OpDelete, schema.OpInsert}
	}
	for _, op := range passes {
		for _, row := range c.Rows {
			if p.appendMessage(&c, op, int(row)); len(p.record.B) < recordBytes {
				continue
			}
			if err := p.flush(); err != nil {
				return err
			}
		}
	}
	err := p.flush()
	if p.add = nil; cap(p.record.B) <= 4*recordBytes {
		printers.Put(p)
	}
	return err
}

// RecordTruncate is txn.Options.RecordTruncate.
func RecordTruncate(tables []*schema.Table, cascade, restartIdentity bool, add txn.AddRecord) error {
	w, options := wire.Writer{B: []byte{formatPlain}}, uint64(0)
	if cascade {
		options |= 1
	}
	if restartIdentity {
		options |= 2
	}
	w.Uint(uint64(tables[0].DatabaseID()))
	wire.WriteList(&w, tables, func(t *schema.Table) { writeTable(&w, t, schema.OpTruncate, describe(t)) })
	w.Uint(1 + options)
	return add(1, gapFor(4*len(tables)), w.B)
}

func writeTable(w *wire.Writer, t *schema.Table, op schema.Operations, description [][]byte) {
	w.Uint(uint64(t.ID))
	wanting := slices.DeleteFunc(slices.Clone(t.Feed.Publications), func(p schema.Published) bool {
		return p.Operations&op == 0 || op == schema.OpTruncate && !publishesTruncation(p, t)
	})
	wire.WriteList(w, wanting, func(p schema.Published) {
		w.Uint(uint64(p.ID))
		w.Bytes(encodePublication(p))
	})
	wire.WriteList(w, description, w.Bytes)
}

func (p *printer) setTable(t *schema.Table) (err error) {
	fields := func(ordinals []int) (*rowenc.Fields, error) {
		list := make([]types.Type, len(ordinals))
		for i, o := range ordinals {
			list[i] = t.Columns[o].Type.Base()
		}
		settings := *value.Default()
		settings.Progress = func(int) error { return nil } // without it, Fields does not report values that are too long
		return rowenc.NewFields(list, nil, &settings)
	}
	p.table, p.description = t, describe(t)
	p.identity, p.sent, p.keys = columnsOf(t)
	if p.newRows, err = fields(p.sent); err == nil {
		p.oldRows, err = fields(p.keys)
	}
	return err
}

// begin loads the values of a change, and writes the header that its records share.
func (p *printer) begin(c *txn.Change, add txn.AddRecord) error {
	if p.table != c.Table {
		if err := p.setTable(c.Table); err != nil {
			return err
		}
	}
	load := func(f *rowenc.Fields, ordinals []int, columns []*vector.Vector) {
		p.batch.Cols = p.batch.Cols[:0]
		for _, o := range ordinals {
			p.batch.Cols, p.batch.Len = append(p.batch.Cols, columns[o]), columns[o].Len
		}
		f.Set(&p.batch)
	}
	if c.Operation != schema.OpDelete {
		load(p.newRows, p.sent, c.New)
	}
	if c.Operation != schema.OpInsert {
		if len(p.keys) == 0 && p.identity != schema.ReplicaFull {
			return noIdentityError(c)
		}
		load(p.oldRows, p.keys, c.Old)
	}
	p.record.B = append(p.record.B[:0], formatPlain)
	p.record.Uint(uint64(c.Table.DatabaseID()))
	p.record.Len(1)
	writeTable(&p.record, c.Table, c.Operation, p.description)
	p.record.Uint(0)
	p.add, p.headerLen, p.changes, p.longest = add, len(p.record.B), 0, 0
	return nil
}

func noIdentityError(c *txn.Change) error {
	verb, noun, gerund := "update", "updates", "updating"
	if c.Operation == schema.OpDelete {
		verb, noun, gerund = "delete from", "deletes", "deleting from"
	}
	return sqlerr.New(sqlerr.ObjectNotInPrerequisiteState, "cannot %s table \"%s\" because it does not have a replica identity and publishes %s", verb, c.Table.Name, noun).
		WithHint("To enable %s the table, set REPLICA IDENTITY using ALTER TABLE.", gerund)
}

func (p *printer) appendMessage(c *txn.Change, op schema.Operations, row int) {
	tags := [...]byte{schema.OpInsert: 'I', schema.OpUpdate: 'U', schema.OpDelete: 'D'}
	b, start := p.record.B, len(p.record.B)
	b = binary.BigEndian.AppendUint32(append(b, 0, 0, 0, 0, tags[op]), uint32(p.table.ID))
	switch {
	case op == schema.OpInsert:
	case p.identity == schema.ReplicaFull:
		b = p.appendTuple(append(b, 'O'), p.oldRows, p.keys, row)
	case op == schema.OpDelete || differs(c, p.keys, row):
		b = p.appendTuple(append(b, 'K'), p.oldRows, p.keys, row)
	}
	if op != schema.OpDelete {
		b = p.appendTuple(append(b, 'N'), p.newRows, p.sent, row)
	}
	binary.BigEndian.PutUint32(b[start:], uint32(len(b)-start-4))
	p.record.B, p.longest = b, max(p.longest, len(b)-start-4)
	p.changes++
}

// appendTuple appends the values that f has for some ordinals, and NULL for the other published columns.
func (p *printer) appendTuple(b []byte, f *rowenc.Fields, ordinals []int, row int) []byte {
	b = binary.BigEndian.AppendUint16(b, uint16(len(p.sent)))
	next := 0
	for _, o := range p.sent {
		start, isNull := len(b), true
		if next < len(ordinals) && ordinals[next] == o {
			b, isNull = f.Append(append(b, 't', 0, 0, 0, 0), next, row)
			binary.BigEndian.PutUint32(b[start+1:], uint32(len(b)-start-5))
			next++
		}
		if isNull {
			b = append(b[:start], 'n')
		}
	}
	return b
}

func (p *printer) flush() error {
	data, changes := p.record.B, p.changes
	switch p.record.B, p.changes = data[:p.headerLen], 0; {
	case changes == 0:
		return nil
	case len(data) > maxRecordBytes || p.newRows.Err() != nil || p.oldRows.Err() != nil:
		return sqlerr.New(sqlerr.ProgramLimitExceeded, "a row of the published table \"%s\" has more than %d bytes as text", p.table.Name, maxRecordBytes)
	case len(data) >= compressFrom && len(data) <= minlz.MaxBlockSize:
		p.compressed = slices.Grow(append(p.compressed[:0], formatCompressed), minlz.MaxEncodedLen(len(data)))
		block, err := minlz.Encode(p.compressed[1:cap(p.compressed)], data[1:], minlz.LevelFastest)
		if err != nil {
			return err
		}
		data = append(p.compressed[:1], block...)
	}
	return p.add(changes, gapFor(p.longest), data)
}
