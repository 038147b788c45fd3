package session

import (
	"math"

	"github.com/dejaq/fasti/executor/base/op"
	"github.com/dejaq/fasti/kv/column/vector"
	"github.com/dejaq/fasti/kv/column/wire"
	"github.com/dejaq/fasti/meta/schema"
	"github.com/dejaq/fasti/meta/types"
	"github.com/dejaq/fasti/server/protocol/pgwire"
	"github.com/dejaq/fasti/server/session/statement"
	"github.com/dejaq/fasti/sql/sqlerr"
)

// This file encodes forwarded statements and their replies.
//
//	job     Runner.Identity │ Runner.WriteOrigin │ request
//	reply   verdict │ whether the statement has run │ if so, its outcome

// verdict is a worker's advice on the next run of a statement.
type verdict uint8

const (
	// verdictHit means that the statement was short, and that the manager had all its rows.
	verdictHit verdict = iota
	verdictMiss
	// verdictNeedsOrigin stands for statement.ErrNeedsOrigin.
	verdictNeedsOrigin
)

// request is a forwarded statement with its parameters.
type request struct {
	text string
	// definitions is the catalog revision by which the origin has described the result and read the parameters.
	definitions int64
	isSimple    bool
	paramOIDs   []uint32
	params      []vector.Datum
	results     []int16
}

func writeRequest(w *wire.Writer, p *portal, plan *statement.Plan, isSimple bool) {
	w.String(p.statement.Text)
	w.Int(plan.Definitions())
	w.Bool(isSimple)
	wire.WriteList(w, p.statement.ParamTypes, func(t types.Type) { w.Uint(uint64(t.OID())) })
	wire.WriteList(w, p.params, w.Datum)
	wire.WriteList(w, p.results, func(format int16) { w.Uint(uint64(format)) })
}

func readRequest(r *wire.Reader) request {
	return request{
		text: r.String(), definitions: r.Int(), isSimple: r.Bool(),
		paramOIDs: wire.ReadList(r, func() uint32 { return uint32(r.UintMax(math.MaxUint32)) }),
		params:    wire.ReadList(r, r.Datum),
		results:   wire.ReadList(r, func() int16 { return int16(r.UintMax(1)) }),
	}
}

// errorTexts returns the fields of an error that are texts.
func errorTexts(e *sqlerr.Error) []*string {
	return []*string{&e.Code, &e.Message, &e.Detail, &e.Hint, &e.Context, &e.Schema, &e.Table, &e.Column, &e.DataType, &e.Constraint}
}

// writeOutcome appends what a worker's statement has done. failure is nil if it has succeeded.
func (s *Session) writeOutcome(w *wire.Writer, p *portal, replies []byte, failure *sqlerr.Error) {
	s.runner.Sequences.Export(w)
	rows := &s.runner.Recorder.Rows
	_, changes := rows.Take()
	w.Int(rows.TakeExamined())
	wire.WriteList(w, changes, func(c op.TableChanges) {
		w.Uint(uint64(c.Table))
		w.Len(c.Inserted)
		w.Len(c.Updated)
		w.Len(c.Deleted)
	})
	w.Int(s.taggedRows)
	w.String(p.tag)
	w.Bytes(replies)
	if w.Bool(failure != nil); failure != nil {
		for _, text := range errorTexts(failure) {
			w.String(*text)
		}
		w.Int(int64(failure.Pos))
	}
}

// readOutcome applies the result of writeOutcome to the origin, and returns the statement's error.
func (s *Session) readOutcome(r *wire.Reader, p *portal, w *pgwire.Writer) error {
	s.runner.Sequences.Import(r)
	rows := &s.runner.Recorder.Rows
	rows.AddRemote(r.Int())
	count := func() int { return int(r.UintMax(math.MaxInt)) }
	for range r.Len() {
		rows.AddChanges(op.TableChanges{Table: schema.TableID(r.Uint()), Inserted: count(), Updated: count(), Deleted: count()})
	}
	s.taggedRows, p.tag = r.Int(), r.String()
	s.runner.SendNotices() // those of the parser come first
	if w.Replay(r.Bytes()); !r.Bool() {
		p.done = true
		return r.Done()
	}
	failure := new(sqlerr.Error)
	for _, text := range errorTexts(failure) {
		*text = r.String()
	}
	failure.Pos = int(r.Int())
	return failure
}
